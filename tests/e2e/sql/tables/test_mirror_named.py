"""Mirrors that the cluster stores by name: the subcommands, the REST routes, and the mirrors of `millrace apply`."""

import json
from pathlib import Path

import pytest
from clients import BINARY, Postgres, Sql, standalone
from services import run, until
from test_mirror import Mirror, database, psql

TABLES = """
    CREATE TABLE t (id int PRIMARY KEY, mail text, secret text); INSERT INTO t VALUES (1, 'm', 's');
    CREATE TABLE logs (id int PRIMARY KEY); INSERT INTO logs VALUES (1)"""
SLOTS = "SELECT slot_name FROM pg_replication_slots WHERE database = current_database(); TABLE pg_publication"


def names(sql: Sql) -> list[str]:
    return [mirror["name"] for mirror in json.loads(run(BINARY, "mirror", "list", "--json", "-m", sql.address))["mirrors"]]


def apply(sql: Sql, owner: str, jobs: str) -> None:
    file = sql.folder / "jobs.toml"
    file.write_text(f'owner = "{owner}"\n{jobs}')
    run(BINARY, "apply", "-m", sql.address, "-f", file)


def test_a_mirror_keeps_every_setting_that_a_command_does_not_name(sql: Sql, postgres: Postgres) -> None:
    shop, copy, other = (database(postgres, f"named_{name}") for name in ["shop", "copy", "other"])
    psql(shop, TABLES)
    mirror = Mirror(sql, "named-shop")
    mirror.run("create", "--from", shop, "--to", copy, "--exclude=logs", "--exclude-column=t.secret")
    until(lambda: psql(copy, "TABLE t"), ["1|m"])
    job = mirror.status()["jobId"]

    for flags, message in [
        (["create", "--from", shop, "--to", copy], "already exists"),
        (["alter", "--to", other], "add --overwrite"),
        (["alter", "--overwrite"], "--forget-renames"),
        (["alter", "--include-column=t.secrte"], "cannot be removed"),
        (["alter", "--exclude-column=t.typo"], "t.typo"),
        (["alter", "--exclude-column=t.id"], "in its key"),
        (["alter", "--overwrite", "--forget-renames", "--exclude-column=t.typo"], "t.typo"),
        (["alter", "--overwrite", "--forget-renames", "--add-table=typo"], "typo"),
        (["alter", "--add-table=typo"], "typo"),
        (["resync", "typo"], "typo"),
    ]:
        with pytest.raises(RuntimeError, match=message):
            mirror.run(*flags)
    assert mirror.status()["jobId"] == job

    mirror.run("pause")
    mirror.run("alter", "--exclude-column=t.mail")
    assert "is stopped" in mirror.run("describe")
    with pytest.raises(RuntimeError, match="cannot continue from the new --from"):
        mirror.run("alter", "--from", other)
    thief = {"from": shop, "to": other, "source": {"slot": "millrace_mirror_named_shop"}}
    assert Mirror(sql, "thief").request("POST", body=thief)[0] == 409

    psql(shop, "INSERT INTO t VALUES (2, 'n', 's')")
    mirror.run("resync", "t")
    until(lambda: psql(copy, "TABLE t"), ["1|", "2|"])
    assert "does not copy excluded tables" in mirror.warnings("resync", "logs")
    assert psql(copy, "SELECT to_regclass('logs')") == [""]

    mirror.run("alter", "--include=logs")
    assert mirror.run("verify").count("equal") == 2
    assert mirror.status()["definition"]["excludeColumns"] == ["t.secret", "t.mail"]

    mirror.run("remove")
    assert psql(shop, SLOTS) + psql(copy, "TABLE millrace_sink_tables") == []
    assert "named_shop" not in names(sql)


def test_a_mirror_works_after_a_listed_table_was_dropped(sql: Sql, postgres: Postgres) -> None:
    shop, copy = database(postgres, "listed"), database(postgres, "listed_copy")
    psql(shop, TABLES)
    mirror = Mirror(sql, "listed")
    mirror.run("create", "--from", shop, "--to", copy, "--table=t", "--table=logs")
    until(lambda: psql(copy, "TABLE logs"), ["1"])

    psql(shop, "DROP TABLE logs")
    mirror.run("pause")
    mirror.run("resume")
    mirror.run("resync", "t")
    psql(shop, "INSERT INTO t VALUES (2, 'n', 's')")
    until(lambda: psql(copy, "SELECT count(*) FROM t"), ["2"])
    assert mirror.run("verify").count("equal") == 1

    with pytest.raises(RuntimeError, match="--drop-table"):
        mirror.run("alter", "--overwrite")
    mirror.run("remove")


def test_a_failed_version_does_not_bring_back_an_excluded_column(sql: Sql, postgres: Postgres) -> None:
    shop, copy = database(postgres, "one_way"), database(postgres, "one_way_copy")
    psql(shop, TABLES)
    mirror = Mirror(sql, "one_way")
    literal = {"from": shop, "to": copy, "source": {"password": "hunter2"}}
    unused = {"from": shop, "to": copy, "sink": {"source.password": "hunter2"}}
    for definition in [literal, unused, {"from": shop.replace("test@", "test:hunter2@"), "to": copy}]:
        code, refusal = mirror.request("POST", body=definition)
        assert code == 400 and "hunter2" not in json.dumps(refusal), refusal
    assert mirror.request("GET")[0] == 404
    assert mirror.request("POST", body={"from": shop, "to": copy})[1]["status"] == "running"

    # The new job waits for more slots than the cluster has, until the stop ends it.
    failing = {"parallelism.default": "100"}
    change = {"excludeColumns": ["t.secret"], "overwrite": True, "options": failing}
    _, accepted = mirror.request("PATCH", "?wait=false", change)
    until(lambda: mirror.request("GET")[1]["jobId"], accepted["change"])
    assert "no job is running" in mirror.request("POST", "/stop")[1]["error"]
    assert sql.jobs() == []

    psql(shop, "INSERT INTO t VALUES (2, 'n', 'hidden')")
    assert mirror.request("PATCH", body={"options": dict.fromkeys(failing)})[1]["status"] == "stopped"
    assert mirror.request("POST", "/resume")[1]["status"] == "running"
    until(lambda: psql(copy, "SELECT id, secret FROM t"), ["1|", "2|"])

    postgres.run("ALTER DATABASE one_way ALLOW_CONNECTIONS false")
    code, refusal = mirror.request("DELETE")
    assert code == 422 and "--forget" in refusal["errors"][0], refusal
    postgres.run("ALTER DATABASE one_way ALLOW_CONNECTIONS true")
    assert mirror.request("DELETE")[1]["status"] == "removed"
    assert psql(shop, SLOTS) == []


def test_the_cluster_refuses_the_slot_of_a_mirror_that_it_does_not_know(sql: Sql, postgres: Postgres, tmp_path: Path) -> None:
    shop, copy, other = (database(postgres, f"namesake_{name}") for name in ["shop", "copy", "other"])
    psql(shop, TABLES)
    first = Mirror(sql, "namesake")
    first.run("create", "--from", shop, "--to", copy, "--exclude=logs")
    is_active = "SELECT active FROM pg_replication_slots WHERE slot_name = 'millrace_mirror_namesake'"

    with standalone(tmp_path, [], {}) as address:
        second = Mirror(Sql(address, tmp_path), "namesake")

        def refusal() -> str:
            code, answer = second.request("POST", body={"from": shop, "to": other})
            assert code == 409 and second.request("GET")[0] == 404, answer
            return str(answer["errors"][0])

        until(lambda: psql(shop, is_active), ["t"])
        assert "is in use" in refusal()
        first.run("pause")
        until(lambda: psql(shop, is_active), ["f"])
        assert "belongs to a stopped mirror" in refusal()

        psql(other, TABLES)
        with pytest.raises(RuntimeError, match="another database of this server"):
            second.run("create", "--from", other, "--to", database(postgres, "namesake_unused"))

    first.run("resume")
    psql(shop, "ALTER TABLE logs RENAME TO journal")
    with pytest.raises(RuntimeError, match="Do not resync such a table"):
        first.run("verify", "--wait=0s")

    # The mirror loses its slot, and another one gets the name.
    first.run("pause")
    psql(shop, "SELECT pg_drop_replication_slot('millrace_mirror_namesake')")
    assert "resync namesake '*'" in first.run("describe")
    psql(shop, "SELECT pg_create_logical_replication_slot('millrace_mirror_namesake', 'pgoutput')")
    for flags in [["resync", "*"], ["alter", "--overwrite", "--forget-renames"]]:
        with pytest.raises(RuntimeError, match="is ahead of this mirror"):
            first.run(*flags)
    warning = first.warnings("remove")
    assert "was not dropped" in warning and len(psql(shop, SLOTS)) == 2
    psql(shop, warning.split("`")[1])
    assert psql(shop, SLOTS) == []


def test_a_second_attempt_to_create_a_mirror_checks_its_slot_again(sql: Sql, postgres: Postgres, tmp_path: Path) -> None:
    shop, copy, other = (database(postgres, f"retried_{name}") for name in ["shop", "copy", "other"])
    psql(shop, TABLES)

    with standalone(tmp_path, [], {}) as address:
        # The first job waits for more task slots than the cluster has, until the stop ends it.
        retried = Mirror(Sql(address, tmp_path), "retried")
        too_large = {"from": shop, "to": other, "options": {"parallelism.default": "100"}}
        _, accepted = retried.request("POST", "?wait=false", too_large)
        until(lambda: retried.request("GET")[1]["jobId"], accepted["change"])
        retried.request("POST", "/stop")

        namesake = Mirror(sql, "retried")
        namesake.run("create", "--from", shop, "--to", copy)
        until(lambda: psql(shop, "SELECT active FROM pg_replication_slots WHERE database = current_database()"), ["t"])
        assert retried.request("GET")[0] == 200
        with pytest.raises(RuntimeError, match="is in use, probably by another mirror"):
            retried.run("create", "--from", shop, "--to", other)

    namesake.run("remove")


def test_a_mirror_of_apply_is_described_verified_and_removed_by_name(sql: Sql, postgres: Postgres, tmp_path: Path) -> None:
    shop, copy = database(postgres, "declared"), database(postgres, "declared_copy")
    psql(shop, TABLES)
    mirror = Mirror(sql, "declared")
    settings = [shop, copy, "--exclude=logs", f"--bundle={tmp_path}/mirror.mrb"]
    apply(sql, "mirrors", mirror.create(*settings))
    until(mirror.states, {"t": "streaming"})

    status = mirror.status()
    assert (status["appliedAs"], status["definition"]["exclude"]) == ("mirrors/mirror", ["logs"])
    assert "declared" in names(sql)
    assert mirror.run("verify").count("equal") == 1
    assert mirror.request("GET", "/logs")[0] == 200

    changes = [["pause"], ["resume"], ["resync", "t"], ["alter", "--include=logs"], ["create", "--from", shop, "--to", copy]]
    for flags in [*changes, ["remove"], ["remove", "--forget"]]:
        with pytest.raises(RuntimeError, match="`millrace apply` manages .* as mirrors/mirror"):
            mirror.run(*flags)
    assert sql.jobs() == [status["jobId"]]

    psql(copy, "DELETE FROM t")
    apply(sql, "mirrors", mirror.create(*settings, "--resync=t"))
    until(lambda: psql(copy, "TABLE t"), ["1|m|s"])

    apply(sql, "mirrors", "[jobs]")
    assert "Use `millrace apply` or" in mirror.run("describe")
    assert "and its replication slot" in mirror.run("remove")
    assert psql(shop, SLOTS) + psql(copy, "TABLE millrace_sink_tables") == []
    assert "declared" not in names(sql)


def test_a_mirror_that_has_moved_to_a_jobs_file_belongs_to_that_file(sql: Sql, postgres: Postgres, tmp_path: Path) -> None:
    shop, copy = database(postgres, "moved"), database(postgres, "moved_copy")
    psql(shop, TABLES)
    mirror = Mirror(sql, "moved")
    mirror.create(shop, copy)
    savepoint = json.loads(mirror.run("pause", "--json"))["savepoint"]

    entry = mirror.create(shop, copy, f"--bundle={tmp_path}/mirror.mrb")
    for jobs in [entry.replace("[jobs.mirror]", f'[jobs.mirror]\nstart-from = "{savepoint}"'), "[jobs]"]:
        apply(sql, "moved", jobs)
        with pytest.raises(RuntimeError, match="`millrace apply` manages"):
            mirror.run("resume")
        assert names(sql).count("moved") == 1

    mirror.run("remove")
    assert psql(shop, SLOTS) == []
    assert "moved" not in names(sql)


def test_a_mirror_leaves_foreign_objects_alone_and_reports_what_it_leaves(sql: Sql, postgres: Postgres) -> None:
    shop, copy = database(postgres, "leftovers"), database(postgres, "leftovers_copy")
    psql(shop, f"{TABLES}; CREATE PUBLICATION app FOR TABLE t, logs")
    psql(shop, "SELECT pg_create_logical_replication_slot('subscriber', 'pgoutput')")
    postgres.run("ALTER DATABASE leftovers_copy SET quote_all_identifiers = on")
    mirror = Mirror(sql, "leftovers")
    create = ["create", "--from", shop, "--to", copy, "--table=t"]

    with pytest.raises(RuntimeError, match="another consumer may read it"):
        mirror.run(*create, "--source=slot=app")
    psql(shop, "SELECT pg_drop_replication_slot('subscriber'); DROP PUBLICATION app")

    mirror.run(*create)
    assert "equal" in mirror.run("verify")
    mirror.run("pause")
    with pytest.raises(RuntimeError, match="is not stored"):
        mirror.run("alter", "--sink=take-over=true")
    with pytest.raises(RuntimeError, match="cannot continue from the new --from"):
        mirror.run("alter", "--from", f"{shop}?dbname=postgres")

    psql(shop, mirror.run("remove", "--forget").split("`")[1])
    assert psql(shop, SLOTS) == []

    mirror.run(*create, "--overwrite")
    psql(shop, "CREATE PUBLICATION app FOR TABLE t")
    warning = mirror.warnings("alter", "--source=publication=app", "--overwrite")
    psql(shop, warning.split("`")[1])
    assert psql(shop, "SELECT pubname FROM pg_publication") == ["app"]

    mirror.run("pause")
    psql(shop, "SELECT pg_drop_replication_slot('millrace_mirror_leftovers')")
    assert "had no replication slot" in mirror.warnings("remove")
