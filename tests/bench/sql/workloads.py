"""Jobs as users run them, with their input, their scripts, and a digest of their results."""

import re
from dataclasses import dataclass, replace
from pathlib import Path

import duckdb

ORDERS = (
    "id BIGINT, customer BIGINT, product STRING, country STRING, status STRING, quantity INT, price DECIMAL(10, 2), "
    "ts TIMESTAMP(3), url STRING, note STRING"
)
CUSTOMERS = "id BIGINT, name STRING, segment STRING"
# With these options, both engines write each format in the same way.
FORMAT_OPTIONS = {
    "json": "'json.encode.decimal-as-plain-number' = 'true'",
    "debezium-json": "'debezium-json.encode.decimal-as-plain-number' = 'true'",
    "csv": "'csv.write-bigdecimal-in-scientific-notation' = 'false'",
    "parquet": "'parquet.compression' = 'snappy'",
}


@dataclass(frozen=True)
class Case:
    name: str
    rows: int
    # The declarations of the input, for the streaming engines and for DuckDB.
    tables: str
    views: str
    columns: str
    query: str
    # DuckDB's form of the query, if it differs.
    batch: str = ""
    has_changes: bool = False
    runs_on_flink: bool = True
    # The address of Kafka, if the job reads and writes topics.
    broker: str = ""
    # The format of the results, unless they are changes.
    output_format: str = "json"
    # The interval of Millrace's checkpoints, if the job takes them as a deployment does.
    checkpoint_interval: str = ""


def struct(columns: str) -> dict[str, str]:
    pairs = (column.strip().split(" ", 1) for column in re.split(r",(?![^(]*\))", columns))
    return {name: kind.replace("TIMESTAMP(3)", "TIMESTAMP") for name, kind in pairs}


def make_files(db: duckdb.DuckDBPyConnection, folder: Path, rows: int) -> None:
    """Orders of about 250 bytes, 1,000 in a second. A few have escapes, letters outside ASCII, or a null."""
    db.execute(f"""
        CREATE TEMP TABLE made AS SELECT i AS id, (hash(i, 1) % {rows // 10})::BIGINT AS customer,
          'sku-' || (hash(i + 7) % 5000) AS product,
          ['DE', 'FR', 'US', 'JP', 'BR', 'IN', 'GB', 'PL'][(1 + hash(i + 11) % 8)::INT] AS country,
          ['paid', 'paid', 'open', 'returned'][(1 + hash(i + 13) % 4)::INT] AS status,
          (1 + hash(i + 17) % 9)::INT AS quantity, ((100 + hash(i + 19) % 49900) / 100)::DECIMAL(10, 2) AS price,
          TIMESTAMP '2026-01-01' + to_milliseconds(i) AS ts,
          'https://shop.example/items/' || (hash(i + 7) % 5000) || '?visit=' || hex(hash(i + 23)) AS url,
          CASE hash(i + 29) % 50 WHEN 0 THEN 'ring at "side door"' WHEN 1 THEN 'Grüße, bitte klingeln' WHEN 2 THEN NULL
            ELSE 'leave the parcel at door ' || (hash(i + 31) % 1000) END AS note
        FROM range({rows}) AS numbers(i);
        COPY made TO '{folder}/orders.json' (FORMAT json);
        COPY made TO '{folder}/orders.csv' (FORMAT csv, HEADER false);
        COPY made TO '{folder}/orders.parquet' (FORMAT parquet);
        DROP TABLE made;
        COPY (SELECT i AS id, 'customer ' || i AS name, ['retail', 'trade', 'staff'][1 + i % 3] AS segment
              FROM range({rows // 10}) AS numbers(i)) TO '{folder}/customers.json' (FORMAT json)""")


def file_cases(folder: Path, rows: int) -> list[Case]:
    def case(name: str, form: str, columns: str, query: str, batch: str = "") -> Case:
        tables = f"""
            CREATE TABLE orders ({ORDERS}{", WATERMARK FOR ts AS ts - INTERVAL '5' SECOND" * bool(batch)})
            WITH ('connector' = 'filesystem', 'path' = '{folder}/orders.{form}', 'format' = '{form}');
            CREATE TABLE customers ({CUSTOMERS})
            WITH ('connector' = 'filesystem', 'path' = '{folder}/customers.json', 'format' = 'json');"""
        options = {"json": f", columns = {struct(ORDERS)}", "csv": f", header = false, columns = {struct(ORDERS)}"}.get(form, "")
        views = f"""
            CREATE OR REPLACE VIEW orders AS FROM read_{form}('{folder}/orders.{form}'{options});
            CREATE OR REPLACE VIEW customers AS FROM read_json('{folder}/customers.json', columns = {struct(CUSTOMERS)});"""
        return Case(f"{form} {name}", rows, tables, views, columns, query, batch, runs_on_flink=form != "parquet")

    large = (
        "id BIGINT, customer BIGINT, product STRING, total DECIMAL(21, 2), ts TIMESTAMP(3)",
        "SELECT id, customer, product, price * quantity AS total, ts FROM orders WHERE status = 'paid' AND price > 400",
    )
    minutes = (
        "opened TIMESTAMP(3), country STRING, sales BIGINT, total DECIMAL(38, 2)",
        (
            "SELECT window_start AS opened, country, COUNT(*) AS sales, SUM(price * quantity) AS total "
            "FROM TABLE(TUMBLE(TABLE orders, DESCRIPTOR(ts), INTERVAL '1' MINUTE)) GROUP BY window_start, window_end, country"
        ),
        (
            "SELECT date_trunc('minute', ts) AS opened, country, COUNT(*) AS sales, SUM(price * quantity) AS total "
            "FROM orders GROUP BY ALL"
        ),
    )
    reshaped = (
        (
            "id BIGINT, customer BIGINT, product STRING, country STRING, total DECIMAL(21, 2), ts TIMESTAMP(3), "
            "url STRING, note STRING"
        ),
        "SELECT id, customer, product, country, price * quantity AS total, ts, url, note FROM orders",
    )
    joined = (
        "id BIGINT, name STRING, segment STRING, product STRING, price DECIMAL(10, 2)",
        "SELECT o.id, c.name, c.segment, o.product, o.price FROM orders AS o JOIN customers AS c ON o.customer = c.id",
    )
    return [
        case("filter", "json", *large),
        case("reshape", "json", *reshaped),
        case("window", "json", *minutes),
        case("join", "json", *joined),
        case("filter", "csv", *large),
        case("window", "parquet", *minutes),
    ]


def topic(name: str, broker: str) -> str:
    return f"'connector' = 'kafka', 'topic' = '{name}', 'properties.bootstrap.servers' = '{broker}'"


def topic_cases(folder: Path, rows: int, broker: str) -> list[Case]:
    """The jobs on JSON, with topics that are named after the files."""
    bounds = "'scan.startup.mode' = 'earliest-offset', 'scan.bounded.mode' = 'latest-offset'"

    def on_topics(case: Case) -> Case:
        file = r"'connector' = 'filesystem', 'path' = '[^']*/(\w+)\.json'"
        tables = re.sub(file, lambda found: f"{topic(found[1], broker)}, {bounds}", case.tables)
        return replace(case, name=case.name.replace("json", "topic"), tables=tables, broker=broker)

    return [on_topics(case) for case in file_cases(folder, rows) if case.name.startswith("json")]


def counted(name: str, rows: int, columns: str, query: str, batch: str = "", has_changes: bool = True) -> Case:
    """A query over `numbers`: i counts up, r is scattered, and ts advances by a millisecond. Few rows may reach the sink."""
    # In Flink's SQL, MOD has the type of its divisor.
    scattered = "CAST(MOD(CAST(MOD(i * 7919 + 13, 1000003) AS BIGINT) * MOD(i * 104729 + 7, 999983), 1000000007) AS BIGINT)"
    tables = f"""
        CREATE TABLE numbers (i BIGINT, r AS {scattered}, ts AS TO_TIMESTAMP_LTZ(i, 3), WATERMARK FOR ts AS ts)
        WITH ('connector' = 'datagen', 'rows-per-second' = '1000000000', 'fields.i.kind' = 'sequence',
              'fields.i.start' = '0', 'fields.i.end' = '{rows - 1}');"""
    views = f"CREATE OR REPLACE VIEW numbers AS SELECT i, {scattered} AS r, i AS ts FROM range({rows}) AS each(i);"
    return Case(name, rows, tables, views, columns, query, batch, has_changes, runs_on_flink=False)


def state_cases(keys_max: int) -> list[Case]:
    cases = []
    sizes = [keys for keys in (1_000, 100_000, 1_000_000, 10_000_000) if keys <= keys_max]
    for keys in sizes:
        # Each key comes at least twice, and its visits are far apart.
        query = f"""SELECT MOD(i * 7654321, {keys}) AS k, COUNT(*) AS n, SUM(r) AS total FROM numbers
                    GROUP BY MOD(i * 7654321, {keys}) HAVING MOD(SUM(r), 997) = 0"""
        cases.append(counted(f"group/{keys}", max(2 * keys, 2_000_000), "k BIGINT, n BIGINT, total BIGINT", query))
    for keys in sizes[1:]:
        # One row of each side for each key, in different orders.
        query = f"""SELECT a.k, a.r + b.r AS total
                    FROM (SELECT MOD(i * 7654321, {keys}) AS k, r FROM numbers WHERE i < {keys}) AS a
                    JOIN (SELECT MOD(i * 1234567, {keys}) AS k, r FROM numbers WHERE i >= {keys}) AS b
                    ON a.k = b.k AND MOD(a.r + b.r, 997) = 0"""
        cases.append(counted(f"join/{keys}", 2 * keys, "k BIGINT, total BIGINT", query, has_changes=False))
    return cases


def shape_cases(scale: int) -> list[Case]:
    def shapes(times: int) -> list[Case]:
        def case(name: str, rows: int, columns: str, query: str, batch: str = "", has_changes: bool = True) -> Case:
            return counted(f"{name}/{rows * times}", rows * times, columns, query, batch, has_changes)

        def sums(rows: int) -> str:
            return f"(SELECT MOD(i, {rows * times // 4}) AS k, SUM(r) AS s FROM numbers GROUP BY MOD(i, {rows * times // 4}))"

        def framed(function: str, rows: int) -> str:
            frame = f"(ORDER BY ts ROWS BETWEEN {rows * times // 10} PRECEDING AND CURRENT ROW)"
            return f"SELECT i, v FROM (SELECT i, {function} OVER {frame} AS v FROM numbers) WHERE MOD(i + v, 997) = 0"

        ranked = "SELECT i, r FROM (SELECT i, r, ROW_NUMBER() OVER (ORDER BY r DESC, i) AS place FROM numbers) WHERE place <= "
        hopping = f"TABLE(HOP(TABLE numbers, DESCRIPTOR(ts), INTERVAL '1' SECOND, INTERVAL '{6 * times}' SECOND(3)))"
        return [
            case(
                "max of changes", 40_000, "least BIGINT, most BIGINT",
                f"SELECT MIN(s) AS least, MAX(s) AS most FROM {sums(40_000)}",
            ),
            case(
                "top 10 of changes", 40_000, "k BIGINT, s BIGINT",
                f"SELECT k, s FROM {sums(40_000)} ORDER BY s DESC, k LIMIT 10",
            ),
            case("top 2 % of inserts", 40_000, "i BIGINT, r BIGINT", f"{ranked}{800 * times}"),
            case("count distinct", 200_000, "n BIGINT", f"SELECT COUNT(DISTINCT MOD(r, {100_000 * times})) AS n FROM numbers"),
            case("sum over a frame", 40_000, "i BIGINT, v BIGINT", framed("SUM(r)", 40_000), has_changes=False),
            case("max over a frame", 40_000, "i BIGINT, v BIGINT", framed("MAX(r)", 40_000), has_changes=False),
            case(
                "over by another order", 5_000, "i BIGINT, v BIGINT",
                "SELECT i, v FROM (SELECT i, SUM(r) OVER (ORDER BY i) AS v FROM numbers) WHERE MOD(v, 997) = 0",
            ),
            case(
                "last value of changes", 8_000, "n BIGINT", f"SELECT SIGN(LAST_VALUE(s + 1)) AS n FROM {sums(8_000)}",
                "SELECT 1 AS n",
            ),
            case(
                "join with a hot key", 100_000, "i BIGINT, total BIGINT",
                "SELECT a.i, a.r + b.r AS total FROM (SELECT i, r, MOD(i, 2) AS k FROM numbers) AS a "
                "JOIN (SELECT i, r FROM numbers WHERE i < 2) AS b ON a.k = b.i AND MOD(a.r + b.r, 997) = 0",
                has_changes=False,
            ),
            case(
                "rows above a moving bound", 10_000, "i BIGINT",
                "SELECT i FROM numbers WHERE i > (SELECT MAX(i) - 10 FROM numbers)",
            ),
            case(
                "join by a range", 2_000, "i BIGINT, total BIGINT",
                "SELECT a.i, a.r + b.r AS total FROM numbers AS a JOIN numbers AS b "
                "ON MOD(a.i, 4) = MOD(b.i, 4) AND b.i BETWEEN a.i + 1 AND a.i + 4 AND MOD(a.r + b.r, 97) = 0",
                has_changes=False,
            ),
            case(
                "distinct in sliding windows", 12_000, "n BIGINT",
                f"SELECT COUNT(DISTINCT MOD(r, 1000)) AS n FROM {hopping} GROUP BY window_start, window_end",
                f"SELECT COUNT(DISTINCT MOD(r, 1000)) AS n FROM numbers, range({6 * times}) AS back(j) GROUP BY i // 1000 - j",
                has_changes=False,
            ),
        ]  # fmt: skip

    return [case for pair in zip(shapes(scale), shapes(10 * scale), strict=True) for case in pair]


def script(case: Case, output: Path) -> str:
    """On Kafka, the results go to a topic with the name of `output`."""
    form = "debezium-json" if case.has_changes else case.output_format
    columns = ", ".join(f"`{name}` {kind}" for name, kind in struct(case.columns).items()).replace("TIMESTAMP", "TIMESTAMP(3)")
    target = topic(output.name, case.broker) if case.broker else f"'connector' = 'filesystem', 'path' = '{output}'"
    return f"""{case.tables}
        CREATE TABLE results ({columns}) WITH ({target}, 'format' = '{form}', {FORMAT_OPTIONS[form]});
        INSERT INTO results {case.query};\n"""


def digest(db: duckdb.DuckDBPyConnection, case: Case, output: Path, has_changes: bool) -> tuple[int, int]:
    """Returns the number of rows that a folder ends up with, and the sum of their hashes."""
    files = [str(file) for file in output.rglob("*") if file.is_file() and file.name[0] not in "._" and file.stat().st_size]
    if not files:
        return 0, 0
    fields = struct(case.columns)
    row = f"STRUCT({', '.join(f'{chr(34)}{name}{chr(34)} {kind}' for name, kind in fields.items())})"
    columns = {"before": row, "after": row} if has_changes else fields
    read = {
        "json": f"read_json({files}, format = 'newline_delimited', columns = {columns})",
        "csv": f"read_csv({files}, header = false, columns = {columns})",
        "parquet": f"read_parquet({files})",
    }[case.output_format]
    if has_changes:
        weights = {"before": -1, "after": 1}
        sides = [f"SELECT {weights[side]} AS weight, {side}.* FROM {read} WHERE {side} IS NOT NULL" for side in weights]
        rows = " UNION ALL ".join(sides)
    else:
        rows = f"SELECT 1 AS weight, * FROM {read}"
    names = ", ".join(f'"{name}"' for name in fields)
    [(count, hashes)] = db.execute(f"SELECT SUM(weight), SUM(weight * hash({names})::HUGEINT) FROM ({rows})").fetchall()
    return count, hashes
