"""A mirror is recognized through host aliases, other clusters and `millrace apply`, and never overwrites its own source."""

import json
from pathlib import Path

import pytest
from clients import BINARY, Postgres, Sql, standalone
from services import run, until
from test_mirror import database, psql
from test_mirror_tables import Mirror

TABLE = "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)"


def alias(url: str) -> str:
    """Returns a host name for the same server that only the resolver recognizes."""
    return url.replace("127.0.0.1", "127.1")


def test_a_chain_works_but_nothing_leads_back_to_its_source(sql: Sql, postgres: Postgres) -> None:
    first, second, third = (database(postgres, f"chain_{position}") for position in range(3))
    psql(first, TABLE)
    psql(second, TABLE)
    upper = Mirror(sql, first, second)
    lower = Mirror(sql, second, third)
    # Like a mirror of release 0.4, this one owns no tables.
    lower.run("--sink=pause-tables=false", "-d")
    upper.run("--overwrite", "-d")
    psql(first, "INSERT INTO t VALUES (2)")
    until(lambda: psql(third, "TABLE t"), ["1", "2"])

    for source, target in [(second, first), (third, second), (third, first)]:
        with pytest.raises(RuntimeError, match="--from and --to are swapped"):
            Mirror(sql, alias(source), alias(target)).run("--overwrite", "-d")
    with pytest.raises(RuntimeError, match="the target is the source of the mirror"):
        Mirror(sql, second, first).run("--overwrite", "--sink=take-over=true", "-d")
    with pytest.raises(RuntimeError, match="the same database"):
        Mirror(sql, third, alias(third)).run("--overwrite", "-d")
    assert psql(third, "TABLE pg_publication") == []

    Mirror(sql, alias(second), alias(third)).run("--remove")
    Mirror(sql, alias(first), second).run("--remove")
    assert not sql.jobs()


def test_a_slot_is_not_shared_through_an_alias_or_another_cluster(sql: Sql, postgres: Postgres, tmp_path: Path) -> None:
    shop, copy, other = (database(postgres, f"slotted_{name}") for name in ["shop", "copy", "other"])
    psql(shop, TABLE)
    slot = "--source=slot=slotted"
    mirror = Mirror(sql, shop, copy)
    mirror.run("--name=slotted", slot, "-d")

    with standalone(tmp_path, [], {}) as address:
        elsewhere = Sql(address, tmp_path)
        with pytest.raises(RuntimeError, match="--from and --to are swapped"):
            Mirror(elsewhere, copy, shop).run("--overwrite", "-d")
        is_active = "SELECT active FROM pg_replication_slots WHERE slot_name = 'slotted'"
        until(lambda: psql(shop, is_active), ["t"])
        with pytest.raises(RuntimeError, match="is in use"):
            Mirror(elsewhere, shop, other).run(slot, "-d")

        Mirror(sql, alias(shop), alias(copy)).run("--stop")
        until(lambda: psql(shop, is_active), ["f"])
        for action in ["-d", "--remove"]:
            with pytest.raises(RuntimeError, match="belongs to a stopped mirror"):
                Mirror(elsewhere, shop, other).run(slot, action)
            with pytest.raises(RuntimeError, match="belongs to the mirror slotted"):
                Mirror(sql, alias(shop), other).run(slot, action)

    # A dump of the copy has the sink's tables too, but is another database.
    psql(other, run("pg_dump", copy))
    assert "No mirror found" in Mirror(sql, shop, other).run("--remove")
    with pytest.raises(RuntimeError, match="has another replication slot"):
        mirror.run("--remove")
    mirror.run(slot, "--remove")


def test_a_declared_mirror_is_found_and_changed_only_through_its_file(sql: Sql, postgres: Postgres, tmp_path: Path) -> None:
    shop = database(postgres, "declared")
    copy = database(postgres, "declared_copy")
    psql(shop, TABLE)
    mirror = Mirror(sql, shop, copy)
    file = tmp_path / "jobs.toml"
    file.write_text('owner = "mirrors"\n' + mirror.run("--name=declared", f"--bundle={tmp_path}/mirror.mrb"))
    apply = [str(BINARY), "apply", "-m", sql.address, "-f", str(file)]
    run(*apply)
    until(mirror.states, {"t": "streaming"})

    for action in ["--resync=t", "--remove"]:
        with pytest.raises(RuntimeError, match="manages this mirror as mirrors/mirror"):
            mirror.run(action)
    assert json.loads(mirror.run("--stop", "--json"))["committed"]
    with pytest.raises(RuntimeError, match="Apply the jobs file to resume it"):
        mirror.run("-d")

    psql(shop, "INSERT INTO t VALUES (2)")
    run(*apply)
    until(lambda: psql(copy, "TABLE t"), ["1", "2"])
    file.write_text('owner = "mirrors"\n[jobs]')
    run(*apply)
    assert "millrace_mirror_declared" in mirror.run("--remove")


def test_only_a_command_that_release_0_4_accepted_adds_tables_unconfirmed(sql: Sql, postgres: Postgres) -> None:
    shop = database(postgres, "growing")
    copy = database(postgres, "growing_copy")
    psql(shop, "".join(f"CREATE TABLE {name} (id int PRIMARY KEY);" for name in "abc"))
    mirror = Mirror(sql, shop, copy)
    name = json.loads(mirror.run("--table=a", "--table=b", "--exclude=b", "-d", "--json"))["name"]
    mirror.run("--stop")
    with pytest.raises(RuntimeError, match='last ran with --exclude "b" --table "a" --table "b"'):
        mirror.run(f"--name={name}", "-d")

    Mirror(sql, alias(shop), alias(copy)).run("--table=a", "--table=b", "-d")
    until(mirror.states, dict.fromkeys("ab", "streaming"))
    mirror.run("--stop")
    mirror.run(f"--name={name}", "--add-tables", "-d")
    until(mirror.states, dict.fromkeys("abc", "streaming"))
    mirror.run("--remove")


def test_a_forgotten_name_does_not_select_the_other_mirror(sql: Sql, postgres: Postgres) -> None:
    shop = database(postgres, "pair")
    psql(shop, f"{TABLE}; CREATE TABLE u (id int PRIMARY KEY)")
    mirror = Mirror(sql, shop, database(postgres, "pair_copy"))
    first = json.loads(mirror.run("--table=t", "-d", "--json"))["name"]
    mirror.run("--table=u", "--name=pair", "-d")

    for flags in [["--table=u", "--stop"], ["--table=u", "-d"], ["--table=t", "--remove"], ["--remove"]]:
        with pytest.raises(RuntimeError, match=f"several mirrors connect these databases: {first}, pair"):
            mirror.run(*flags)
    assert first in mirror.run("--table=t", "--status")

    mirror.run(f"--name={first}", "--remove")
    with pytest.raises(RuntimeError, match="started with another --table"):
        mirror.run("--table=t", "--remove")
    mirror.run("--table=public.u", "--remove")


def test_a_mirror_resumes_with_a_wider_exclusion_but_not_into_another_database(sql: Sql, postgres: Postgres) -> None:
    shop, copy, other = (database(postgres, f"widened_{name}") for name in ["shop", "copy", "other"])
    psql(shop, "CREATE TABLE t (id int PRIMARY KEY, email text); CREATE TABLE u (LIKE t INCLUDING ALL)")
    mirror = Mirror(sql, shop, copy)
    mirror.run("--name=widened", "--exclude-column=t.email", "-d")
    mirror.run("--stop")
    with pytest.raises(RuntimeError, match="(?s)the mirror widened is not running.*To resume it"):
        mirror.run("--status")
    with pytest.raises(RuntimeError, match="must be a URL"):
        Mirror(sql, "host=127.0.0.1 dbname=shop", copy).run("-d")
    with pytest.raises(RuntimeError, match='last wrote to another destination, the database "widened_copy"'):
        Mirror(sql, shop, other).run("--name=widened", "--exclude-column=t.email", "-d")
    with pytest.raises(RuntimeError, match="last ran with --exclude-column"):
        mirror.run("--exclude-column=u.email", "-d")

    psql(shop, "ALTER TABLE t RENAME email TO contact; INSERT INTO t VALUES (1, 'x'); INSERT INTO u VALUES (2, 'y')")
    Mirror(sql, shop, alias(copy)).run("--name=widened", "--exclude-column=*.email", "-d")
    mirror.run("--exclude-column=*.email", "--resync=t")
    until(mirror.states, dict.fromkeys("tu", "streaming"))
    until(lambda: psql(copy, "TABLE t; TABLE u"), ["1", "2|"])
    mirror.run("--remove")
