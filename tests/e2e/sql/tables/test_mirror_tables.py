"""Operating a mirror: its name, the states of its tables, and their recovery."""

import json
import os
import signal
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest
from clients import BINARY, Postgres, Sql, standalone
from services import PASSWORD, run, until
from test_mirror import database, psql


@dataclass
class Mirror:
    sql: Sql
    source: str
    target: str

    def run(self, *flags: str) -> str:
        return run(BINARY, "mirror", "-m", self.sql.address, "--from", self.source, "--to", self.target, *flags)

    def states(self) -> dict[str, str]:
        tables = json.loads(self.run("--status", "--json"))["tables"]
        return {table["name"].removeprefix("public."): table["state"] for table in tables}


def test_problem_tables_pause_alone_until_they_are_resynced(sql: Sql, postgres: Postgres) -> None:
    shop = database(postgres, "pausing")
    copy = database(postgres, "pausing_copy")
    names = ["checked", "dropped", "healthy", "viewed"]
    psql(shop, "".join(f"CREATE TABLE {name} (id int PRIMARY KEY, v varchar(5), secret text);" for name in names))
    mirror = Mirror(sql, shop, copy)
    selection = "--exclude-column=*.secret"
    mirror.run(selection, "-d")
    until(mirror.states, dict.fromkeys(names, "streaming"))

    psql(copy, "ALTER TABLE checked ADD CHECK (id < 2); DROP TABLE dropped; CREATE VIEW report AS TABLE viewed")
    psql(shop, "ALTER TABLE viewed ALTER v TYPE varchar(9)")
    psql(shop, "".join(f"INSERT INTO {name} VALUES (1, '1', 'x'), (2, '2', 'y');" for name in names))
    expected = dict.fromkeys(names, "paused") | {"healthy": "streaming"}
    until(mirror.states, expected)
    until(lambda: psql(copy, "TABLE healthy; TABLE checked"), ["1|1", "2|2"])
    until(lambda: "mirror.table-paused" in [alert["kind"] for alert in json.loads(sql.rest("alerts"))["alerts"]])

    with pytest.raises(RuntimeError, match="differ from those of the running mirror"):
        mirror.run("--resync=dropped")
    with pytest.raises(RuntimeError, match='no table "droped"'):
        mirror.run(selection, "--resync=droped")
    psql(copy, "ALTER TABLE checked DROP CONSTRAINT checked_id_check; DROP VIEW report")
    mirror.run(selection, "--resync=dropped")
    until(mirror.states, expected | {"dropped": "streaming"})
    mirror.run(selection, "--resync=*ed")
    until(mirror.states, dict.fromkeys(names, "streaming"))
    assert mirror.run(selection, "--verify").count("2 rows, equal") == len(names)

    assert json.loads(mirror.run("--stop", "--json"))["committed"]
    psql(copy, "ALTER TABLE healthy ALTER id TYPE text, DROP v")
    with pytest.raises(RuntimeError, match='(?s)"id" has the type text in the copy.*"v" is missing'):
        mirror.run(selection, "--verify", "--wait=0s")
    mirror.run("--remove")


def test_a_mirror_is_found_by_any_spelling_and_owns_its_tables(sql: Sql, postgres: Postgres) -> None:
    shop = database(postgres, "owning")
    copy = database(postgres, "owning_copy")
    psql(shop, "CREATE TABLE t (id int); INSERT INTO t VALUES (1)")
    mirror = Mirror(sql, shop, copy)
    psql(shop, mirror.run("--print-sql"))
    mirror.run("--name=first", "-d")

    respelled = Mirror(sql, shop.replace("postgres:", "postgresql:"), f"{copy}?sslmode=disable")
    until(respelled.states, {"t": "streaming"})

    # A checkpoint that completes before the sink fails would need the slot.
    no_checkpoint = "-Dexecution.checkpointing.interval=1000h"
    with pytest.raises(RuntimeError, match='(?s)belongs to the mirror "first".*retains no WAL'):
        mirror.run("--name=second", "--overwrite", no_checkpoint, "-d")
    assert psql(shop, "SELECT slot_name FROM pg_replication_slots WHERE database = 'owning'") == ["millrace_mirror_first"]

    mirror.run("--name=first", "--remove")
    mirror.run("--name=second", "--overwrite", "-d")
    respelled.run("--remove")
    assert psql(copy, "TABLE t; TABLE millrace_sink_tables") == ["1"]
    assert psql(shop, "SELECT slot_name FROM pg_replication_slots WHERE database = 'owning'") == []


def test_watching_leaves_a_job_alone_that_fails_after_its_restore(tmp_path: Path, postgres: Postgres) -> None:
    shop = database(postgres, "watched")
    copy = database(postgres, "watched_copy")
    psql(shop, "CREATE TABLE t (id int PRIMARY KEY)")
    with standalone(tmp_path, [], {}) as address:
        Mirror(Sql(address, tmp_path), shop, copy).run("-d")
    postgres.run("ALTER DATABASE watched_copy ALLOW_CONNECTIONS false")

    with standalone(tmp_path, [], {}) as address:
        command = [str(BINARY), "mirror", "-m", address, "--from", shop, "--to", copy]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as watcher:
            assert any("is restarting" in line for line in watcher.stderr or [])
            watcher.send_signal(signal.SIGINT)
        assert len(Sql(address, tmp_path).jobs()) == 1
        run(*command, "--remove")


def test_a_forgotten_or_wrong_flag_leaves_a_mirror_unchanged(sql: Sql, postgres: Postgres) -> None:
    shop = database(postgres, "flags")
    copy = database(postgres, "flags_copy")
    psql(shop, "CREATE TABLE t (id int PRIMARY KEY, secret text); INSERT INTO t VALUES (1, 'x')")
    mirror = Mirror(sql, shop, copy)
    other_databases = Mirror(sql, copy, shop)
    selection = "--exclude-column=t.secret"
    mirror.run("--name=flags", selection, "--sink=timeout=50s", "-d")
    jobs = sql.jobs()

    with pytest.raises(RuntimeError, match="started with --sink timeout"):
        mirror.run(selection, "--resync=t")
    with pytest.raises(RuntimeError, match="the mirror is unchanged"):
        mirror.run(selection, "--sink=timeout=50s", "--source=publication=typo", "--resync=t")
    with pytest.raises(RuntimeError, match="connects other databases"):
        other_databases.run("--name=flags", "--remove")
    with pytest.raises(RuntimeError, match="no mirror named typo"):
        mirror.run("--name=typo", "--remove")
    with pytest.raises(RuntimeError, match="--from and --to are swapped"):
        other_databases.run("--table=public.t", "--overwrite", "-d")
    for action in ["-d", "--remove"]:
        with pytest.raises(RuntimeError, match="slot belongs to the mirror flags"):
            mirror.run("--name=other", "--source=slot=millrace_mirror_flags", action)
    assert sql.jobs() == jobs
    with pytest.raises(RuntimeError, match="(?s)typo.*(unchanged|was not changed)|unchanged.*typo"):
        mirror.run(selection, "--sink=timeout=50s", "--resync=typo*")
    until(mirror.states, {"t": "streaming"})

    mirror.run("--stop")
    with pytest.raises(RuntimeError, match="nothing was removed"):
        other_databases.run("--name=flags", "--remove")
    with pytest.raises(RuntimeError, match=r"retains \d.* of WAL"):
        mirror.run("--status")
    for flags in [["-d"], ["-d", "--overwrite"]]:
        with pytest.raises(RuntimeError, match='last ran with --exclude-column "t.secret"'):
            mirror.run(*flags)

    psql(shop, "ALTER TABLE t RENAME secret TO hidden; ALTER TABLE t ADD secret text")
    with pytest.raises(RuntimeError, match="--overwrite would copy a column"):
        mirror.run(selection, "--overwrite", "-d")
    mirror.run(selection, "--exclude-column=t.hidden", "--include-column=t.secret", "--overwrite", "-d")
    until(mirror.states, {"t": "streaming"})
    assert psql(copy, "TABLE t") == ["1"]

    mirror.run("--stop")
    mirror.run(selection, "--include-column=t.hidden", "-d")
    until(lambda: psql(copy, "TABLE t"), ["1|x"])
    mirror.run("--remove")


def test_foreign_keys_of_the_copy_neither_lose_rows_nor_fail_the_job(sql: Sql, postgres: Postgres) -> None:
    shop = database(postgres, "referring")
    copy = database(postgres, "referring_copy")
    names = ["parent", "cascading", "deferring", "plain"]
    for name in names:
        psql(shop, f"CREATE TABLE {name} (id int PRIMARY KEY, v text); INSERT INTO {name} VALUES (1, 'a')")
    mirror = Mirror(sql, shop, copy)
    mirror.run("-d")
    streaming = dict.fromkeys(names, "streaming")
    until(mirror.states, streaming)

    # A table of the user's own keeps the mirror from bypassing the foreign keys.
    psql(copy, "CREATE TABLE own (id int REFERENCES parent)")
    for name, kind in [("cascading", "ON DELETE CASCADE"), ("deferring", "DEFERRABLE"), ("plain", "")]:
        psql(copy, f"ALTER TABLE {name} ADD FOREIGN KEY (id) REFERENCES parent {kind}")
    psql(copy, "INSERT INTO parent VALUES (7)")
    psql(shop, "ALTER TABLE parent DROP v, ADD n serial; ALTER TABLE plain ALTER v TYPE bpchar")
    until(lambda: psql(copy, "TABLE parent; SELECT pg_typeof(v) FROM plain"), ["1||1", "character"])
    assert psql(copy, "TABLE cascading") == ["1|a"]

    psql(copy, "INSERT INTO parent VALUES (7); INSERT INTO cascading VALUES (7)")
    psql(shop, "ALTER TABLE parent ADD m serial")
    until(mirror.states, streaming | {"parent": "paused"})
    psql(shop, "BEGIN; INSERT INTO parent VALUES (2); INSERT INTO deferring VALUES (2); UPDATE plain SET v = 'b'; COMMIT")
    until(mirror.states, streaming | {"parent": "paused", "deferring": "paused"})
    assert psql(copy, "TABLE cascading; TABLE plain") == ["1|a", "1|b", "7|"]
    mirror.run("--remove")


def test_a_target_user_needs_no_create_privilege_if_the_staging_tables_exist(sql: Sql, postgres: Postgres) -> None:
    shop = database(postgres, "modest")
    copy = database(postgres, "modest_copy")
    psql(shop, "CREATE SCHEMA app; CREATE TABLE app.t (id int PRIMARY KEY); INSERT INTO app.t VALUES (1)")
    psql(copy, f"CREATE USER modest PASSWORD '{PASSWORD}'")
    mirror = Mirror(sql, shop, copy.replace("test@", "modest@"))
    login = "--sink=password=${secret:shop}"
    with pytest.raises(RuntimeError, match="(?s)CREATE ON SCHEMA public TO modest;.*CREATE ON DATABASE"):
        mirror.run(login, "-d")
    psql(copy, "GRANT CREATE ON SCHEMA public TO modest")
    with pytest.raises(RuntimeError, match="GRANT CREATE ON DATABASE modest_copy TO modest;"):
        mirror.run(login, "-d")
    # That attempt may have completed a checkpoint, from which the next one would resume without its staging table.
    mirror.run("--remove")

    psql(copy, "REVOKE CREATE ON SCHEMA public FROM modest; DROP TABLE millrace_sink_tables")
    psql(copy, "CREATE SCHEMA app AUTHORIZATION modest")
    mirror.run(login, "-d")
    until(lambda: psql(copy, "TABLE app.t"), ["1"])
    until(lambda: "app.t: streaming: snapshots are not atomic" in mirror.run("--status"))
    psql(shop, "ALTER TABLE app.t ADD v int DEFAULT 7")
    until(lambda: psql(copy, "TABLE app.t"), ["1|7"])
    psql(shop, "ALTER TABLE app.t ALTER id TYPE bigint USING id + 1")
    until(lambda: psql(copy, "TABLE app.t"), ["2|7"])
    mirror.run("--remove")


def test_a_copy_with_the_foreign_keys_of_its_source_follows_key_changes(sql: Sql, postgres: Postgres) -> None:
    shop = database(postgres, "dumped")
    copy = database(postgres, "dumped_copy")
    for url in [shop, copy]:
        psql(url, "CREATE TABLE parent (id int PRIMARY KEY, mail text UNIQUE)")
        psql(url, "CREATE TABLE child (id int PRIMARY KEY, mail text REFERENCES parent (mail) ON DELETE CASCADE)")
    psql(shop, "INSERT INTO parent VALUES (1, 'a'), (2, 'b'); INSERT INTO child TABLE parent")
    mirror = Mirror(sql, shop, copy)
    mirror.run("-d")
    until(mirror.states, {"parent": "streaming", "child": "streaming"})

    psql(shop, "DELETE FROM parent WHERE id = 2; UPDATE parent SET id = 9")
    until(lambda: psql(copy, "TABLE parent; TABLE child"), ["1|a", "9|a"])
    mirror.run("--remove")


def test_cascades_and_triggers_of_the_copy_pause_only_tables_that_would_differ(sql: Sql, postgres: Postgres) -> None:
    shop = database(postgres, "acting")
    copy = database(postgres, "acting_copy")
    schema = """
        CREATE TABLE parent (id int PRIMARY KEY, mail text UNIQUE, up int REFERENCES parent ON DELETE SET NULL);
        CREATE TABLE child (id int PRIMARY KEY, up int REFERENCES parent ON DELETE CASCADE ON UPDATE CASCADE);
        CREATE TABLE leaf (up int REFERENCES child ON DELETE CASCADE, at timestamptz DEFAULT now(), PRIMARY KEY (at, up));
        CREATE TABLE audited (id int PRIMARY KEY);
        CREATE TABLE audit (id int); ALTER TABLE audit REPLICA IDENTITY FULL;
        CREATE FUNCTION log() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.audit VALUES (1); RETURN NEW; END';
        CREATE TRIGGER log AFTER INSERT ON audited FOR EACH ROW EXECUTE FUNCTION log()"""
    psql(shop, schema)
    psql(copy, f"CREATE USER acting PASSWORD '{PASSWORD}'; GRANT CREATE ON SCHEMA public TO acting; SET ROLE acting; {schema}")
    mirror = Mirror(sql, shop, copy)
    command = [str(BINARY), "mirror", "-m", sql.address, "--from", shop, "--to", copy.replace("test@", "acting@")]
    environment = os.environ | {"MILLRACE_SECRET_SHOP": PASSWORD}
    output = subprocess.check_output(
        [*command, "--sink=password=${secret:shop}", "-d"], env=environment, stderr=subprocess.STDOUT, text=True
    )
    assert "enabled triggers on public.audited." in output
    assert "foreign keys on public.child, public.leaf, public.parent." in output
    streaming = dict.fromkeys(["parent", "child", "leaf", "audited", "audit"], "streaming")
    until(mirror.states, streaming)

    fill = """INSERT INTO parent VALUES (1, 'a', NULL), (2, 'b', 1), (3, 'c', NULL);
        INSERT INTO child SELECT id, id FROM parent; INSERT INTO leaf VALUES (1), (2)"""
    rows = "TABLE parent; TABLE child; TABLE leaf"
    replace = "BEGIN; DELETE FROM parent WHERE id = 1; INSERT INTO parent VALUES (4, 'a'); COMMIT"
    for change in [f"{fill}; {replace}; UPDATE parent SET id = 9 WHERE id = 3", f"TRUNCATE parent CASCADE; {fill}"]:
        psql(shop, change)
        until(lambda: psql(copy, rows), psql(shop, rows))

    # The source rewrites the child, but not the leaf that the copy would delete with it.
    psql(shop, "UPDATE parent SET id = 8 WHERE id = 2; INSERT INTO audited VALUES (1)")
    until(mirror.states, streaming | dict.fromkeys(["parent", "child", "audit"], "paused"))
    assert psql(copy, "TABLE leaf; TABLE audit") == psql(shop, "TABLE leaf; TABLE audit")
    mirror.run("--remove")


def test_no_advice_concerns_the_foreign_keys_of_the_source_or_the_sink(sql: Sql, postgres: Postgres) -> None:
    shop, copy = database(postgres, "advised_shop"), database(postgres, "advised_copy")
    psql(shop, "CREATE TABLE t (id int PRIMARY KEY, up int REFERENCES t)")
    mirror = Mirror(sql, shop, copy)

    def run(source: str, target: str, flag: str) -> int:
        command = [str(BINARY), "mirror", "-m", sql.address, "--from", source, "--to", target, flag]
        ended = subprocess.run(command, capture_output=True, text=True, check=False)
        assert "foreign keys on" not in ended.stdout + ended.stderr
        return ended.returncode

    assert run(shop, copy, "-d") == 0
    until(mirror.states, {"t": "streaming"})
    assert run(copy, shop, "-d") != 0
    assert [run(shop, copy, flag) for flag in ["--stop", "-d", "--remove"]] == [0, 0, 0]


def test_a_generated_column_is_copied_or_reported(sql: Sql, postgres: Postgres) -> None:
    shop = database(postgres, "generated_columns")
    copy = database(postgres, "generated_columns_copy")
    generated = "int GENERATED ALWAYS AS (id * 2) STORED"
    psql(shop, f"CREATE TABLE t (id int PRIMARY KEY, doubled {generated}, unwanted {generated}); INSERT INTO t VALUES (1)")
    mirror = Mirror(sql, shop, copy)
    selection = "--exclude-column=t.unwanted"
    mirror.run(selection, "-d")
    until(mirror.states, {"t": "streaming"})

    is_copied = psql(copy, "TABLE t") == ["1|2"]
    verify = [str(BINARY), "mirror", "--from", shop, "--to", copy, selection, "--verify"]
    for report in mirror.run("--status"), subprocess.run(verify, capture_output=True, text=True, check=True).stderr:
        assert ("not copied: doubled" in report) != is_copied
        assert "unwanted" not in report
    mirror.run("--remove")


def test_the_status_shows_a_failure_after_the_job_has_restarted(sql: Sql, postgres: Postgres) -> None:
    shop = database(postgres, "restarted")
    psql(shop, "CREATE TABLE t (id int PRIMARY KEY)")
    mirror = Mirror(sql, shop, database(postgres, "restarted_copy"))
    mirror.run("-d")
    assert json.loads(mirror.run("--status", "--json"))["recentFailure"] is None

    disconnect = "SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE database = current_database()"
    until(lambda: psql(shop, disconnect), ["t"])
    until(lambda: "the target may be further behind" in mirror.run("--status"))
    assert json.loads(mirror.run("--status", "--json"))["recentFailure"]
    mirror.run("--remove")
