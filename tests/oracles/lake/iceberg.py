"""Reads and changes Iceberg tables with PyIceberg and DuckDB."""

import datetime
import math
import uuid

import pyarrow as pa
import pyarrow.csv
import pyarrow.dataset
import pyarrow.parquet as pq
from formats import check_table
from pyiceberg.conversions import from_bytes
from pyiceberg.manifest import DataFile, DataFileContent, FileFormat
from pyiceberg.transforms import IdentityTransform
from pyiceberg.typedef import Record
from pyiceberg.types import IntegerType, StringType
from servers import WAREHOUSE, amazon, arrow_s3, catalog, duck, keys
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
    check_summaries(name)
    return len(files)


def check_summaries(name: str) -> None:
    """Compares the partition summaries in the manifest list with the partitions of each manifest's files."""
    table = catalog().load_table(name)
    fields = table.spec().partition_type(table.schema()).fields
    for manifest in table.current_snapshot().manifests(table.io):
        partitions = [entry.data_file.partition for entry in manifest.fetch_manifest_entry(table.io)]
        assert len(manifest.partitions or []) == len(fields), "the manifest has no summaries"
        for position, (field, summary) in enumerate(zip(fields, manifest.partitions)):
            values = [partition[position] for partition in partitions if partition[position] is not None]
            ordered = [value for value in values if not (isinstance(value, float) and math.isnan(value))]
            assert summary.contains_null == (len(values) < len(partitions)), field
            assert summary.contains_nan == (len(ordered) < len(values)), field
            bounds = [from_bytes(field.field_type, it) for it in [summary.lower_bound, summary.upper_bound] if it is not None]
            assert bounds == ([min(ordered), max(ordered)] if ordered else []), field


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
    send_updates(name, [{"action": "remove-schemas", "schema-ids": [0]}])
    schemas = list(catalog().load_table(name).schemas())
    assert schemas == [1], schemas


def send_updates(name: str, updates: list[dict[str, object]]) -> None:
    namespace, table = name.split(".")
    request = {"requirements": [], "updates": updates}
    response = catalog()._session.post(catalog().url(f"namespaces/{namespace}/tables/{table}"), json=request)
    assert response.ok, response.text


def set_fields(name: str, fields: list[dict[str, object]]) -> None:
    """Gives a table any schema and keeps its UUID, as CREATE OR REPLACE TABLE does."""
    schema = {"type": "struct", "schema-id": len(catalog().load_table(name).schemas()), "fields": fields}
    send_updates(name, [{"action": "add-schema", "schema": schema}, {"action": "set-current-schema", "schema-id": -1}])


def rename(old: str, new: str) -> None:
    catalog().rename_table(old, new)


def create_namespace(name: str) -> None:
    catalog().create_namespace(name, {"location": f"s3://lake/{name}"})


def identifiers(name: str) -> list[str]:
    return sorted(catalog().load_table(name).schema().identifier_field_names())


def create_with_missing_columns(name: str) -> None:
    """Imports a file that has only one of four field ids. The partition, the name mapping and a default supply the others."""
    table = catalog().create_table(name, pa.schema([("id", pa.int64()), ("day", pa.date32()), ("mapped", pa.string())]))
    table.update_spec().add_identity("day").commit()

    stored = pa.schema([pa.field("id", pa.int64(), metadata={"PARQUET:field_id": "1"}), ("mapped", pa.string())])
    path = f"{table.location()}/data/imported.parquet"
    with table.io.new_output(path).create() as output:
        pq.write_table(pa.table({"id": [1, 2], "mapped": ["a", "b"]}, stored), output)
    file = DataFile.from_args(
        content=DataFileContent.DATA,
        file_path=path,
        file_format=FileFormat.PARQUET,
        partition=Record(2),
        record_count=2,
        file_size_in_bytes=len(table.io.new_input(path)),
    )
    file.spec_id = table.spec().spec_id
    with table.transaction() as transaction, transaction.update_snapshot().fast_append() as snapshot:
        snapshot.append_data_file(file)

    set_properties(name, {"schema.name-mapping.default": table.schema().name_mapping.model_dump_json()})
    catalog().load_table(name).update_schema().add_column("added", IntegerType()).commit()


def add_equality_deletes(name: str) -> None:
    """Lists a file of equality deletes, without writing it. PyIceberg can put it only into a manifest of data files."""
    table = catalog().load_table(name)
    file = DataFile.from_args(
        content=DataFileContent.EQUALITY_DELETES,
        file_path=f"{table.location()}/data/equality.parquet",
        file_format=FileFormat.PARQUET,
        partition=Record(),
        record_count=1,
        file_size_in_bytes=1,
        equality_ids=[1],
    )
    file.spec_id = table.spec().spec_id
    with table.transaction() as transaction, transaction.update_snapshot().fast_append() as snapshot:
        snapshot.append_data_file(file)


def equality_ids(name: str) -> dict[str, list[int] | None]:
    """Returns the equality ids of the current snapshot's files, including removed ones, by their content."""
    table = catalog().load_table(name)
    manifests = table.current_snapshot().manifests(table.io)
    files = [entry.data_file for it in manifests for entry in it.fetch_manifest_entry(table.io, discard_deleted=False)]
    return {file.content.name: file.equality_ids for file in files}


def replace_column(name, column):
    catalog().load_table(name).update_schema().delete_column(column).commit()
    catalog().load_table(name).update_schema().add_column(column, StringType()).commit()


def roll_back(name):
    table = catalog().load_table(name)
    table.manage_snapshots().rollback_to_snapshot(table.current_snapshot().parent_snapshot_id).commit()


def rewrite(name: str) -> None:
    table = catalog().load_table(name)
    table.overwrite(table.scan().to_arrow())


def remove_main_branch(name: str) -> None:
    """Empties a table as CREATE OR REPLACE TABLE does."""
    send_updates(name, [{"action": "remove-snapshot-ref", "ref-name": "main"}])


def rename_last_column(name: str) -> None:
    table = catalog().load_table(name)
    table.update_schema().rename_column(table.schema().fields[-1].name, "renamed").commit()


def partition_and_sort(name: str) -> None:
    catalog().load_table(name).update_spec().add_identity("id").commit()
    catalog().load_table(name).update_sort_order().asc("id", IdentityTransform()).commit()


def stored_files(name: str) -> list[str]:
    return keys(catalog().load_table(name).location())


def damage(name: str, ending: str) -> None:
    for key in stored_files(name):
        if key.endswith(ending):
            amazon("s3").put_object(Bucket=WAREHOUSE, Key=key, Body=b"neither Parquet nor Avro")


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
