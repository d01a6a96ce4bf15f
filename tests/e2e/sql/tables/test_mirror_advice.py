"""The advice of `millrace mirror` and of its manual works when it is followed to the letter."""

import re
from pathlib import Path

import pytest
from clients import Postgres, Sql
from services import ROOT, run, server, until
from test_mirror import Mirror, database, psql


def follow_manual(shop: str, copy: str, folder: Path, page: str, words: str) -> None:
    """Runs the page's only block of commands that has these words."""
    blocks = re.findall(r"```text\n(.*?)```", (ROOT / "docs/connect" / page).read_text(), re.DOTALL)
    (block,) = (block for block in blocks if words in block)
    run("bash", "-ec", f"cd '{folder}'; SHOP={shop} COPY={copy}\n{block}")


def test_a_paused_table_names_the_statement_that_a_dumped_target_needs(sql: Sql, postgres: Postgres, tmp_path: Path) -> None:
    shop = database(postgres, "relaxed")
    copy = database(postgres, "relaxed_copy")
    # For each table: the type of its column, the source's change, and a value that needs the change.
    cases = {
        "nullable": ("int NOT NULL", 'ALTER TABLE nullable ALTER "V" DROP NOT NULL', "NULL"),
        "rewritten": ("int NOT NULL", 'ALTER TABLE rewritten ALTER "V" DROP NOT NULL, ALTER "V" TYPE bigint', "NULL"),
        "checked": ('int CONSTRAINT small CHECK ("V" < 5)', "ALTER TABLE checked DROP CONSTRAINT small", "7"),
        "ranged": ("digit", "ALTER DOMAIN digit DROP CONSTRAINT digit_check", "12"),
        "labelled": ('"Mood"', """ALTER TYPE "Mood" ADD VALUE 'it''s'""", "'it''s'"),
        "tagged": ("tag[]", "ALTER TYPE tag ADD VALUE 'b c'; ALTER TYPE tag ADD VALUE 'd'", "'{a,b c,NULL,d,d}'"),
    }
    psql(shop, """CREATE TYPE "Mood" AS ENUM ('a'); CREATE TYPE tag AS ENUM ('a'); CREATE DOMAIN digit int CHECK (VALUE < 10)""")
    psql(shop, "".join(f'CREATE TABLE {name} (id int PRIMARY KEY, "V" {kind});' for name, (kind, _, _) in cases.items()))
    mirror = Mirror(sql, "relaxed")
    follow_manual(shop, copy, tmp_path, "mirror-reference.md", "pg_dump")
    assert "sequences, such as" not in mirror.warnings("create", "--from", shop, "--to", copy)
    until(mirror.states, dict.fromkeys(cases, "streaming"))

    psql(shop, "".join(f"{change}; INSERT INTO {name} VALUES (1, {value});" for name, (_, change, value) in cases.items()))
    status = ""

    def count_paused_tables() -> int:
        nonlocal status
        status = mirror.run("describe")
        return status.count(": paused: ")

    until(count_paused_tables, len(cases))
    assert status.count("run this in the target") == len(cases), status
    assert "millrace_sink" not in status
    assert "skip" not in status

    psql(copy, "".join(re.findall(r"run this in the target: (.*;) then resync", status)))
    mirror.run("alter", "--overwrite")
    rows = "".join(f"TABLE {name};" for name in cases)
    until(lambda: psql(copy, rows), psql(shop, rows))
    mirror.run("remove")


def test_the_copy_takes_inserts_after_the_cutover_of_the_manual(sql: Sql, postgres: Postgres, tmp_path: Path) -> None:
    shop = database(postgres, "cutover")
    copy = database(postgres, "cutover_copy")
    schema = """
        CREATE SEQUENCE "it's 100%" INCREMENT -1;
        CREATE TABLE t (id serial PRIMARY KEY, n int GENERATED ALWAYS AS IDENTITY, down int DEFAULT nextval('"it''s 100%"'));
        CREATE TABLE unused (id serial PRIMARY KEY); ALTER SEQUENCE unused_id_seq RESTART 50"""
    psql(shop, f"{schema}; INSERT INTO t SELECT FROM generate_series(1, 3)")
    mirror = Mirror(sql, "cutover")
    follow_manual(shop, copy, tmp_path, "mirror-reference.md", "pg_dump")
    assert "sequences, such as that of public.t." in mirror.warnings("create", "--from", shop, "--to", copy)
    until(lambda: psql(copy, "TABLE t"), psql(shop, "TABLE t"))
    assert "Switching to the copy" in mirror.warnings("remove")

    follow_manual(shop, copy, tmp_path, "mirror.md", "diff")
    follow_manual(shop, copy, tmp_path, "mirror.md", "setval")
    inserts = "INSERT INTO t DEFAULT VALUES RETURNING *; INSERT INTO unused DEFAULT VALUES RETURNING *"
    assert psql(copy, inserts) == ["4|4|-4", "50"]

    psql(copy, "ALTER TABLE t ALTER down DROP DEFAULT")
    with pytest.raises(RuntimeError, match="down integer DEFAULT"):
        follow_manual(shop, copy, tmp_path, "mirror.md", "diff")


def test_a_mirror_warns_that_it_counts_as_a_synchronous_standby(sql: Sql, postgres: Postgres) -> None:
    with server("postgres", "synchronous_commit=local", "synchronous_standby_names=*") as address:
        shop = f"postgres://test@127.0.0.1:{address['port']}/postgres"
        psql(shop, "CREATE TABLE t (id int PRIMARY KEY)")
        mirror = Mirror(sql, "synchronous")
        for flags in [["create", "--from", shop, "--to", database(postgres, "synchronous_copy")], ["describe"]]:
            assert mirror.warnings(*flags).count("as a synchronous standby") == 1
        mirror.run("remove")
