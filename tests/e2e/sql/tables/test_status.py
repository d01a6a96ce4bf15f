"""What authors and readers are told about tables that lack room, fall behind or fail."""

import json
import os
from collections.abc import Iterator
from pathlib import Path

import pytest
from clients import standalone, table
from services import until
from stored import ADMIN, FRESH, HOSTED, RefusalError, Tenant

ORDERS = table("orders", "n INT", "connector=stream stream=orders format=json")


def create(name: str, aggregate: str = "SUM") -> str:
    return f"CREATE OR ALTER MATERIALIZED TABLE {name} {FRESH} AS SELECT {aggregate}(n) AS n FROM orders;"


def statuses(user: Tenant) -> dict[str, str]:
    return {name: status for name, status, *_ in user.query("SHOW MATERIALIZED TABLES")}


@pytest.fixture(scope="module")
def admin(tmp_path_factory: pytest.TempPathFactory, site: str) -> Iterator[Tenant]:
    with standalone(tmp_path_factory.mktemp("status"), [*HOSTED, f"--http-origin={site}"], {}) as address:
        yield Tenant(address, ADMIN)


@pytest.fixture(scope="module")
def acme(admin: Tenant) -> Tenant:
    tenant = admin.add_tenant("acme")
    tenant.run(ORDERS)
    return tenant


@pytest.fixture
def user(acme: Tenant) -> Iterator[Tenant]:
    acme.post("orders", [{"n": 5}])
    yield acme
    for name in statuses(acme):
        acme.call(f"tables/{name}", method="DELETE")
    until(lambda: acme.call("overview")["jobs-running"], 0)
    acme.call("streams/orders", method="DELETE")


@pytest.mark.parametrize(("quota", "limit"), [("jobs", 1), ("slots", 1), ("instances", 3), ("memory", 13 * 2**19)])
def test_a_script_beyond_a_quota_changes_nothing(admin: Tenant, user: Tenant, quota: str, limit: int) -> None:
    """Each limit has room for one table, which has two instances of about 2 MB."""
    admin.call("tenants/acme/quotas", {quota: limit}, "PATCH")
    user.run(create("a"))
    until(lambda: statuses(user), {"a": "current"})

    catalog = user.call("catalog")
    scripts = [create("b"), create("a", "COUNT"), f"DROP MATERIALIZED TABLE a; {create('b')} {create('c')}"]
    if quota == "jobs":
        scripts.append("CREATE VIEW v AS TABLE orders; TABLE v")
    for script in scripts:
        with pytest.raises(RefusalError, match=f"^429 .*quota {quota}"):
            user.run(script)
        assert user.call("catalog") == catalog

    assert user.run(f"DROP MATERIALIZED TABLE a; {create('a', 'COUNT')}")["warnings"] == []
    until(lambda: user.rows("a"), [{"n": 1}])
    user.run(f"ALTER MATERIALIZED TABLE a SUSPEND; {create('b')}")
    until(lambda: statuses(user), {"a": "suspended", "b": "current"})
    with pytest.raises(RefusalError, match=f"^429 .*quota {quota}"):
        user.run("ALTER MATERIALIZED TABLE a RESUME")
    admin.call("tenants/acme/quotas", {quota: None}, "PATCH")


def test_readers_learn_of_a_bad_record_and_one_statement_skips_it(user: Tenant) -> None:
    user.run(create("old"))
    until(lambda: statuses(user), {"old": "current"})
    assert user.run("TABLE old")["warnings"] == []

    user.post("orders", [{"n": "two"}, {"n": 10}])
    user.run(create("young"))
    until(lambda: statuses(user), {"old": "failed", "young": "failed"})
    until(lambda: "RESUME WITH" in str(user.call("sql/query", {"statement": "TABLE old"})["warnings"]))
    with user.open("tables/old") as response:
        assert response.headers["millrace-table-status"] != "current"

    with pytest.raises(RefusalError, match=r"^400"):
        user.run("ALTER MATERIALIZED TABLE old RESUME WITH ('execution.failed-records' = 'skipp')")
    user.run("ALTER MATERIALIZED TABLE old RESUME WITH ('execution.failed-records' = 'skip')")
    settings = "SET 'execution.failed-records' = 'skip'; SET 'parallelism.default' = '2';"
    (warning,) = user.run(f"{settings} ALTER MATERIALIZED TABLE young RESUME")["warnings"]
    assert "keeps its own 'parallelism.default'" in warning
    until(lambda: statuses(user), {"old": "current", "young": "current"})
    assert user.rows("old") == user.rows("young") == [{"n": 15}]


def test_a_warning_lasts_until_its_advice_is_followed(user: Tenant) -> None:
    def source(kind: str) -> str:
        declared = table("lenient", f"n {kind}, note INT", "connector=stream stream=orders format=json " + lenient)
        return declared.replace("CREATE TABLE", "CREATE OR REPLACE TABLE")

    def counters() -> list[str]:
        return [warning["counter"] for warning in user.table("a")["data-warnings"] or []]

    lenient = "json.ignore-parse-errors=true"
    user.post("orders", [{"n": 1_000}])
    user.run(f"{source('TINYINT')} CREATE MATERIALIZED TABLE a {FRESH} AS SELECT COUNT(n), COUNT(note) FROM lenient")
    until(lambda: statuses(user), {"a": "current"})
    for action, status in [("SUSPEND", "suspended"), ("RESUME", "current")]:
        user.run(f"ALTER MATERIALIZED TABLE a {action}")
        until(lambda: statuses(user), {"a": status})
        until(counters, ["numColumnMisses.note", "numValuesReadAsNull"])
        assert "1 invalid value" in str(user.query("SHOW MATERIALIZED TABLES"))
        assert "`a` REFRESH" in str(user.run("TABLE a")["warnings"])
        with user.open("tables/a") as response:
            assert response.headers["millrace-data-warnings"] == "2"

    user.post("orders", [{"note": 1}])
    until(counters, ["numValuesReadAsNull"])
    user.run(f"{source('INT')} ALTER MATERIALIZED TABLE `a` REFRESH")
    until(lambda: user.query("TABLE a"), [[2, 1]])
    until(lambda: user.run("TABLE a")["warnings"], [])


def test_a_table_is_backfilling_until_it_has_read_its_input(user: Tenant) -> None:
    user.run("CREATE MATERIALIZED TABLE short AS SELECT 1 AS n")
    until(lambda: statuses(user), {"short": "finished"})
    assert user.run("TABLE short")["warnings"] == []

    for _ in range(10):
        user.post("orders", [{"n": 2000}] * 5_000)
    user.run(f"CREATE MATERIALIZED TABLE long {FRESH} AS SELECT COUNT(MD5(REPEAT('x', n))) AS n FROM orders")

    def checked_status() -> str:
        with user.open("tables/long") as response:
            status: str = response.headers["millrace-table-status"]
            assert status == "backfilling" or json.load(response) == {"n": 50_001}
        return status

    until(checked_status, "current")


def test_the_files_of_a_suspended_table_cannot_be_deleted_or_overwritten(user: Tenant) -> None:
    user.run(create("a"), options={"execution.checkpointing.savepoint-dir": "files://saved"})
    until(lambda: statuses(user), {"a": "current"})
    user.run("ALTER MATERIALIZED TABLE a SUSPEND")
    until(lambda: statuses(user), {"a": "suspended"})

    path = user.call("files/saved?recursive=true")["files"][0]["path"]
    for target, body, method in [(path, None, "DELETE"), (path, b"x", "PUT"), ("saved?recursive=true", None, "DELETE")]:
        with pytest.raises(RefusalError, match=r'^409 .*the table "a"'):
            user.call(f"files/{target}", body, method)
    user.call("files/saved/other", b"x", "PUT")
    user.call("files/saved/other", method="DELETE")
    assert user.rows("a") == [{"n": 5}]


def test_viewers_cannot_read_the_values_of_headers(admin: Tenant, user: Tenant, site: str) -> None:
    admin.call("tenants/acme/grants", {"http": [f"private:{site}"]}, "PUT")
    user.run(table("feed", "line STRING", f"connector=http-poll url={site}/ format=raw headers.X-Auth=sesame"))
    query = "SELECT * FROM feed /*+ OPTIONS('headers.X-Other' = 'sesame ${key}') */"
    job = user.run(query, variables={"key": "sesame"})["jobid"]
    user.call(f"jobs/{job}", method="PATCH")

    viewer = Tenant(user.address, user.call("tokens", {"role": "viewer"})["token"])
    seen = [viewer.call(path) for path in ["catalog", f"jobs/{job}", f"jobs/{job}/config", f"jobs/{job}/exceptions"]]
    for statement in ["SHOW CREATE TABLE feed", "EXPLAIN TABLE feed", "CREATE TABLE c LIKE feed; SHOW CREATE TABLE c"]:
        seen.append(viewer.call("sql/check", {"statement": f"USE CATALOG millrace; {statement}"}))
    assert "sesame" not in json.dumps(seen)
    assert "sesame" in json.dumps(user.run("SHOW CREATE TABLE feed"))


def test_a_table_without_a_slot_warns_and_takes_no_other_tables_place(tmp_path: Path) -> None:
    with standalone(tmp_path, [], {}, slots=1) as address:
        user = Tenant(address)
        user.post("orders", [{"n": 5}])
        assert user.run(ORDERS + create("z"))["warnings"] == []
        until(lambda: statuses(user), {"z": "current"})
        assert ["wait for slots" in warning for warning in user.run(create("a") + create("b"))["warnings"]] == [True] * 2

        job = user.table("z")["job"]["jobid"]
        user.run("ALTER MATERIALIZED TABLE z RESUME WITH ('execution.failed-records' = 'skip')")
        until(lambda: user.table("z")["job"]["jobid"] != job)
        until(lambda: statuses(user), {"a": "waiting", "b": "waiting", "z": "current"})

    with standalone(tmp_path, [], {}, slots=1) as address:
        user = Tenant(address)
        user.post("orders", [{"n": 1}])
        until(lambda: user.rows("z"), [{"n": 6}])


def test_tables_leave_the_slots_of_a_default_standalone_to_other_jobs(tmp_path: Path) -> None:
    names = [f"t{number}" for number in range(50 if "MILLRACE_ACCEPTANCE" in os.environ else 3)]
    with standalone(tmp_path, [], {}, slots=None) as address:
        user = Tenant(address)
        user.post("orders", [{"n": 5}])
        user.run(ORDERS)
        for name in names:
            assert user.run(create(name).replace(FRESH, ""))["warnings"] == []
        until(lambda: statuses(user), dict.fromkeys(names, "current"))

        overview = user.call("overview")
        assert overview["slots-available"] == overview["slots-total"] <= len(os.sched_getaffinity(0))
