"""Reads and changes Iceberg tables with PyIceberg and DuckDB."""

import datetime
import uuid

import pyarrow as pa
import pyarrow.csv
import pyarrow.dataset
import pyarrow.parquet as pq
from formats import check_table
from pyiceberg.conversions import from_bytes
from pyiceberg.types import StringType
from servers import arrow_s3, catalog, duck
from tables import rows_of


def check_iceberg(name, seed, count):
    """Compares a table with the rows of `write_rows`, and each file with what its manifest says."""
    table = catalog().load_table(name)
    # PyIceberg reads a list of rows that is null as empty.
    check_table("PyIceberg", table.scan().to_arrow().drop_columns("path"), "iceberg", seed, count)
    check_table("DuckDB", duck().sql(f"SELECT * EXCLUDE (token) FROM lake.{name}").to_arrow_table(), "iceberg", seed, count)
    schema, bounded, files = table.schema(), set(), [task.file for task in table.scan().plan_files()]
    for file in files:
        rows = rows_of(pq.read_table(file.file_path.removeprefix("s3://"), filesystem=arrow_s3()))
        assert file.record_count == len(rows)
        for position, field in enumerate(table.spec().fields):
            source = schema.find_field(field.source_id)
            values = [row[source.name] for row in rows]
            values = [uuid.UUID(bytes=it) if it and source.name == "token" else it for it in values]
            assert set(map(field.transform.transform(source.field_type), values)) == {file.partition[position]}, field
        for number, nulls in file.null_value_counts.items():
            field = schema.find_field(number)
            values = [row[field.name] for row in rows if row[field.name] is not None]
            assert nulls == len(rows) - len(values) == file.value_counts[number] - len(values), field
            if number in file.lower_bounds:
                lower, upper = (from_bytes(field.field_type, it[number]) for it in [file.lower_bounds, file.upper_bounds])
                assert lower <= min(values) and max(values) <= upper, field
                bounded.add(field.name)
    assert bounded == {"id", "number", "big", "text", "day", "clock", "local", "instant"}, bounded
    assert table.current_snapshot().summary["total-records"] == str(count)
    return len(files)


def ids(name):
    return sorted(catalog().load_table(name).scan(selected_fields=["id"]).to_arrow()["id"].to_pylist())


def lines(name):
    """Returns the sorted rows as text, on which both readers have to agree."""
    table = catalog().load_table(name)
    first, second = (
        sorted(" ".join(map(str, row.values())) for row in rows.to_pylist())
        for rows in [table.scan().to_arrow(), duck().sql(f"FROM lake.{name}").to_arrow_table()]
    )
    assert first == second, (first, second)
    return first


def snapshots(name):
    return len(catalog().load_table(name).snapshots())


def append(name, numbers):
    table = catalog().load_table(name)
    table.append(pa.Table.from_pylist([{"id": number} for number in numbers], table.schema().as_arrow()))


def maintain(name):
    """Rewrites all files into one, and expires all other snapshots."""
    table = catalog().load_table(name)
    table.overwrite(table.scan().to_arrow())
    table.maintenance.expire_snapshots().older_than(datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1)).commit()


def evolve(name):
    """Adds a column and a partition."""
    table = catalog().load_table(name)
    table.update_schema().add_column("note", StringType()).commit()
    table.update_spec().add_identity("id").commit()


def retain(name):
    table = catalog().load_table(name)
    head = table.current_snapshot().snapshot_id
    table.manage_snapshots().create_branch(head, "main", max_snapshot_age_ms=9000, min_snapshots_to_keep=7).commit()


def retention(name):
    main = catalog().load_table(name).refs()["main"]
    return [main.max_snapshot_age_ms, main.min_snapshots_to_keep]


def replace_schema(name):
    """Adds a column, and removes the earlier schema as Spark's `clean_expired_metadata` does."""
    with catalog().load_table(name).update_schema() as update:
        update.add_column("added", StringType())
    append(name, [9])
    maintain(name)
    namespace, table = name.split(".")
    request = {"requirements": [], "updates": [{"action": "remove-schemas", "schema-ids": [0]}]}
    rest = catalog()
    rest._session.post(rest.url(f"namespaces/{namespace}/tables/{table}"), json=request).raise_for_status()
    schemas = list(catalog().load_table(name).schemas())
    assert schemas == [1], schemas


def replace_column(name, column):
    catalog().load_table(name).update_schema().delete_column(column).commit()
    catalog().load_table(name).update_schema().add_column(column, StringType()).commit()


def roll_back(name):
    table = catalog().load_table(name)
    table.manage_snapshots().rollback_to_snapshot(table.current_snapshot().parent_snapshot_id).commit()


def swap_names(name, one, other):
    for old, new in [(one, "spare"), (other, one), ("spare", other)]:
        catalog().load_table(name).update_schema().rename_column(old, new).commit()


def create_and_rename(name):
    """Appends two rows, imports a file with two more, and renames fields at each level."""
    rows = pa.Table.from_pylist([{"id": n, "n": -n, "pair": {"a": n, "b": -n}, "items": [{"old": n}]} for n in range(1, 5)])
    table = catalog().create_table(name, rows.schema)
    table.append(rows[:2])
    path = f"{table.location()}/data/imported.parquet"
    with table.io.new_output(path).create() as file:
        pq.write_table(rows[2:], file)
    table.add_files([path])
    for old, new in [("n", "m"), ("pair.a", "x"), ("items.element.old", "c")]:
        catalog().load_table(name).update_schema().rename_column(old, new).commit()


def set_properties(name, properties):
    with catalog().load_table(name).transaction() as transaction:
        transaction.set_properties(properties)


def properties(name):
    return catalog().load_table(name).properties


def drop(name):
    catalog().drop_table(name)


def check_flights(path, count, folder, name):
    """Checks that each reader sees each of the first flights once, in the folder and in the table."""
    options = pyarrow.csv.ConvertOptions(null_values=["NA"], strings_can_be_null=True)
    expected = pyarrow.csv.read_csv(path, convert_options=options)[:count]
    order = [(column, "ascending") for column in expected.column_names]
    database, partitioning = duck(), pa.dataset.partitioning(flavor="hive")
    readers = {
        "PyArrow": pq.read_table(folder.removeprefix("s3://"), filesystem=arrow_s3(), partitioning=partitioning),
        "DuckDB on the folder": database.sql(f"FROM read_parquet('{folder}/**/*.parquet')").to_arrow_table(),
        "PyIceberg": catalog().load_table(name).scan().to_arrow(),
        "DuckDB on the table": database.sql(f"FROM lake.{name}").to_arrow_table(),
    }
    for reader, table in readers.items():
        assert len(table) == count, f"{reader} sees {len(table)} rows instead of {count}"
        assert table.select(expected.column_names).cast(expected.schema).sort_by(order).equals(expected.sort_by(order)), reader
    from_newark = expected["origin"].to_pylist().count("EWR")
    assert len(catalog().load_table(name).scan("origin = 'EWR'").to_arrow()) == from_newark
    assert database.sql(f"SELECT count(*) FROM lake.{name} WHERE origin = 'EWR'").fetchone() == (from_newark,)


def total(name):
    """Returns the number of rows that a table's newest snapshot states."""
    snapshot = catalog().load_table(name).current_snapshot() if catalog().table_exists(name) else None
    return int(snapshot.summary["total-records"]) if snapshot else 0
