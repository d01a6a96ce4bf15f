"""Operating a mirror: the ownership and the states of its tables, and their recovery."""

import json

import pytest
from clients import Postgres, Sql
from services import PASSWORD, until
from test_mirror import NO_CHECKPOINT, Mirror, database, psql


def test_problem_tables_pause_alone_until_they_are_resynced(sql: Sql, postgres: Postgres) -> None:
    shop = database(postgres, "pausing")
    copy = database(postgres, "pausing_copy")
    names = ["checked", "dropped", "healthy", "viewed"]
    psql(shop, "".join(f"CREATE TABLE {name} (id int PRIMARY KEY, v varchar(5), secret text);" for name in names))
    mirror = Mirror(sql, "pausing")
    mirror.create(shop, copy, "--exclude-column=*.secret")
    until(mirror.states, dict.fromkeys(names, "streaming"))

    psql(copy, "ALTER TABLE checked ADD CHECK (id < 2); DROP TABLE dropped; CREATE VIEW report AS TABLE viewed")
    psql(shop, "ALTER TABLE viewed ALTER v TYPE varchar(9)")
    psql(shop, "".join(f"INSERT INTO {name} VALUES (1, '1', 'x'), (2, '2', 'y');" for name in names))
    expected = dict.fromkeys(names, "paused") | {"healthy": "streaming"}
    until(mirror.states, expected)
    until(lambda: psql(copy, "TABLE healthy; TABLE checked"), ["1|1", "2|2"])
    until(lambda: "mirror.table-paused" in [alert["kind"] for alert in json.loads(sql.rest("alerts"))["alerts"]])

    psql(copy, "ALTER TABLE checked DROP CONSTRAINT checked_id_check; DROP VIEW report")
    mirror.run("resync", "dropped")
    until(mirror.states, expected | {"dropped": "streaming"})
    mirror.run("resync", "*ed")
    until(mirror.states, dict.fromkeys(names, "streaming"))
    assert mirror.run("verify").count("2 rows, equal") == len(names)

    assert json.loads(mirror.run("pause", "--json"))["jobStatus"] == "FINISHED"
    psql(copy, "ALTER TABLE healthy ALTER id TYPE text, DROP v")
    with pytest.raises(RuntimeError, match='(?s)"id" has the type text in the copy.*"v" is missing'):
        mirror.run("verify", "--wait=0s")
    mirror.run("remove")


def test_a_mirror_owns_its_tables_until_it_is_removed(sql: Sql, postgres: Postgres) -> None:
    shop = database(postgres, "owning")
    copy = database(postgres, "owning_copy")
    psql(shop, "CREATE TABLE t (id int); INSERT INTO t VALUES (1)")
    first, second = Mirror(sql, "first"), Mirror(sql, "second")
    psql(shop, first.create(shop, copy, "--print-sql"))
    first.create(shop, copy)
    until(first.states, {"t": "streaming"})

    with pytest.raises(RuntimeError, match='belongs to the mirror "first"'):
        second.create(shop, copy, "--overwrite", NO_CHECKPOINT)

    first.run("remove")
    second.create(shop, copy, "--overwrite")
    second.run("remove")
    assert psql(copy, "TABLE t; TABLE millrace_sink_tables") == ["1"]
    assert psql(shop, "SELECT slot_name FROM pg_replication_slots WHERE database = 'owning'") == []


def test_a_renamed_column_stays_excluded_until_it_is_included(sql: Sql, postgres: Postgres) -> None:
    shop = database(postgres, "flags")
    copy = database(postgres, "flags_copy")
    psql(shop, "CREATE TABLE t (id int PRIMARY KEY, secret text); INSERT INTO t VALUES (1, 'x')")
    mirror = Mirror(sql, "flags")
    mirror.create(shop, copy, "--exclude-column=t.secret")
    jobs = sql.jobs()

    for flags in [["alter", "--source=publication=typo", "--resync=t"], ["resync", "typo*"]]:
        with pytest.raises(RuntimeError, match="typo"):
            mirror.run(*flags)
    assert sql.jobs() == jobs

    mirror.run("pause")
    assert "of WAL" in mirror.run("describe")
    psql(shop, "ALTER TABLE t RENAME secret TO hidden; INSERT INTO t VALUES (2, 'y')")
    mirror.run("resync", "t")
    until(lambda: psql(copy, "TABLE t"), ["1", "2"])

    psql(shop, "ALTER TABLE t ADD secret text")
    mirror.run("alter", "--exclude-column=t.hidden", "--overwrite", "--forget-renames")
    until(mirror.states, {"t": "streaming"})
    assert psql(copy, "TABLE t") == ["1", "2"]

    mirror.run("alter", "--include-column=t.hidden")
    until(lambda: psql(copy, "TABLE t"), ["1|x", "2|y"])
    mirror.run("remove")


def test_foreign_keys_of_the_copy_neither_lose_rows_nor_fail_the_job(sql: Sql, postgres: Postgres) -> None:
    shop = database(postgres, "referring")
    copy = database(postgres, "referring_copy")
    names = ["parent", "cascading", "deferring", "plain"]
    for name in names:
        psql(shop, f"CREATE TABLE {name} (id int PRIMARY KEY, v text); INSERT INTO {name} VALUES (1, 'a')")
    mirror = Mirror(sql, "referring")
    mirror.create(shop, copy)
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
    mirror.run("remove")


def test_a_target_user_needs_no_create_privilege_if_the_staging_tables_exist(sql: Sql, postgres: Postgres) -> None:
    shop = database(postgres, "modest")
    copy = database(postgres, "modest_copy")
    psql(shop, "CREATE SCHEMA app; CREATE TABLE app.t (id int PRIMARY KEY); INSERT INTO app.t VALUES (1)")
    psql(copy, f"CREATE USER modest PASSWORD '{PASSWORD}'")
    mirror = Mirror(sql, "modest")
    settings = [shop, copy.replace("test@", "modest@"), "--sink=password=${secret:shop}"]
    with pytest.raises(RuntimeError, match="(?s)CREATE ON SCHEMA public TO modest;.*CREATE ON DATABASE"):
        mirror.create(*settings)
    psql(copy, "GRANT CREATE ON SCHEMA public TO modest")
    with pytest.raises(RuntimeError, match="GRANT CREATE ON DATABASE modest_copy TO modest;"):
        mirror.create(*settings)
    # That attempt may have completed a checkpoint, from which the next one would resume without its staging table.
    mirror.run("remove")

    psql(copy, "REVOKE CREATE ON SCHEMA public FROM modest; DROP TABLE millrace_sink_tables")
    psql(copy, "CREATE SCHEMA app AUTHORIZATION modest")
    mirror.create(*settings)
    until(lambda: psql(copy, "TABLE app.t"), ["1"])
    until(lambda: "app.t: streaming: snapshots are not atomic" in mirror.run("describe"))
    psql(shop, "ALTER TABLE app.t ADD v int DEFAULT 7")
    until(lambda: psql(copy, "TABLE app.t"), ["1|7"])
    psql(shop, "ALTER TABLE app.t ALTER id TYPE bigint USING id + 1")
    until(lambda: psql(copy, "TABLE app.t"), ["2|7"])
    mirror.run("remove")


def test_a_copy_with_the_foreign_keys_of_its_source_follows_key_changes(sql: Sql, postgres: Postgres) -> None:
    shop = database(postgres, "dumped")
    copy = database(postgres, "dumped_copy")
    for url in [shop, copy]:
        psql(url, "CREATE TABLE parent (id int PRIMARY KEY, mail text UNIQUE)")
        psql(url, "CREATE TABLE child (id int PRIMARY KEY, mail text REFERENCES parent (mail) ON DELETE CASCADE)")
    psql(shop, "INSERT INTO parent VALUES (1, 'a'), (2, 'b'); INSERT INTO child TABLE parent")
    mirror = Mirror(sql, "dumped")
    mirror.create(shop, copy)
    until(mirror.states, {"parent": "streaming", "child": "streaming"})

    psql(shop, "DELETE FROM parent WHERE id = 2; UPDATE parent SET id = 9")
    until(lambda: psql(copy, "TABLE parent; TABLE child"), ["1|a", "9|a"])
    mirror.run("remove")


def test_cascades_and_triggers_of_the_copy_pause_only_tables_that_would_differ(
    sql: Sql, postgres: Postgres, monkeypatch: pytest.MonkeyPatch
) -> None:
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
    mirror = Mirror(sql, "acting")
    monkeypatch.setenv("MILLRACE_SECRET_SHOP", PASSWORD)
    target = copy.replace("test@", "acting@")
    output = mirror.warnings("create", "--from", shop, "--to", target, "--sink=password=${secret:shop}")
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
    mirror.run("remove")


def test_no_advice_concerns_the_foreign_keys_of_the_source_or_the_sink(sql: Sql, postgres: Postgres) -> None:
    shop, copy = database(postgres, "advised_shop"), database(postgres, "advised_copy")
    psql(shop, "CREATE TABLE t (id int PRIMARY KEY, up int REFERENCES t)")
    mirror = Mirror(sql, "advised")
    output = mirror.warnings("create", "--from", shop, "--to", copy)
    until(mirror.states, {"t": "streaming"})

    with pytest.raises(RuntimeError, match="swapped") as refusal:
        Mirror(sql, "advised_back").create(copy, shop)
    output += str(refusal.value) + "".join(mirror.warnings(action) for action in ["pause", "resume", "remove"])
    assert "foreign keys on" not in output


def test_a_generated_column_is_copied_or_reported(sql: Sql, postgres: Postgres) -> None:
    shop = database(postgres, "generated_columns")
    copy = database(postgres, "generated_columns_copy")
    generated = "int GENERATED ALWAYS AS (id * 2) STORED"
    psql(shop, f"CREATE TABLE t (id int PRIMARY KEY, doubled {generated}, unwanted {generated}); INSERT INTO t VALUES (1)")
    mirror = Mirror(sql, "generated")
    mirror.create(shop, copy, "--exclude-column=t.unwanted")
    until(mirror.states, {"t": "streaming"})

    is_copied = psql(copy, "TABLE t") == ["1|2"]
    (table,) = mirror.status()["tables"]
    for report in table.get("detail", ""), mirror.warnings("verify"):
        assert ("not copied: doubled" in report) != is_copied
        assert "unwanted" not in report
    mirror.run("remove")
