"""State that disagrees with its input: after expiry, an upgrade or a slow start, and for one busy key."""

import json
import re
import subprocess
import threading
import time

import pytest
from clients import BINARY, Postgres, Sql, table
from services import run, until


def post(sql: Sql, stream: str, *records: object) -> None:
    sql.rest(f"streams/{stream}", "\n".join(map(json.dumps, records)).encode())


def stop(sql: Sql) -> str:
    """Returns the statement with which the only job resumes."""
    [job] = sql.jobs()
    said = run(BINARY, "stop", "-m", sql.address, job, "-p", sql.folder / "savepoints")
    return "SET 'execution.state-recovery.path' = '{}';".format(re.findall(r"\S*/savepoints/[\w-]+", said)[-1])


def test_a_copy_that_gains_metadata_still_deletes_older_rows(sql: Sql, postgres: Postgres) -> None:
    postgres.run("""
        CREATE TABLE people (id int PRIMARY KEY); ALTER TABLE people REPLICA IDENTITY FULL; INSERT INTO people VALUES (1), (2);
        CREATE TABLE people_copy (id int PRIMARY KEY, changed timestamptz)
    """)

    def copy(column: str, metadata: str) -> str:
        return (
            table("t", f"id INT PRIMARY KEY NOT ENFORCED{column}{metadata}", postgres.cdc("people"))
            + table("o", f"id INT PRIMARY KEY NOT ENFORCED{column}", postgres.jdbc("people_copy"))
            + "INSERT INTO o SELECT * FROM t"
        )

    sql.start(copy("", ""))
    until(lambda: postgres.run("SELECT id FROM people_copy"), ["1", "2"])
    sql.start(stop(sql) + copy(", changed TIMESTAMP_LTZ(3)", " METADATA FROM 'op_ts' VIRTUAL"))
    postgres.run("DELETE FROM people WHERE id = 2; INSERT INTO people VALUES (3)")
    until(lambda: postgres.run("SELECT id FROM people_copy"), ["1", "3"])


def test_an_expired_row_stays_forgotten_without_the_time_to_live(sql: Sql, postgres: Postgres) -> None:
    postgres.run("CREATE TABLE granted (claim int, offer text)")
    script = (
        table("offers", "item INT, offer STRING", "connector=stream stream=offers format=json")
        + table("claims", "item INT, claim INT", "connector=stream stream=claims format=json")
        + table("o", "claim INT, offer STRING", postgres.jdbc("granted"))
        + "INSERT INTO o SELECT claim, offer FROM claims JOIN offers USING (item)"
    )
    post(sql, "offers", {"item": 1, "offer": "old"})
    post(sql, "claims", {"item": 1, "claim": 0})
    sql.start("SET 'table.exec.state.ttl' = '3 s';" + script)
    until(lambda: postgres.run("TABLE granted"), ["0|old"])
    # Newer rows of the key are stored with the old one, and keep that value alive.
    for _ in range(4):
        post(sql, "offers", {"item": 1, "offer": "between"})
        time.sleep(0.8)
    sql.start(stop(sql) + script)
    post(sql, "offers", {"item": 1, "offer": "new"})
    post(sql, "claims", {"item": 1, "claim": 1})
    until(lambda: "1|new" in postgres.run("TABLE granted"))
    assert "1|old" not in postgres.run("TABLE granted")


def test_a_table_is_not_idle_before_its_snapshot_and_a_late_order_is_counted(sql: Sql, postgres: Postgres) -> None:
    postgres.run("""
        CREATE TABLE rates (currency int PRIMARY KEY, rate int, ts timestamp); ALTER TABLE rates REPLICA IDENTITY FULL;
        INSERT INTO rates VALUES (1, 7, '2026-01-01 10:00'); CREATE TABLE priced (id int, rate int)
    """)

    def order(number: int, at: str) -> None:
        post(sql, "orders", {"id": number, "currency": 1, "ts": f"2026-01-01 {at}:00"})

    def keep_ordering() -> list[str]:
        order(2, "10:02")
        return postgres.run("SELECT rate FROM priced WHERE id = 1")

    order(1, "10:01")
    timed = "currency INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts"
    slow = threading.Thread(target=postgres.run, args=["SELECT txid_current(), pg_sleep(4)"])
    slow.start()
    sql.start(
        "SET 'table.exec.source.idle-timeout' = '1 s';"
        + table("rates", f"rate INT, {timed}, PRIMARY KEY (currency) NOT ENFORCED", postgres.cdc("rates"))
        + table("orders", f"id INT, {timed}", "connector=stream stream=orders format=json")
        + table("o", "id INT, rate INT", postgres.jdbc("priced"))
        + "INSERT INTO o SELECT id, rate FROM orders LEFT JOIN rates FOR SYSTEM_TIME AS OF orders.ts ON orders.currency = rates.currency"
    )
    until(keep_ordering, ["7"])
    slow.join()
    order(3, "09:00")
    [job] = sql.jobs()
    stop(sql)
    assert "numLateRecordsDropped" in sql.rest(f"jobs/{job}/accumulators")
    assert postgres.run("SELECT rate FROM priced WHERE id = 3") == []


def test_one_key_takes_more_rows_than_a_value_of_the_state(sql: Sql, postgres: Postgres) -> None:
    postgres.run("CREATE TABLE newest (device int PRIMARY KEY, n int, note text)")
    (sql.folder / "in.csv").write_text("".join(f"1,{n},{'x' * 4000}\n" for n in range(5000)))
    sql.run(
        table("t", "device INT, n INT, note STRING", "connector=filesystem path=in.csv format=csv")
        + table("o", "device INT PRIMARY KEY NOT ENFORCED, n INT, note STRING", postgres.jdbc("newest"))
        + "INSERT INTO o SELECT device, n, note FROM t LEFT JOIN (VALUES 2) v (id) ON device = id",
        "-D",
        "execution.checkpointing.interval=300ms",
    )
    assert postgres.run("SELECT n FROM newest") == ["4999"]


def test_state_is_shown_as_rows_and_an_endless_insert_needs_checkpoints(sql: Sql) -> None:
    post(sql, "sales", {"city": "Oslo", "total": 5}, {"city": "Oslo", "total": 7})
    script = (
        table("t", "city STRING, total INT", "connector=stream stream=sales format=json")
        + table("o", "city STRING, total INT", "connector=blackhole")
        + "INSERT INTO o SELECT city, SUM(total) FROM t GROUP BY city"
    )

    def start(statement: str) -> dict[str, str]:
        return dict(json.loads(sql.rest("sql/run", json.dumps({"statement": statement}).encode())))

    unsafe = start(script)
    assert "SET 'execution.checkpointing.interval'" in unsafe["warnings"][0]
    job = start("SET 'execution.checkpointing.interval' = '1 s';" + script)["jobid"]
    [uid] = re.findall(r"groupaggregate-\w+", json.dumps(unsafe["description"]))[:1]
    until(lambda: "12" in run(BINARY, "state", "-m", sql.address, job, "--operator", uid, "--key", '["Oslo"]'))


def test_a_changed_filter_is_refused_and_a_late_check_passes_older_deletes(sql: Sql, postgres: Postgres) -> None:
    postgres.run("CREATE TABLE counted (city text PRIMARY KEY, n bigint)")

    def script(mode: str, having: str) -> str:
        return (
            table(
                "t", "id INT PRIMARY KEY NOT ENFORCED, city STRING", f"connector=stream stream=moves format=debezium-json {mode}"
            )
            + table("o", "city STRING PRIMARY KEY NOT ENFORCED, n BIGINT", postgres.jdbc("counted"))
            + f"INSERT INTO o SELECT city, COUNT(*) FROM t GROUP BY city {having}"
        )

    post(sql, "moves", *({"op": "c", "after": {"id": key, "city": "Oslo"}} for key in range(3)))
    sql.start(script("changelog-mode=all", ""))
    until(lambda: postgres.run("TABLE counted"), ["Oslo|3"])
    for key in range(2):
        resumes = stop(sql)
        with pytest.raises(RuntimeError, match=r"(?s)rowsof-o.*rebuild the result"):
            sql.start(resumes + script("", "HAVING COUNT(*) > 5"))
        sql.start(resumes + script("", ""))
        post(sql, "moves", {"op": "d", "before": {"id": key, "city": "Oslo"}})
        until(lambda: postgres.run("TABLE counted"), [f"Oslo|{2 - key}"])


def multiplier(factor: int) -> bytes:
    """Returns a Wasm module whose export `f` multiplies an i32 by a factor below 64."""
    return bytes.fromhex(f"0061736d01000000 01060160017f017f 03020100 07050101660000 0a09010700 2000 41{factor:02x} 6c 0b")


def test_new_code_of_a_function_is_refused_if_state_has_its_old_results(sql: Sql) -> None:
    script = (
        table("t", "v INT", "connector=stream stream=factors format=json")
        + table("o", "v INT", "connector=stream stream=products format=debezium-json")
        + "CREATE FUNCTION f(v INT) RETURNS INT AS 'math.f'; INSERT INTO o SELECT f(SUM(v)) FROM t"
    )

    def start(settings: str, factor: int) -> None:
        (sql.folder / "math.wasm").write_bytes(multiplier(factor))
        sql.run(settings + script, "-d", "-Dexecution.checkpointing.interval=300ms", f"--functions={sql.folder}/math.wasm")

    post(sql, "factors", {"v": 100})
    post(sql, "products", {})
    start("", 2)
    until(lambda: '"v":200' in sql.rest("streams/products"))

    resumes = stop(sql)
    with pytest.raises(RuntimeError, match=r"(?s)codeof-math-for-o.*rebuild the result"):
        start(resumes, 3)
    start(resumes, 2)
    post(sql, "factors", {"v": 100})
    until(lambda: '"v":400' in sql.rest("streams/products"))


def test_new_code_of_a_function_warns_about_the_tables_that_keep_the_old_one(sql: Sql) -> None:
    def define(factor: int, statements: str = "") -> str:
        (sql.folder / "math.wasm").write_bytes(multiplier(factor))
        script = f"USE CATALOG millrace; CREATE OR REPLACE FUNCTION times(v INT) RETURNS INT AS 'math.f'; {statements}"
        command = [str(BINARY), "sql", "-m", sql.address, f"--functions={sql.folder}/math.wasm"]
        return subprocess.run(command, input=script, capture_output=True, text=True, check=True).stderr

    define(2, "CREATE MATERIALIZED TABLE doubled AS SELECT times(v) AS v FROM (VALUES (1)) AS t (v);")
    assert "still uses" not in define(2)
    assert '"doubled" still uses the earlier definition' in define(3)
    assert '"doubled" still uses the earlier definition' in define(4)
    sql.run("USE CATALOG millrace; DROP MATERIALIZED TABLE doubled; DROP FUNCTION times")


def test_a_changed_join_of_two_lists_is_refused_instead_of_missing_rows(sql: Sql) -> None:
    def script(left: str) -> str:
        return (
            table("t", "v INT", "connector=stream stream=unlisted format=json")
            + table("o", "v INT", "connector=stream stream=listed format=json")
            + f"INSERT INTO o SELECT v FROM (VALUES {left}) a (v) JOIN (VALUES 1, 2) b (v) USING (v); INSERT INTO o TABLE t"
        )

    post(sql, "unlisted", {"v": 0})
    post(sql, "listed", {})
    sql.start(script("1, 3"))
    until(lambda: '"v":1' in sql.rest("streams/listed"))

    resumes = stop(sql)
    with pytest.raises(RuntimeError, match="lack all earlier rows"):
        sql.start(resumes + script("2, 3"))
    sql.start(resumes + script("1, 3"))


def test_a_quiet_row_of_a_busy_group_is_still_deleted(sql: Sql, postgres: Postgres) -> None:
    postgres.run("CREATE TABLE busy (k int PRIMARY KEY, total int)")
    post(sql, "busy", {"op": "c", "after": {"id": 1, "v": 100}}, {"op": "c", "after": {"id": 2, "v": 0}})
    sql.start(
        "SET 'table.exec.state.ttl' = '2 s';"
        + table("t", "id INT PRIMARY KEY NOT ENFORCED, v INT", "connector=stream stream=busy format=debezium-json")
        + table("o", "k INT PRIMARY KEY NOT ENFORCED, total INT", postgres.jdbc("busy"))
        + "INSERT INTO o SELECT 0, SUM(v) FROM t"
    )
    until(lambda: postgres.run("TABLE busy"), ["0|100"])
    for step in range(8):
        post(sql, "busy", {"op": "u", "before": {"id": 2, "v": step}, "after": {"id": 2, "v": step + 1}})
        time.sleep(0.35)
    post(sql, "busy", {"op": "d", "before": {"id": 1, "v": 100}})
    until(lambda: postgres.run("TABLE busy"), ["0|8"])


def test_a_group_that_comes_again_counts_once_and_any_change_prolongs_a_row(sql: Sql, postgres: Postgres) -> None:
    postgres.run("CREATE TABLE totals (kind text PRIMARY KEY, n bigint)")
    groups = "(SELECT k, SUM(v) AS total FROM t GROUP BY k)"
    sql.start(
        "SET 'table.exec.state.ttl' = '2 s';"
        + table("t", "k INT, v INT, unused INT", "connector=stream stream=parts format=debezium-json")
        + table("o", "kind STRING PRIMARY KEY NOT ENFORCED, n BIGINT", postgres.jdbc("totals"))
        + f"INSERT INTO o SELECT 'groups', COUNT(*) FROM {groups} WHERE total > 0 UNION ALL SELECT 'last', MAX(r + k * 0) "
        + f"FROM (SELECT k, RANK() OVER (ORDER BY total) AS r FROM {groups}) GROUP BY k * 0"
    )
    post(sql, "parts", {"op": "c", "after": {"k": 1, "v": 1}}, {"op": "c", "after": {"k": 2, "v": 2, "unused": 0}})
    until(lambda: postgres.run("TABLE totals"), ["groups|2", "last|2"])
    for step in range(8):
        post(sql, "parts", {"op": "u", "before": {"k": 2, "v": 2, "unused": step}, "after": {"k": 2, "v": 2, "unused": step + 1}})
        time.sleep(0.35)
    post(sql, "parts", {"op": "c", "after": {"k": 1, "v": 5}}, {"op": "c", "after": {"k": 3, "v": 9}})
    until(lambda: postgres.run("TABLE totals"), ["groups|3", "last|3"])


@pytest.mark.parametrize(("first_options", "code"), [("", "a"), ("trim-char=false", "a  ")])
def test_a_restored_job_reads_char_values_as_it_did_before(sql: Sql, postgres: Postgres, first_options: str, code: str) -> None:
    name = f"codes{len(code)}"
    postgres.run(f"""
        CREATE TABLE {name} (id int PRIMARY KEY, code char(3)); ALTER TABLE {name} REPLICA IDENTITY FULL;
        CREATE TABLE {name}_counts (code text PRIMARY KEY, n int); INSERT INTO {name} VALUES (1, 'a'), (2, 'a');
    """)

    def count(options: str) -> str:
        return (
            table("t", "id INT, code CHAR(3)", postgres.cdc(name) + options)
            + table("o", "code STRING PRIMARY KEY NOT ENFORCED, n BIGINT", postgres.jdbc(f"{name}_counts"))
            + "INSERT INTO o SELECT code, COUNT(*) FROM t GROUP BY code"
        )

    sql.start(count(first_options))
    until(lambda: postgres.run(f"TABLE {name}_counts"), [f"{code}|2"])
    sql.start(stop(sql) + count(""))
    postgres.run(f"DELETE FROM {name} WHERE id = 1")
    until(lambda: postgres.run(f"TABLE {name}_counts"), [f"{code}|1"])
