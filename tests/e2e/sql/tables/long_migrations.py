"""Mirrors into PostgreSQL and Iceberg through an application's migrations, and through an upgrade of Millrace.

`just acceptance mirror` runs this. WAGTAIL_PACKAGES is a folder with Wagtail and psycopg, and MILLRACE_TEST_RELEASED_BINARY is the
previous release.
"""

import contextlib
import functools
import json
import os
import random
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import test_mirror
from clients import Postgres
from mirrors import SEED, Cluster, difference
from pyiceberg.catalog import Catalog
from services import run, until
from test_mirror import database, lake_flags, lake_url, lines, psql

lake = test_mirror.lake

ROWS = {"auth_user": 20_000, "wagtailcore_page": 300}
MIGRATIONS_PER_KILL = 30
SEEDING = f"""
    INSERT INTO auth_user (username, password, first_name, last_name, email, is_superuser, is_staff, is_active, last_login, date_joined)
    SELECT n, '', '', '', '', false, false, true, now(), now() FROM generate_series(1, {ROWS["auth_user"]}) n;
    INSERT INTO wagtailcore_page
    SELECT child.* FROM wagtailcore_page home, generate_series(3, {ROWS["wagtailcore_page"]}) n, jsonb_populate_record(
        home, jsonb_build_object('id', n, 'path', home.path || lpad(n::text, 4, '0'), 'depth', 3, 'slug', n)) child
    WHERE home.id = 2;
    UPDATE wagtailcore_page SET search_description = (SELECT string_agg(md5(n::text), '') FROM generate_series(1, 200) n)
    WHERE id % 5 = 0;
"""
# These columns exist in every version. Each statement locks one table, so it cannot deadlock with a migration.
WRITES = f"""
    \\set user random(1, {ROWS["auth_user"]})
    \\set page random(1, {ROWS["wagtailcore_page"]})
    UPDATE auth_user SET last_login = now(), email = :page WHERE id = :user;
    UPDATE wagtailcore_page SET title = :user WHERE id = :page;
    INSERT INTO django_session VALUES (:page, :user, now()) ON CONFLICT DO NOTHING;
    DELETE FROM django_session WHERE session_key = (:user % 300)::text;
"""


def settings(source: str, copy: str, s3: dict[str, str]) -> dict[str, list[str]]:
    """Returns the flags of a mirror into PostgreSQL and of one into Iceberg, by their names."""
    return {
        "in_copy": ["--from", source, "--to", copy],
        "in_lake": ["--from", source, "--to", lake_url(s3), *lake_flags(s3, "2s")],
    }


@pytest.fixture
def flags(s3: dict[str, str], monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Gives clusters and commands access to the lake."""
    monkeypatch.setenv("MILLRACE_SECRET_LAKE_ID", s3["access_key"])
    monkeypatch.setenv("MILLRACE_SECRET_LAKE", s3["secret_key"])
    return [f"--http-origin={s3['endpoint']}", f"--http-origin={s3['catalog']}"]


def unfinished(cluster: Cluster, mirror: str) -> list[object]:
    """Is empty once all tables are streaming."""
    status = json.loads(cluster.command("mirror", "describe", mirror, "--json"))
    if not status["tables"]:
        return [cluster.command("mirror", "describe", mirror)]
    return [table for table in status["tables"] if table["state"] != "streaming"]


@contextlib.contextmanager
def repeatedly(action: Callable[[], object], pause_s: float) -> Iterator[None]:
    """Repeats an action during the block, and raises its first error afterwards."""
    done = threading.Event()

    def repeat() -> None:
        while not done.wait(pause_s):
            action()

    with ThreadPoolExecutor(1) as pool:
        repeating = pool.submit(repeat)
        try:
            yield
        finally:
            done.set()
        repeating.result()


def test_wagtail_migrates_under_load_through_kills(
    tmp_path: Path, postgres: Postgres, s3: dict[str, str], lake: Catalog, flags: list[str]
) -> None:
    rng = random.Random(SEED)
    site = database(postgres, "wagtail")
    copy = database(postgres, "wagtail_copy")
    migrate = ["env", f"PYTHONPATH={os.environ['WAGTAIL_PACKAGES']}", sys.executable]
    migrate += [str(Path(__file__).with_name("wagtail_migrate.py")), str(postgres.port), "wagtail"]
    run(*migrate, "wagtailcore", "0001_squashed_0016_change_page_url_path_to_text_field")
    run(*migrate, "sessions", "0001_initial")
    psql(site, SEEDING)

    def write() -> None:
        report = run("pgbench", "--no-vacuum", "--rate=30", "--time=2", "--file=-", site, text=WRITES)
        assert "number of failed transactions: 0 " in report

    def read() -> None:
        for name, count in ROWS.items():
            assert psql(copy, f"SELECT count(*) FROM {name}") == [str(count)], name
            assert len(lake.load_table(f"wagtail.{name}").scan(selected_fields=("id",)).to_arrow()) == count, name

    mirrors = settings(site, copy, s3)
    with Cluster(tmp_path, flags, {}) as cluster:
        for mirror, arguments in mirrors.items():
            cluster.command("mirror", "create", mirror, *arguments)
            until(functools.partial(unfinished, cluster, mirror), [])

        with repeatedly(read, 0.5):
            with repeatedly(write, 0), subprocess.Popen(migrate, stdout=subprocess.PIPE, text=True) as migrating:
                for number, _ in enumerate(migrating.stdout or [], 1):
                    if number % MIGRATIONS_PER_KILL == 0:
                        cluster.kill_within(2, rng)
            assert migrating.returncode == 0

            psql(site, "INSERT INTO django_session VALUES ('last', '', now())")
            until(lambda: "last" in psql(copy, "SELECT session_key FROM django_session"))
            until(lambda: "last" in lines(lake, "wagtail.django_session", "session_key"))
            for mirror in mirrors:
                until(functools.partial(unfinished, cluster, mirror), [])

        listing = """SELECT format('SELECT %s FROM %I', string_agg(quote_ident(column_name), ', '), table_name)
                     FROM information_schema.columns WHERE table_schema = 'public' GROUP BY table_name"""
        queries = psql(site, listing)
        for mirror in mirrors:
            assert cluster.command("mirror", "verify", mirror).count(", equal") == len(queries)
            cluster.command("mirror", "remove", mirror)

    for query in queries:
        assert difference(psql(copy, query), psql(site, query)) == {}, query
    columns = ["id", "title", "draft_title", "search_description", "translation_key", "locale_id"]
    pages = psql(site, f"SELECT {', '.join(columns)} FROM wagtailcore_page")
    assert difference(lines(lake, "wagtail.wagtailcore_page", *columns), pages) == {}
    print(*psql(site, "SELECT count(*) FROM django_migrations"), f"migrations, {len(queries)} tables")


def test_mirrors_of_the_previous_release_resume_without_a_snapshot(
    tmp_path: Path, postgres: Postgres, s3: dict[str, str], lake: Catalog, flags: list[str]
) -> None:
    shop = database(postgres, "released")
    copy = database(postgres, "released_copy")
    psql(shop, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (0)")
    mirrors = settings(shop, copy, s3)

    def insert_and_await(number: int) -> None:
        psql(shop, f"INSERT INTO t VALUES ({number})")
        until(lambda: psql(copy, "TABLE t"), psql(shop, "TABLE t"))
        until(lambda: lines(lake, "released.t", "id"), psql(shop, "TABLE t"))

    def first_row_versions() -> list[str]:
        files = lake.load_table("released.t").scan(row_filter="id = 0").plan_files()
        return psql(copy, "SELECT xmin FROM t WHERE id = 0") + [task.file.file_path for task in files]

    def check_swap_is_refused() -> None:
        with pytest.raises(RuntimeError, match="--from and --to are swapped"):
            cluster.command("mirror", "create", "swapped", "--from", copy, "--to", shop, "--overwrite")

    released = Path(os.environ["MILLRACE_TEST_RELEASED_BINARY"])
    with Cluster(tmp_path, flags, {}, released) as cluster:
        # Without a subcommand, that release starts plain jobs.
        for mirror, arguments in mirrors.items():
            run(released, "mirror", f"--name={mirror}", *arguments, "-d", "-m", cluster.sql.address)
        insert_and_await(1)
        versions = first_row_versions()

        # The leader adopts the old jobs as they are, and later replaces them with its own.
        old_jobs = set(cluster.sql.jobs())
        cluster.restart()
        insert_and_await(2)
        check_swap_is_refused()
        adopted = json.loads(cluster.command("mirror", "list", "--json"))["mirrors"]
        assert {mirror["jobId"] for mirror in adopted} == old_jobs
        for mirror in mirrors:
            cluster.command("mirror", "pause", mirror)
            cluster.command("mirror", "resume", mirror)
            until(functools.partial(unfinished, cluster, mirror), [])
        insert_and_await(3)
        assert first_row_versions() == versions

        for mirror in mirrors:
            cluster.command("mirror", "remove", mirror)
    assert psql(shop, "SELECT slot_name FROM pg_replication_slots WHERE database = 'released'") == []
