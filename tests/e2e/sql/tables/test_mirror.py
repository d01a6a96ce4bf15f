"""`millrace mirror`, and SQL from PostgreSQL to Iceberg. The database's own rows are the expected ones."""

import contextlib
import functools
import json
import re
import subprocess
import threading
import urllib.error
import urllib.request
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import boto3
import pytest
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from clients import BINARY, Kafka, Postgres, Sql, standalone, table
from pyiceberg.catalog import Catalog, load_catalog
from services import PASSWORD, ROOT, WAIT_S_MAX, run, until

KEYS = ["s3.access-key=${secret:lake_id}", "s3.secret-key=${secret:lake}"]
# A mirror that fails before its first checkpoint stops, and leaves nothing to resume from.
NO_CHECKPOINT = "-Dexecution.checkpointing.interval=1000h"


@dataclass
class Mirror:
    sql: Sql
    name: str

    def run(self, action: str, *flags: str) -> str:
        return run(BINARY, "mirror", action, self.name, "-m", self.sql.address, *flags)

    def create(self, source: str, target: str, *flags: str) -> str:
        return self.run("create", "--from", source, "--to", target, *flags)

    def warnings(self, action: str, *flags: str) -> str:
        command = [str(BINARY), "mirror", action, self.name, "-m", self.sql.address, *flags]
        ended = subprocess.run(command, capture_output=True, text=True, timeout=2 * WAIT_S_MAX, check=False)
        assert ended.returncode == 0, ended.stderr
        return ended.stderr

    def status(self) -> Any:
        return json.loads(self.run("describe", "--json"))

    def states(self) -> dict[str, str]:
        return {table["name"].removeprefix("public."): table["state"] for table in self.status()["tables"]}

    def request(self, method: str, path: str = "", body: object = None) -> tuple[int, Any]:
        url = f"http://{self.sql.address}/mirrors/{self.name}{path}"
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(url, data, {"Content-Type": "application/json"}, method=method)
        try:
            with urllib.request.urlopen(request, timeout=2 * WAIT_S_MAX) as response:
                return response.status, json.load(response)
        except urllib.error.HTTPError as error:
            with error:
                return error.code, json.load(error)


def lake_url(s3: dict[str, str]) -> str:
    return f"iceberg+{s3['catalog']}?warehouse=s3://mirrors"


def lake_flags(s3: dict[str, str], commit_interval: str) -> list[str]:
    access = [f"catalog.client-id={s3['access_key']}", "catalog.client-secret=${secret:lake}", f"s3.endpoint={s3['endpoint']}"]
    return [f"--sink={option}" for option in [*access, *KEYS, f"commit-interval={commit_interval}"]]


def psql(url: str, statements: str) -> list[str]:
    return sorted(run("psql", "-XqAt", "-vON_ERROR_STOP=1", url, text=statements).splitlines())


def database(postgres: Postgres, name: str) -> str:
    postgres.run(f"CREATE DATABASE {name}")
    return f"postgres://test@127.0.0.1:{postgres.port}/{name}"


@pytest.fixture(scope="module")
def lake(s3: dict[str, str]) -> Catalog:
    key, secret = s3["access_key"], s3["secret_key"]
    access = {"endpoint_url": s3["endpoint"], "aws_access_key_id": key, "aws_secret_access_key": secret}
    boto3.client("s3tables", region_name="us-east-1", **access).create_table_bucket(name="mirrors")
    options = {"s3.endpoint": s3["endpoint"], "s3.region": "us-east-1", "s3.access-key-id": key, "s3.secret-access-key": secret}
    return load_catalog("test", type="rest", uri=s3["catalog"], warehouse="s3://mirrors", credential=f"{key}:{secret}", **options)


def lines(lake: Catalog, name: str, *columns: str) -> list[str]:
    """Returns rows as psql prints them."""
    rows = lake.load_table(name).scan().to_arrow().to_pylist() if lake.table_exists(name) else []
    return sorted("|".join("" if row.get(column) is None else str(row[column]) for column in columns) for row in rows)


def test_the_first_mirror_of_the_manual(sql: Sql, postgres: Postgres) -> None:
    shop, copy = database(postgres, "first_shop"), database(postgres, "first_copy")
    steps = re.findall(r"```sh\n(.*?)```", (ROOT / "docs/connect/mirror.md").read_text(), re.DOTALL)
    prelude = f"""SHOP={shop} COPY={copy}; millrace() {{ '{BINARY}' "$@" -m {sql.address}; }}\n"""
    printed = [run("bash", "-ec", prelude + step) for step in steps]
    assert "public.orders: 2 rows, equal\npublic.stock: 1 row, equal" in printed[1]
    assert psql(copy, "TABLE orders") == ["1|tea|2.50", "2|milk|"]
    assert psql(shop, "SELECT slot_name FROM pg_replication_slots WHERE database = 'first_shop'; TABLE pg_publication") == []

    mirror = Mirror(sql, "shop")
    with pytest.raises(RuntimeError, match="public.(orders|stock) has rows already"):
        mirror.create(shop, copy, NO_CHECKPOINT)
    psql(copy, "UPDATE orders SET item = 'rum' WHERE id = 2; INSERT INTO stock VALUES ('gin', 1)")
    with pytest.raises(RuntimeError, match='(?s)id = 2 differs.*item = "gin" is only in the copy'):
        mirror.run("verify", "--wait=0s")
    mirror.create(shop, copy, "--overwrite")
    until(lambda: psql(copy, "TABLE orders; TABLE stock"), psql(shop, "TABLE orders; TABLE stock"))
    # No look at the catalog sees the columns that these changes have.
    psql(shop, "BEGIN; ALTER TABLE orders ADD e int; UPDATE orders SET e = 4; ALTER TABLE orders RENAME e TO f; COMMIT")
    psql(shop, "BEGIN; ALTER TABLE stock ADD e int; UPDATE stock SET e = 4; ALTER TABLE stock DROP e, ADD e int; COMMIT")
    psql(shop, "INSERT INTO stock VALUES ('ale', 1, 2)")
    psql(shop, "BEGIN; ALTER TABLE orders ALTER f TYPE oid; UPDATE orders SET f = 5; ALTER TABLE orders ALTER f TYPE int; COMMIT")
    both = "SELECT to_jsonb(o) -> 'f' FROM orders o; TABLE stock"
    until(lambda: psql(copy, both), psql(shop, both))
    psql(copy, "ALTER TABLE stock ALTER amount TYPE numeric")
    assert "public.stock: 2 rows, equal" in mirror.run("verify")
    psql(shop, "CREATE TABLE lists (a int[] PRIMARY KEY); INSERT INTO lists VALUES ('{7}'), ('[0:0]={7}')")
    until(lambda: psql(copy, "SELECT to_regclass('lists')"), ["lists"])
    psql(shop, "INSERT INTO lists VALUES ('[5:5]={7}')")
    until(lambda: psql(copy, "TABLE lists"), ["[0:0]={7}", "[5:5]={7}", "{7}"])
    psql(copy, "UPDATE lists SET a = '[6:6]={7}' WHERE a[5] = 7")
    with pytest.raises(RuntimeError, match=re.escape('"[5:5]={7}" is missing in the copy')):
        mirror.run("verify", "--wait=0s")
    mirror.run("remove")
    with pytest.raises(RuntimeError, match="to the same table"):
        mirror.create(shop, shop.replace("127.0.0.1", "localhost"), "--overwrite")


def test_flags_without_a_subcommand_are_refused_with_the_upgrade_step() -> None:
    urls = ["--from", "postgres://127.0.0.1:9/shop", "--to", "postgres://127.0.0.1:9/copy"]
    for flags in [urls, ["-m", "127.0.0.1:9", *urls, "--status"], ["--name=shop", *urls, "-d"]]:
        with pytest.raises(RuntimeError, match="Find its name with `millrace mirror list`"):
            run(BINARY, "mirror", *flags)
    assert "create" in run(BINARY, "mirror", "--help")


def test_pgbench_reaches_iceberg_through_a_kill_and_new_columns(
    tmp_path: Path, postgres: Postgres, s3: dict[str, str], lake: Catalog, monkeypatch: pytest.MonkeyPatch
) -> None:
    shop = database(postgres, "bench")
    run("pgbench", "--initialize", "--init-steps=dtGp", shop)
    psql(shop, f"CREATE USER reader PASSWORD '{PASSWORD}'; DELETE FROM pgbench_accounts WHERE aid % 20 > 0")
    monkeypatch.setenv("MILLRACE_SECRET_LAKE_ID", s3["access_key"])
    monkeypatch.setenv("MILLRACE_SECRET_LAKE", s3["secret_key"])
    monkeypatch.setenv("MILLRACE_SECRET_SHOP", PASSWORD)
    settings = [shop.replace("test@", "reader@"), lake_url(s3), "--source=password=${secret:shop}", *lake_flags(s3, "2s")]
    flags = [f"--http-origin={s3['endpoint']}", f"--http-origin={s3['catalog']}"]
    load = ["pgbench", "--no-vacuum", "--transactions=150", shop]
    with standalone(tmp_path, flags, {}) as address:
        mirror = Mirror(Sql(address, tmp_path), "bench")
        with pytest.raises(RuntimeError, match="pgbench_history REPLICA IDENTITY FULL") as refusal:
            mirror.create(*settings)
        # The login gets only what the error names.
        psql(shop, "\n".join(re.findall(r"^  (.*;)$", str(refusal.value), re.MULTILINE)))
        mirror.create(*settings)
        run(*load)
    with standalone(tmp_path, flags, {}) as address:
        mirror = Mirror(Sql(address, tmp_path), "bench")
        with subprocess.Popen(load, stdout=subprocess.DEVNULL):
            psql(shop, "ALTER TABLE pgbench_tellers ADD note int; ALTER TABLE pgbench_history ADD mark int DEFAULT 7")
        psql(shop, "UPDATE pgbench_tellers SET note = tid; DELETE FROM pgbench_history WHERE tid = 3; TRUNCATE pgbench_branches")
        psql(shop, "ALTER TABLE pgbench_accounts RENAME aid TO id; ALTER TABLE pgbench_tellers ADD long text")
        psql(shop, "UPDATE pgbench_tellers SET long = (SELECT string_agg(md5(n::text), '') FROM generate_series(1, 200) n)")
        psql(shop, "UPDATE pgbench_tellers SET note = note + 1")
        psql(shop, "ALTER TABLE pgbench_branches ADD since date, ADD till timestamptz DEFAULT 'infinity'")
        psql(shop, "INSERT INTO pgbench_branches (bid, since) VALUES (1, '-infinity')")
        psql(shop, "UPDATE pgbench_tellers SET long = '__debezium_unavailable_value' WHERE tid = 1")
        for name, columns in [("accounts", "id, abalance"), ("tellers", "tbalance, note, long"), ("history", "aid, delta, mark")]:
            expected = psql(shop, f"SELECT {columns} FROM pgbench_{name}")
            until(functools.partial(lines, lake, f"bench.pgbench_{name}", *columns.split(", ")), expected)
        until(lambda: 'infinity in "since", "till"' in mirror.run("describe"))
        branches = lake.load_table("bench.pgbench_branches")
        until(lambda: branches.refresh().scan("bbalance IS NULL").to_arrow().num_rows, 1)
        verified = mirror.run("verify")
        assert (verified.count("equal"), verified.count("warning")) == (4, 2)
        mirror.run("remove")


def test_removing_a_mirror_commits_before_its_interval(sql: Sql, postgres: Postgres, s3: dict[str, str], lake: Catalog) -> None:
    shop = database(postgres, "hourly")
    psql(shop, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
    mirror = Mirror(sql, "hourly")
    mirror.create(shop, lake_url(s3), *lake_flags(s3, "1h"), "-Dexecution.checkpointing.interval=300ms")
    until(mirror.states, {"t": "streaming"})
    assert lines(lake, "hourly.t", "id") == ["1"]

    (position,) = psql(shop, "INSERT INTO t VALUES (2); SELECT pg_current_wal_lsn()")
    is_read = f"SELECT confirmed_flush_lsn >= '{position}' FROM pg_replication_slots WHERE database = 'hourly'"
    until(lambda: psql(shop, is_read), ["t"])
    mirror.run("remove")
    assert lines(lake, "hourly.t", "id") == ["1", "2"]


def test_a_mirror_enters_another_namespace_only_with_all_rows(
    sql: Sql, postgres: Postgres, s3: dict[str, str], lake: Catalog
) -> None:
    shop = database(postgres, "moving")
    psql(shop, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
    mirror, second = Mirror(sql, "moving"), Mirror(sql, "moving_too")
    default, flags = lake_url(s3), lake_flags(s3, "0s")
    chosen = f"{default}&namespace=chosen"
    mirror.create(shop, chosen, *flags)
    mirror.run("pause")

    psql(shop, "INSERT INTO t VALUES (2)")
    for change in [["--to", default], ["--to", default, "--resync=*"], ["--sink=namespace=other"]]:
        with pytest.raises(RuntimeError, match="add --overwrite"):
            mirror.run("alter", *change)
    assert "an earlier target keeps its rows" in mirror.warnings("alter", "--to", default, "--overwrite")
    until(lambda: lines(lake, "moving.t", "id"), ["1", "2"])

    # The table that the mirror has left still belongs to it.
    with pytest.raises(RuntimeError, match='belongs to the mirror "moving"'):
        second.create(shop, chosen, *flags, NO_CHECKPOINT, "--overwrite")
    assert len(sql.jobs()) == 1
    second.create(shop, chosen, *flags, "--overwrite", "--sink=take-over=true")
    until(lambda: lines(lake, "chosen.t", "id"), ["1", "2"])
    second.run("remove")

    with pytest.raises(RuntimeError, match="has rows already"):
        second.create(shop, chosen, *flags, NO_CHECKPOINT)
    second.run("remove")
    mirror.run("remove")
    assert psql(shop, "SELECT slot_name FROM pg_replication_slots WHERE database = 'moving'") == []


def test_topics_get_keys_and_tombstones_across_a_pause(sql: Sql, postgres: Postgres, kafka: Kafka) -> None:
    shop = database(postgres, "topics")
    psql(shop, "CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t VALUES (1, 'a')")
    mirror = Mirror(sql, "topics")
    mirror.create(shop, f"kafka://{kafka.address}")
    until(lambda: len(kafka.read("topics.public.t")), 1)
    assert json.loads(mirror.run("pause", "--json"))["jobStatus"] == "FINISHED"

    # The mirror continues with the changes, and does not copy the row again.
    psql(shop, "UPDATE t SET v = 'b'; DELETE FROM t")
    mirror.run("resume")
    until(
        lambda: [(it.key(), it.value() and json.loads(it.value())["op"]) for it in kafka.read("topics.public.t")],
        [(b'{"id":1}', op) for op in ["r", "u", "d", None]],
    )
    mirror.run("remove")


def test_tables_of_one_slot_are_joined_into_iceberg(sql: Sql, postgres: Postgres, s3: dict[str, str], lake: Catalog) -> None:
    postgres.run("""
        CREATE TABLE lefts (id int PRIMARY KEY, v int); CREATE TABLE rights (id int PRIMARY KEY, v text);
        ALTER TABLE lefts REPLICA IDENTITY FULL; ALTER TABLE rights REPLICA IDENTITY FULL;
        INSERT INTO lefts VALUES (1, 10), (2, 20); INSERT INTO rights VALUES (1, 'a'), (2, 'b'), (3, 'c');
    """)
    options = f"connector=iceberg uri={s3['catalog']} warehouse=s3://mirrors credential={s3['access_key']}:${{secret:lake}} "
    options += f"catalog-database=joined sink.commit-interval=0s s3.endpoint={s3['endpoint']} {' '.join(KEYS)}"
    sql.start(
        table("a", "id INT PRIMARY KEY NOT ENFORCED, v INT", postgres.cdc("lefts") + "slot.name=both")
        + table("b", "id INT PRIMARY KEY NOT ENFORCED, v STRING", postgres.cdc("rights") + "slot.name=both")
        + table("o", "id INT PRIMARY KEY NOT ENFORCED, n INT, t STRING", options)
        + "INSERT INTO o SELECT a.id, a.v, b.v FROM a JOIN b ON a.id = b.id"
    )
    until(lambda: lines(lake, "joined.o", "id", "n", "t"), ["1|10|a", "2|20|b"])
    postgres.run("UPDATE rights SET v = 'z' WHERE id = 1; UPDATE lefts SET id = 3 WHERE id = 2")
    until(lambda: lines(lake, "joined.o", "id", "n", "t"), ["1|10|z", "3|20|c"])


class Glue(BaseHTTPRequestHandler):
    """A catalog without tables. It has botocore sign each request again."""

    signed: list[bool]

    def do_GET(self) -> None:
        given = self.headers["Authorization"]
        headers = {name: self.headers[name] for name in given.split("SignedHeaders=")[1].split(",")[0].split(";")}
        request = AWSRequest(self.command, f"http://{self.headers['Host']}{self.path}", headers)
        request.context["timestamp"] = self.headers["X-Amz-Date"]
        signer = SigV4Auth(Credentials("id", "key"), "glue", "eu-west-1")
        self.signed.append(
            given.endswith(signer.signature(signer.string_to_sign(request, signer.canonical_request(request)), request))
        )
        self.send_response(200 if "/config" in self.path else 403)
        self.end_headers()
        self.wfile.write(b'{"overrides": {"prefix": "arn%3Aaws%3As3tables%3Aeu-west-1%3A1%3Abucket%2Fb"}}')


def test_requests_to_a_catalog_are_signed_as_botocore_signs_them(tmp_path: Path) -> None:
    Glue.signed = []
    with ThreadingHTTPServer(("127.0.0.1", 0), Glue) as web, contextlib.ExitStack() as stack:
        threading.Thread(target=web.serve_forever).start()
        stack.callback(web.shutdown)
        url = f"http://127.0.0.1:{web.server_port}"
        secrets = {"MILLRACE_SECRET_LAKE_ID": "id", "MILLRACE_SECRET_LAKE": "key"}
        address = stack.enter_context(standalone(tmp_path, [f"--http-origin={url}"], secrets))
        options = (
            f"connector=iceberg uri={url}/iceberg warehouse=1:s3tablescatalog/b catalog-database=a.é rest.signing-name=glue "
        )
        with pytest.raises(RuntimeError, match="403"):
            Sql(address, tmp_path).run(
                table("o", "n INT", f"{options} s3.region=eu-west-1 {' '.join(KEYS)}") + "INSERT INTO o VALUES (1)"
            )
    assert Glue.signed == [True, True]
