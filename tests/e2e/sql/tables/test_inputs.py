"""Each materialized table owns its input position, and keeps its state through changes that alter no row."""

import re
from pathlib import Path

import pytest
from clients import BINARY, Postgres, Sql, standalone, table
from services import PASSWORD, run, until
from stored import ADMIN, FRESH, HOSTED, RefusalError, Tenant

CONSENT = "SET 'table.rebuild.allow-history-loss' = 'true';"
KEYED = "id INT PRIMARY KEY NOT ENFORCED, n INT"


def model(name: str, query: str) -> str:
    return f"CREATE OR ALTER MATERIALIZED TABLE {name} {FRESH} AS {query};"


def warnings(user: Tenant, script: str) -> str:
    return " ".join(user.run(script).get("warnings", []))


def reaches(user: Tenant, name: str, value: int) -> None:
    until(lambda: user.table(name)["job"]["checkpoint"] is not None or user.table(name))
    until(lambda: user.rows(name) == [{"n": value}] or (user.rows(name), user.table(name)))


def expire(user: Tenant, stream: str) -> None:
    user.call(f"streams/{stream}", {"retention-ms": 1_000}, "PATCH")
    until(lambda: user.open(f"streams/{stream}").read(), b"")
    user.call(f"streams/{stream}", {"retention-ms": 86_400_000}, "PATCH")


def create_in_database(postgres: Postgres, name: str) -> None:
    postgres.run(f"CREATE TABLE {name} (id int PRIMARY KEY, n int); ALTER TABLE {name} REPLICA IDENTITY FULL")


def slots_and_publications(postgres: Postgres, prefix: str) -> list[str]:
    names = postgres.run("SELECT slot_name FROM pg_replication_slots UNION ALL SELECT pubname FROM pg_publication")
    return [name for name in names if name.startswith(prefix)]


def test_tables_on_one_named_slot_are_independent_and_leave_nothing_behind(sql: Sql, postgres: Postgres) -> None:
    user = Tenant(sql.address)
    create_in_database(postgres, "owned")
    postgres.run("INSERT INTO owned VALUES (1, 2), (2, 3)")
    user.run(table("owned", KEYED, postgres.cdc("owned") + "slot.name=owned"))
    for name, function, value in [("owned_a", "COUNT", 2), ("owned_b", "SUM", 5)]:
        assert warnings(user, model(name, f"SELECT {function}(n) AS n FROM owned")) == ""
        reaches(user, name, value)

    user.run(model("owned_a", "SELECT MAX(n) AS n FROM owned"))
    postgres.run("INSERT INTO owned VALUES (3, 9)")
    reaches(user, "owned_a", 9)
    reaches(user, "owned_b", 14)
    until(lambda: len(slots_and_publications(postgres, "owned")), 4)

    user.call("tables/owned_a", method="DELETE")
    user.run("DROP MATERIALIZED TABLE owned_b; DROP TABLE owned")
    until(lambda: slots_and_publications(postgres, "owned"), [])


def test_two_tables_cannot_use_one_declared_slot(sql: Sql, postgres: Postgres) -> None:
    user = Tenant(sql.address)
    create_in_database(postgres, "single")
    create = "CREATE MATERIALIZED TABLE {} WITH ('input-names' = 'declared') AS SELECT n FROM single;"
    user.run(table("single", KEYED, postgres.cdc("single") + "slot.name=single"))
    with pytest.raises(RefusalError, match="already uses the replication slot"):
        user.run(create.format("single_a") + create.format("single_b"))


def test_on_expired_input_only_a_change_that_alters_rows_needs_consent(sql: Sql) -> None:
    user = Tenant(sql.address)
    user.post("aging", [{"n": 5}])
    total = model("aged", "SELECT SUM(n) AS n FROM aging")
    user.run(table("aging", "n INT", "connector=stream stream=aging format=json") + total)
    reaches(user, "aged", 5)
    expire(user, "aging")

    user.run("ALTER TABLE aging ADD note STRING; ALTER TABLE aging SET ('json.ignore-parse-errors' = 'true');" + total.lower())
    user.post("aging", [{"n": "bad"}, {"n": 1}])
    reaches(user, "aged", 6)

    with pytest.raises(RefusalError, match=r"expired.*allow-history-loss"):
        user.run(total.replace("SUM(n)", "SUM(n) * 2"))
    assert "expired" in warnings(user, CONSENT + total.replace("SUM(n)", "SUM(n) * 2"))
    reaches(user, "aged", 2)
    assert "expired" in user.table("aged")["missing-input"]
    # Nothing has expired since.
    user.run(total)

    recent = model("aged", "SELECT COUNT(*) AS n, MAX(NOW()) AS seen FROM aging")
    assert "expired" in warnings(user, "DROP MATERIALIZED TABLE aged;" + recent)
    user.rows("aged")
    with pytest.raises(RefusalError, match="clock"):
        user.run(recent.replace("MAX", "MIN"))
    user.run("DROP MATERIALIZED TABLE aged")


def test_a_table_keeps_its_history_after_unread_input_has_expired(sql: Sql) -> None:
    user = Tenant(sql.address)
    user.post("gappy", [{"n": 1_000}])
    total = model("gapped", "SELECT SUM(n) AS n FROM gappy")
    user.run(table("gappy", "n INT", "connector=stream stream=gappy format=json") + total)
    reaches(user, "gapped", 1_000)

    user.run("ALTER MATERIALIZED TABLE gapped SUSPEND")
    until(lambda: user.table("gapped")["job"]["status"], "FINISHED")
    user.post("gappy", [{"n": 20}])
    expire(user, "gappy")
    user.post("gappy", [{"n": 1}])
    user.run("ALTER MATERIALIZED TABLE gapped RESUME")
    advice = "'scan.lost-messages' = 'skip'"
    until(lambda: advice in str(user.table("gapped")["job"]["error"]))

    for lossy in ["'scan.startup.offset' = '2'", "'stream' = 'another'"]:
        with pytest.raises(RefusalError, match=r"expired.*allow-history-loss"):
            user.run(f"ALTER TABLE gappy SET ({lossy});" + total)

    user.run(f"ALTER TABLE gappy SET ({advice});" + total)
    reaches(user, "gapped", 1_001)
    assert "was gone" in warnings(user, "TABLE gapped")
    user.run("DROP MATERIALIZED TABLE gapped")


def test_a_table_that_a_job_fills_can_gain_a_column(sql: Sql) -> None:
    user = Tenant(sql.address)
    options = {"execution.checkpointing.interval": "100ms"}
    for count, added in [(1, ""), (2, "note STRING,")]:
        user.post("widening", [{"id": count, "n": 0, "note": "x"}])
        source = table("a", f"{added} id INT, n INT", "connector=stream stream=widening format=json")
        script = source + table("b", added + KEYED, "connector=table name=widened") + "INSERT INTO b TABLE a"
        job = user.call("sql/run", {"statement": script, "options": options})["jobid"]
        until(lambda: len(user.rows("widened")), count)
        stopped = run(BINARY, "stop", "-m", sql.address, job)
        options["execution.state-recovery.path"] = re.findall(r"/\S*savepoint-[\w-]+", stopped)[0]

    assert user.rows("widened?key=1") == [{"note": None, "id": 1, "n": 0}]
    assert user.query("SELECT id, note FROM widened ORDER BY id") == [[1, None], [2, "x"]]


def test_deletes_find_the_older_rows_of_a_table_without_a_key_that_has_gained_columns(sql: Sql) -> None:
    user = Tenant(sql.address)
    options = {"execution.checkpointing.interval": "100ms"}
    # SQL asks for consent to any change in the result of an updating query.
    options["execution.state-recovery.ignore-unclaimed-state"] = "true"

    # Each job has its columns, the ids that it inserts or (if negative) deletes, and the rows that it leaves.
    jobs: list[tuple[str, list[int], list[list[int | None]]]] = [
        ("id", [1, 1, 2, 3], [[1], [1], [2], [3]]),
        ("a id", [-1, 2, -2, -4, 4, 5], [[None, 1], [None, 2], [None, 3], [7, 4], [7, 5]]),
        ("a id b", [-2, -4, 6], [[None, 1, None], [None, 3, None], [7, 5, None], [7, 6, 8]]),
        ("a id b", [-3, -5, -6], [[None, 1, None]]),
    ]
    for number, (names, ids, rows) in enumerate(jobs):
        for key in ids:
            row = {"id": abs(key), "a": 7, "b": 8}
            user.post("bag", [{"op": "c", "after": row} if key > 0 else {"op": "d", "before": row}])

        columns = ", ".join(f"{name} INT" for name in names.split())
        source = table("changes", columns, "connector=stream stream=bag format=debezium-json")
        script = source + table("bag", columns, "connector=table") + "INSERT INTO bag TABLE changes"
        job = user.call("sql/run", {"statement": script, "options": options, "parallelism": 1 + number % 2})["jobid"]
        until(lambda: [list(row.values()) for row in sorted(user.rows("bag"), key=lambda row: row["id"])], rows)

        stopped = run(BINARY, "stop", "-m", sql.address, job)
        options["execution.state-recovery.path"] = re.findall(r"/\S*savepoint-[\w-]+", stopped)[0]


def test_a_table_on_changed_files_says_how_to_refresh_it(sql: Sql) -> None:
    user = Tenant(sql.address)
    path = sql.folder / "once.csv"
    path.write_text("1\n")
    statement = model("copied COMMENT 'kept'", "SELECT n FROM once")
    user.run(table("once", "n INT", f"connector=filesystem path={path} format=csv") + statement)
    reaches(user, "copied", 1)
    alter = "ALTER MATERIALIZED TABLE copied"
    assert warnings(user, f"{alter} SET FRESHNESS = INTERVAL '3' SECOND") == ""
    assert "COMMENT 'kept' FRESHNESS = INTERVAL '3' SECOND AS" in str(user.run("SHOW CREATE MATERIALIZED TABLE copied"))

    path.write_text("22\n")
    for repeated in [statement, statement.lower(), f"{alter} RESUME"]:
        assert "REFRESH" in warnings(user, repeated)
    user.run(f"{alter} REFRESH")
    reaches(user, "copied", 22)
    assert warnings(user, statement) == ""
    user.run("DROP MATERIALIZED TABLE copied")


def test_a_new_table_starts_again_when_its_bad_file_is_fixed(sql: Sql) -> None:
    user = Tenant(sql.address)
    path = sql.folder / "headed.csv"
    path.write_text("other\n1\n")
    source = table("headed", "n INT", f"connector=filesystem path={path} format=csv csv.header=true")
    user.run(source + model("retried", "SELECT n FROM headed"))
    until(lambda: "RESUME" in str(user.table("retried")["job"]["error"]))

    path.write_text("n\n2\n")
    reaches(user, "retried", 2)

    path.write_text("other\n3\n")
    user.run("ALTER MATERIALIZED TABLE retried REFRESH")
    until(lambda: "its rebuild has failed" in warnings(user, "TABLE retried"))
    user.run("DROP MATERIALIZED TABLE retried")


def test_a_setting_that_would_change_existing_rows_says_to_refresh(sql: Sql) -> None:
    user = Tenant(sql.address)
    path = sql.folder / "unsorted.csv"
    path.write_text("".join(f"2025-{row % 12 + 1:02}-01 12:00:00\n" for row in range(40_000)))
    source = table("unsorted", "ts TIMESTAMP(3), WATERMARK FOR ts AS ts", f"connector=filesystem path={path} format=csv")
    total = model("dated", "SELECT SUM(n) AS n FROM (SELECT COUNT(*) AS n FROM unsorted GROUP BY TUMBLE(ts, INTERVAL '1' DAY))")
    user.run(source + total)
    until(lambda: user.table("dated")["status"], "finished")

    alter = "ALTER MATERIALIZED TABLE dated"
    assert warnings(user, "SET 'execution.runtime-mode' = 'streaming';" + total) == ""
    assert "REFRESH" in warnings(user, f"{alter} RESUME WITH ('pipeline.max-future-timestamp' = '1 h')")
    assert "REFRESH" in warnings(user, "SET 'table.exec.source.idle-timeout' = '1 h';" + total)
    assert "REFRESH" in warnings(user, "SET 'execution.runtime-mode' = 'batch';" + total)
    user.run(f"{alter} REFRESH")
    reaches(user, "dated", 40_000)
    user.run("DROP MATERIALIZED TABLE dated")


def test_an_option_makes_a_keyed_stream_replace_its_rows(sql: Sql) -> None:
    user = Tenant(sql.address)
    user.post("renamed", [{"id": 1, "n": 1}, {"id": 2, "n": 10}, {"id": 1, "n": 100}])
    total = model("latest", "SELECT SUM(n) AS n FROM renamed")
    advice = "'changelog-mode' = 'upsert'"
    assert advice in warnings(user, table("renamed", KEYED, "connector=stream stream=renamed") + total)
    reaches(user, "latest", 111)

    assert warnings(user, f"ALTER TABLE renamed SET ({advice});" + total) == ""
    reaches(user, "latest", 110)
    user.run("DROP MATERIALIZED TABLE latest")


def test_numbers_that_become_text_or_lose_their_fraction_give_warnings(sql: Sql, postgres: Postgres) -> None:
    user = Tenant(sql.address)
    postgres.run("CREATE TABLE unscaled (amount numeric); INSERT INTO unscaled VALUES (10.50), (9.99)")
    # An earlier release stored the same table in this form.
    user.run(table("unscaled", "amount STRING", postgres.jdbc("unscaled")))
    user.run(table("unscaled", "", postgres.jdbc("unscaled")).replace("() ", ""))
    assert "`amount`" in warnings(user, model("above", "SELECT COUNT(*) AS n FROM unscaled WHERE amount > 10"))

    user.post("cents", [{"amount": 10.5}, {"amount": 2.0}, {"amount": "0.25"}])
    source = table("cents", "amount NUMERIC", "connector=stream stream=cents")
    user.run(source + model("whole", "SELECT CAST(SUM(amount) AS INT) AS n FROM cents"))
    reaches(user, "whole", 13)
    assert "2 values were rounded to fit the column `amount`" in warnings(user, "TABLE whole")
    user.run("DROP MATERIALIZED TABLE above; DROP MATERIALIZED TABLE whole")


def test_a_table_that_once_skipped_records_is_rebuilt_when_they_become_valid(sql: Sql) -> None:
    user = Tenant(sql.address)
    user.post("sparse", [{"n": 1}, {"n": 2, "m": 0}])
    total = model("lenient", "SELECT SUM(n + COALESCE(m, 0)) AS n FROM sparse")
    source = table("sparse", "n INT, m INT", "connector=stream stream=sparse format=json json.fail-on-missing-field=true")
    user.run("SET 'execution.failed-records' = 'skip';" + source + total)
    reaches(user, "lenient", 2)

    user.run("ALTER MATERIALIZED TABLE lenient RESUME WITH ('execution.failed-records' = 'fail')")
    user.run("ALTER TABLE sparse RESET ('json.fail-on-missing-field');" + total)
    reaches(user, "lenient", 3)
    user.run("DROP MATERIALIZED TABLE lenient")


def test_a_removed_tenant_leaves_no_slot_behind_or_names_it(tmp_path: Path, postgres: Postgres) -> None:
    create_in_database(postgres, "leaving")
    postgres.run("INSERT INTO leaving VALUES (1, 2)")
    with standalone(tmp_path, HOSTED, {}) as address:
        admin = Tenant(address, ADMIN)

        def tenant_with_table(name: str) -> Tenant:
            user = admin.add_tenant(name)
            admin.call(f"tenants/{name}/grants", {"other": [f"private:postgres://127.0.0.1:{postgres.port}"]}, "PUT")
            user.call("secrets/shop", PASSWORD.encode(), "PUT")
            user.run(table("s", KEYED, postgres.cdc("leaving") + "slot.name=leaving") + model("t", "SELECT n FROM s"))
            reaches(user, "t", 2)
            return user

        user = tenant_with_table("tidy")
        with pytest.raises(RefusalError, match="running jobs"):
            admin.call("tenants/tidy", method="DELETE")
        user.run("ALTER MATERIALIZED TABLE t SUSPEND")
        until(lambda: user.table("t")["job"]["status"], "FINISHED")
        with pytest.raises(RefusalError, match="drop its tables"):
            admin.call("tenants/tidy", method="DELETE")
        user.run("ALTER MATERIALIZED TABLE t RESUME")
        postgres.run("UPDATE leaving SET n = 3")
        reaches(user, "t", 3)
        postgres.run("UPDATE leaving SET n = 2")

        warned = warnings(user, "DROP MATERIALIZED TABLE t")
        assert all(name in warned for name in slots_and_publications(postgres, "leaving"))
        assert admin.call("tenants/tidy", method="DELETE") == {}

        tenant_with_table("busy")
        assert admin.call("tenants/busy?purge=true", method="DELETE") == {}
        assert slots_and_publications(postgres, "leaving") == []

        tenant_with_table("locked").call("secrets/shop", method="DELETE")
        [warning] = admin.call("tenants/locked?purge=true", method="DELETE")["warnings"]
        slot, publication = slots_and_publications(postgres, "leaving")
        assert slot in warning
        postgres.run(f"SELECT pg_drop_replication_slot('{slot}'); DROP PUBLICATION {publication}")
