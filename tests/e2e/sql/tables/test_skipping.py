"""Skipping failed records on a changelog leaves out the rows that fail, and nothing else."""

import json

from clients import Postgres, Sql, table
from services import until
from stored import Tenant
from test_inputs import KEYED, create_in_database, model, reaches, warnings

SKIP = {"execution.failed-records": "skip", "execution.failed-records.careful-time": "always"}


def has_rows(user: Tenant, name: str, rows: list[list[int]]) -> None:
    until(lambda: user.table(name)["job"]["checkpoint"] is not None or user.table(name))
    until(lambda: sorted(list(row.values()) for row in user.rows(name)) == rows or (user.rows(name), user.table(name)))


def test_the_valid_half_of_an_update_is_applied(sql: Sql) -> None:
    user = Tenant(sql.address)

    # Zero cannot be evaluated, and "x" cannot be decoded. None is a delete.
    histories: list[list[int | str | None]] = [[0, 4], [1, 0], [5, 0, None], ["x", 10], [2, "x"], [2, "x", 0, 20]]
    for key, history in enumerate(histories):
        before = None
        for n in history:
            after = None if n is None else {"id": key, "n": n}
            operation = "c" if before is None else "d" if after is None else "u"
            user.post("halves", [{"op": operation, "before": before, "after": after}])
            before = after

    expected = {
        "SELECT id, 100 / n AS d FROM halves": [[0, 25], [3, 10], [5, 5]],
        "SELECT SUM(n) AS s, COUNT(*) AS c FROM halves WHERE 100 / n > 5": [[14, 2]],
        "SELECT id, 100 / SUM(n) AS d FROM halves GROUP BY id": [[0, 25], [3, 10], [5, 5]],
        "SELECT a.id, 10 * a.n / b.n AS d FROM halves a JOIN halves b ON a.id = b.id": [[0, 10], [3, 10], [5, 10]],
    }
    user.run(table("halves", KEYED, "connector=stream stream=halves format=debezium-json"))
    for number, (query, rows) in enumerate(expected.items()):
        user.run(model(f"halves_{number}", query), options=SKIP)
        has_rows(user, f"halves_{number}", rows)
        user.call(f"tables/halves_{number}", method="DELETE")


def test_a_failed_change_without_its_old_row_deletes_its_key(sql: Sql) -> None:
    user = Tenant(sql.address)
    row = {"n": 5, "d": "2024-01-01"}
    user.post("blanks", [{"op": "c", "after": {"id": key, **row}} for key in [1, 2]])
    user.post("blanks", [{"op": "d", "before": {"id": 1, "n": 0, "d": ""}}, {"op": "c", "after": {"id": 3, **row}}])
    upserts = [(1, 5), (2, 5), (4, 5), (1, "x"), (4, 0), (3, 5)]
    user.post("upserts", [{"op": "u", "after": {"id": key, "n": n}} for key, n in upserts])

    timed = f"t AS TO_TIMESTAMP_LTZ(100 / n, 3), {KEYED}, WATERMARK FOR t AS t"
    cases = [
        ("blanks", KEYED, ""),
        ("blanks", timed, "WHERE id > 0"),
        ("blanks", f"d DATE, {KEYED}", "WHERE d IS NOT NULL"),
        ("upserts changelog-mode=upsert", timed, "WHERE id > 0"),
    ]
    for number, (stream, columns, where) in enumerate(cases):
        user.run(table(f"partial_{number}", columns, f"connector=stream format=debezium-json stream={stream}"))
        user.run(model(f"rest_{number}", f"SELECT id, 100 / n AS q FROM partial_{number} {where}"), options=SKIP)
        has_rows(user, f"rest_{number}", [[2, 20], [3, 20]])
        user.call(f"tables/rest_{number}", method="DELETE")


def test_readers_learn_of_skipped_rows_and_truncate_is_not_skipped(sql: Sql, postgres: Postgres) -> None:
    user = Tenant(sql.address)
    create_in_database(postgres, "divisors")
    postgres.run("INSERT INTO divisors VALUES (1, 2), (2, 5)")
    user.run(table("divisors", KEYED, postgres.cdc("divisors")))
    user.run(model("shares", "SELECT SUM(100 / n) AS n FROM divisors"))
    reaches(user, "shares", 70)

    postgres.run("UPDATE divisors SET n = 0 WHERE id = 1")
    until(lambda: "RESUME WITH" in str(user.table("shares")["job"]["error"]))
    user.run("ALTER MATERIALIZED TABLE shares RESUME WITH ('execution.failed-records' = 'skip')")
    reaches(user, "shares", 20)
    assert "1 record was skipped" in warnings(user, "TABLE shares")
    until(lambda: "1 record was skipped" in str(user.query("SHOW MATERIALIZED TABLES")))
    with user.open("tables/shares") as response:
        assert response.headers["millrace-skipped-records"] == "1"

    postgres.run("TRUNCATE divisors; INSERT INTO divisors VALUES (3, 4)")
    until(lambda: all(text in str(user.table("shares")["job"]["error"]) for text in ["REFRESH", "never skipped"]))
    user.run("ALTER MATERIALIZED TABLE shares REFRESH")
    reaches(user, "shares", 25)
    assert "skipped" not in warnings(user, "TABLE shares")
    user.run("DROP MATERIALIZED TABLE shares")


def test_an_update_that_postgres_rejects_is_skipped_and_reported(sql: Sql, postgres: Postgres) -> None:
    postgres.run("CREATE TABLE strict (id int PRIMARY KEY, n int NOT NULL)")
    old = {"id": 1, "n": 1}
    events = [{"op": "c", "after": old}, {"op": "u", "before": old, "after": {"id": 1, "n": None}}]
    (sql.folder / "changes").write_text("".join(json.dumps(event) + "\n" for event in events))

    source = table("t", KEYED, "connector=filesystem path=changes format=debezium-json")
    script = source + table("o", KEYED, postgres.jdbc("strict")) + "INSERT INTO o SELECT * FROM t"
    output = sql.run(script, "--json", "-D", "execution.failed-records=skip")

    assert "numFailedRecordsSkipped" in str(output)
    assert postgres.run("TABLE strict") == ["1|1"]


def test_a_table_keeps_its_last_rows_while_a_sum_overflows(sql: Sql) -> None:
    user = Tenant(sql.address)
    user.post("large", [{"n": 1}])
    user.run(
        table("huge", "n INT", "connector=stream stream=large format=json") + model("summed", "SELECT SUM(n) AS n FROM huge")
    )
    reaches(user, "summed", 1)

    user.post("large", [{"n": 2**31 - 1}])
    until(lambda: "exceeds the range" in warnings(user, "TABLE summed"))
    assert user.rows("summed") == [{"n": 1}]

    user.post("large", [{"n": -8}])
    reaches(user, "summed", 2**31 - 8)
    user.run("DROP MATERIALIZED TABLE summed")
