"""Everyday queries on JSON files. They use the functions and operators that the tuned jobs of workloads.py do not."""

from dataclasses import replace
from pathlib import Path

import duckdb
import workloads
from workloads import ORDERS, Case

TABLES = {
    "orders": ORDERS,
    "events": "id BIGINT, event STRING, visitor STRING, score DOUBLE, ts TIMESTAMP(3), tags ARRAY<STRING>, payload STRING",
    "products": "sku STRING, title STRING, brand STRING",
    "payments": "paid BIGINT, method STRING, ts TIMESTAMP(3)",
}
WATERMARK = ", WATERMARK FOR ts AS ts - INTERVAL '5' SECOND"
MINUTES = "TABLE(TUMBLE(TABLE orders, DESCRIPTOR(ts), INTERVAL '1' MINUTE))"


def make_files(db: duckdb.DuckDBPyConnection, folder: Path, rows: int) -> None:
    """The orders of workloads.py, and three more tables. One event in twenty is repeated, and one product in ten is unknown."""
    workloads.make_files(db, folder, rows)
    (folder / "orders.csv").unlink()
    queries = {
        "events": f"""
            SELECT i AS id, md5((CASE WHEN hash(i, 2) % 20 = 0 THEN i - 7 ELSE i END)::TEXT) AS event,
              'v' || hex(hash(i, 3) % {rows // 10}) AS visitor, (hash(i, 4) % 1000000007) / 1000000007 AS score,
              TIMESTAMP '2026-01-01' + to_milliseconds(i) AS ts,
              list_transform(range((hash(i, 5) % 6)::INT), lambda n: 'tag' || (hash(i, n) % 200)) AS tags,
              to_json({{kind: ['view', 'cart', 'buy'][1 + i % 3], page: '/items/' || (hash(i, 6) % 5000), ms: hash(i, 7) % 900,
                device: {{os: ['ios', 'android', 'linux'][(1 + hash(i, 8) % 3)::INT], version: '17.' || (i % 9),
                  mobile: i % 4 > 0}},
                place: {{city: 'city ' || (hash(i, 9) % 300), zip: hash(i, 10) % 99999}},
                trials: [i % 7, i % 11]}})::TEXT AS payload
            FROM range({rows}) AS numbers(i)""",
        "products": """
            SELECT 'sku-' || i AS sku, 'product number ' || i AS title, 'brand ' || (i % 40) AS brand
            FROM range(5000) AS numbers(i) WHERE i % 10 > 0""",
        "payments": f"""
            SELECT i AS paid, ['card', 'bank', 'cash'][1 + i % 3] AS method,
              TIMESTAMP '2026-01-01' + to_milliseconds(i + 2000) AS ts
            FROM range({rows}) AS numbers(i) WHERE hash(i, 11) % 2 = 0""",
    }
    for name, query in queries.items():
        db.execute(f"COPY ({query}) TO '{folder}/{name}.json' (FORMAT json)")


class Inputs:
    """Makes cases on the files in a folder."""

    def __init__(self, folder: Path, rows: int) -> None:
        self.folder = folder
        self.rows = rows

    def case(
        self, name: str, columns: str, query: str, batch: str = "", has_changes: bool = False, is_timed: bool = False
    ) -> Case:
        tables = ""
        views = ""
        for table, fields in TABLES.items():
            path = self.folder / f"{table}.json"
            types = workloads.struct(fields.replace("ARRAY<STRING>", "TEXT[]"))
            watermark = WATERMARK if is_timed and "ts" in types else ""
            options = f"'connector' = 'filesystem', 'path' = '{path}', 'format' = 'json'"
            tables += f"CREATE TABLE {table} ({fields}{watermark}) WITH ({options});\n"
            views += f"CREATE OR REPLACE VIEW {table} AS FROM read_json('{path}', columns = {types});\n"
        return Case(name, self.rows, tables, views, columns, query, batch, has_changes, runs_on_flink=False)


def stateless_cases(inputs: Inputs) -> list[Case]:
    strings = (
        "SELECT id, CONCAT(LOWER(country), '/', SUBSTRING(product, 5)) AS label, "
        "REGEXP_EXTRACT(url, 'items/([0-9]+)', 1) AS item, REGEXP_REPLACE(TRIM(note), '[0-9]+', '#'{flags}) AS masked, "
        "{length}(url) AS size FROM orders WHERE note LIKE '%door%'"
    )
    casts = (
        "SELECT CAST(id AS STRING) AS id, {stamp} AS stamp, CAST(ts AS DATE) AS dt, ROUND(score * 100, 2) AS share, "
        "CAST(score AS DECIMAL(10, 4)) AS exact FROM events"
    )
    copy = inputs.case("copy", ORDERS, "SELECT * FROM orders")
    return [
        inputs.case(
            "strings_regexp", "id BIGINT, label STRING, item STRING, masked STRING, size INT",
            strings.format(flags="", length="CHAR_LENGTH"), strings.format(flags=", 'g'", length="LENGTH"),
        ),
        inputs.case(
            "casts_dates", "id STRING, stamp STRING, dt DATE, share DOUBLE, exact DECIMAL(10, 4)",
            casts.format(stamp="DATE_FORMAT(ts, 'yyyy-MM-dd HH:mm:ss')"), casts.format(stamp="strftime(ts, '%Y-%m-%d %H:%M:%S')"),
        ),
        inputs.case(
            "json_value", "id BIGINT, kind STRING, os STRING, city STRING, ms INT",
            "SELECT id, JSON_VALUE(payload, '$.kind') AS kind, JSON_VALUE(payload, '$.device.os') AS os, "
            "JSON_VALUE(payload, '$.place.city') AS city, JSON_VALUE(payload, '$.ms' RETURNING INT) AS ms FROM events",
            "SELECT id, payload ->> '$.kind' AS kind, payload ->> '$.device.os' AS os, payload ->> '$.place.city' AS city, "
            "(payload ->> '$.ms')::INT AS ms FROM events",
        ),
        inputs.case(
            "unnest", "id BIGINT, visitor STRING, tag STRING",
            "SELECT id, visitor, tag FROM events CROSS JOIN UNNEST(tags) AS t (tag)",
            "SELECT id, visitor, UNNEST(tags) AS tag FROM events",
        ),
        replace(copy, name="csv_out", output_format="csv"),
        replace(copy, name="parquet_out", output_format="parquet"),
    ]  # fmt: skip


def stateful_cases(inputs: Inputs) -> list[Case]:
    paid = (
        "SELECT o.id, o.price, p.{method} FROM orders AS o JOIN payments AS p "
        "ON o.id = p.paid AND p.ts BETWEEN o.ts AND o.ts + INTERVAL '10' SECOND"
    )
    return [
        inputs.case(
            "count_distinct", "opened TIMESTAMP(3), product STRING, buyers BIGINT",
            f"SELECT window_start AS opened, product, COUNT(DISTINCT customer) AS buyers FROM {MINUTES} "
            "GROUP BY window_start, window_end, product",
            "SELECT date_trunc('minute', ts) AS opened, product, COUNT(DISTINCT customer) AS buyers FROM orders GROUP BY ALL",
            is_timed=True,
        ),
        inputs.case(
            "dedup", "id BIGINT, event STRING, visitor STRING, ts TIMESTAMP(3)",
            "SELECT id, event, visitor, ts FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY event ORDER BY ts) AS n FROM events) "
            "WHERE n = 1",
            is_timed=True,
        ),
        inputs.case(
            "left_join", "id BIGINT, product STRING, price DECIMAL(10, 2), title STRING, brand STRING",
            "SELECT o.id, o.product, o.price, p.title, p.brand FROM orders AS o LEFT JOIN products AS p ON o.product = p.sku",
            has_changes=True,
        ),
        inputs.case(
            "interval_join", "id BIGINT, price DECIMAL(10, 2), method STRING",
            paid.format(method="`method`"), paid.format(method="method"), is_timed=True,
        ),
        inputs.case(
            "moving_count", "id BIGINT, recent BIGINT",
            "SELECT id, COUNT(*) OVER (PARTITION BY customer ORDER BY ts "
            "RANGE BETWEEN INTERVAL '1' MINUTE PRECEDING AND CURRENT ROW) AS recent FROM orders",
            is_timed=True,
        ),
        inputs.case(
            "top_sellers", "product STRING, total DECIMAL(38, 2)",
            "SELECT product, SUM(price) AS total FROM orders GROUP BY product ORDER BY total DESC, product LIMIT 10",
            has_changes=True,
        ),
    ]  # fmt: skip


def main_cases(folder: Path, rows: int) -> list[Case]:
    """The twelve queries whose geometric mean is published."""
    inputs = Inputs(folder, rows)
    return stateless_cases(inputs) + stateful_cases(inputs)


def special_cases(folder: Path, rows: int) -> list[Case]:
    """The three best of each group among 40,000 sums, and the tuned job on Parquet."""
    best_of_groups = Inputs(folder, rows).case(
        "best_of_groups", "country STRING, product STRING, total DECIMAL(38, 2), place BIGINT",
        "SELECT * FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY country ORDER BY total DESC, product) AS place "
        "FROM (SELECT country, product, SUM(price) AS total FROM orders GROUP BY country, product)) WHERE place <= 3",
        has_changes=True,
    )  # fmt: skip
    parquet_window = next(case for case in workloads.file_cases(folder, rows) if case.name == "parquet window")
    return [best_of_groups, replace(parquet_window, name="parquet_window")]


def further_cases(folder: Path, rows: int) -> list[Case]:
    inputs = Inputs(folder, rows)
    hops = "TABLE(HOP(TABLE orders, DESCRIPTOR(ts), INTERVAL '10' SECOND, INTERVAL '1' MINUTE))"
    by_customer = "(PARTITION BY customer ORDER BY ts ROWS UNBOUNDED PRECEDING)"
    return [
        inputs.case(
            "previous_price", "id BIGINT, earlier DECIMAL(10, 2)",
            "SELECT id, LAG(price) OVER (PARTITION BY product ORDER BY ts) AS earlier FROM orders", is_timed=True,
        ),
        inputs.case(
            "running_total", "id BIGINT, total DECIMAL(38, 2)",
            f"SELECT id, SUM(price) OVER {by_customer} AS total FROM orders", is_timed=True,
        ),
        inputs.case(
            "latest_order", "customer BIGINT, id BIGINT, status STRING",
            "SELECT customer, id, status FROM orders QUALIFY ROW_NUMBER() OVER (PARTITION BY customer ORDER BY ts DESC) = 1",
            has_changes=True, is_timed=True,
        ),
        inputs.case(
            "dearest_orders", "product STRING, id BIGINT, price DECIMAL(10, 2)",
            "SELECT product, id, price FROM orders QUALIFY ROW_NUMBER() OVER (PARTITION BY product ORDER BY price DESC, id) <= 3",
            has_changes=True,
        ),
        inputs.case(
            "sliding_sales", "closed TIMESTAMP(3), product STRING, sales BIGINT",
            f"SELECT window_end AS closed, product, COUNT(*) AS sales FROM {hops} GROUP BY window_start, window_end, product",
            "SELECT time_bucket(INTERVAL 10 SECOND, ts) + to_seconds(10 * step) AS closed, product, COUNT(*) AS sales "
            "FROM orders, range(1, 7) AS steps(step) GROUP BY ALL",
            is_timed=True,
        ),
        inputs.case(
            "distinct_pairs", "customer BIGINT, country STRING", "SELECT DISTINCT customer, country FROM orders",
            has_changes=True,
        ),
        inputs.case(
            "status_shares", "country STRING, paid BIGINT, returned BIGINT, dearest DECIMAL(10, 2)",
            "SELECT country, COUNT(*) FILTER (WHERE status = 'paid') AS paid, "
            "SUM(CASE WHEN status = 'returned' THEN quantity ELSE 0 END) AS returned, MAX(price) AS dearest "
            "FROM orders GROUP BY country",
            has_changes=True,
        ),
        inputs.case(
            "paid_orders", "id BIGINT, price DECIMAL(10, 2)",
            "SELECT id, price FROM orders WHERE id IN (SELECT paid FROM payments)", has_changes=True,
        ),
        inputs.case(
            "url_parts", "id BIGINT, item STRING, visit STRING",
            "SELECT id, SPLIT_INDEX(SPLIT_INDEX(url, '?', 0), '/', 4) AS item, PARSE_URL(url, 'QUERY', 'visit') AS visit "
            "FROM orders",
            "SELECT id, split_part(split_part(url, '?', 1), '/', 5) AS item, split_part(url, 'visit=', 2) AS visit FROM orders",
        ),
        inputs.case(
            "json_exists", "id BIGINT, trial INT",
            "SELECT id, JSON_VALUE(payload, '$.trials[1]' RETURNING INT) AS trial FROM events "
            "WHERE JSON_EXISTS(payload, '$.device.mobile') AND NOT JSON_EXISTS(payload, '$.coupon')",
            "SELECT id, (payload ->> '$.trials[1]')::INT AS trial FROM events "
            "WHERE json_exists(payload, '$.device.mobile') AND NOT json_exists(payload, '$.coupon')",
        ),
    ]  # fmt: skip
