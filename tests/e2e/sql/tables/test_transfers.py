"""Seeded transfers between accounts, read through kills, rescales, changes of the leader and of the query, and a restore.

Each reading has to equal DuckDB's balances after some number of the transfers, and that number never falls. MILLRACE_SEED is the
first seed. A default run has one short round; the suite `tables` runs longer ones, also with a table that Python fills.
"""

import contextlib
import random
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPException
from pathlib import Path
from typing import Any

import duckdb
import psycopg
import pytest
from clients import BINARY, table
from group import Group
from services import IS_LONG, SEED, run, until
from stored import FRESH, RefusalError, Tenant

ACCOUNTS = 300
PAUSE_S = 0.1
TRANSFERS = table("transfers", "payer INT, payee INT, amount BIGINT", "connector=stream stream=transfers format=json")
BALANCES = """SELECT account, SUM(amount) AS total, COUNT(*) AS entries FROM (
    SELECT payer AS account, -amount AS amount FROM transfers UNION ALL SELECT payee, amount FROM transfers) GROUP BY account"""
APPLICATION = """
from millrace import application, native

def add(a, b):
    return a | {"total": a["total"] + b["total"], "entries": a["entries"] + 1} if a else b

def entries(transfer):
    return [{"account": transfer[side], "total": sign * transfer["amount"], "entries": 1} for side, sign in [("payer", -1), ("payee", 1)]]

@application
def bank(env, args):
    transfers = env.read(native("stream", "json", name="transfers"), uid="transfers")
    transfers.write(native("table", "json", name="journal", schema="payer INT, payee INT, amount BIGINT"), uid="journal")
    balances = transfers.flat_map(entries).key_by(lambda entry: entry["account"]).fold(add, uid="add").map(lambda it: it[1])
    schema = "account INT, total BIGINT, entries BIGINT"
    balances.write(native("table", "json", name="balances", schema=schema, key=["account"]), uid="balances")
"""


@contextlib.contextmanager
def outages_ignored() -> Iterator[None]:
    try:
        yield
    except RefusalError as error:
        if not str(error).startswith(("502", "503")) or "cannot be read" in str(error):
            raise
    except (OSError, HTTPException):
        pass
    except psycopg.OperationalError as error:
        # Only a lost connection has no code.
        if error.sqlstate not in (None, "57P03"):
            raise


class Bank:
    def __init__(self, group: Group, rng: random.Random) -> None:
        self.group = group
        self.rng = rng
        self.user = Tenant(group.rest[0])
        self.is_closed = threading.Event()
        self.readings: dict[str, list[list[tuple[int, ...]]]] = {"reader": [], "follower": []}

    def retried(self, request: Callable[[], Any]) -> Any:
        answers = []

        def has_answer() -> bool:
            with outages_ignored():
                answers.append(request())
            return bool(answers)

        until(has_answer)
        return answers[0]

    def keep(self, work: Callable[[], None]) -> None:
        while not self.is_closed.wait(PAUSE_S):
            with outages_ignored():
                work()

    def transfer(self, rng: random.Random) -> None:
        records = [{name: rng.randrange(ACCOUNTS) for name in ("payer", "payee", "amount")} for _ in range(rng.randint(1, 60))]
        self.user.post("transfers", records)

    def note(self, who: str, rows: list[Any]) -> None:
        self.readings[who].append(sorted((row["account"], row["total"], row["entries"]) for row in rows))

    def read(self) -> None:
        self.note("reader", self.user.rows("balances"))
        with psycopg.connect(f"postgresql://{self.group.postgres}", autocommit=True) as port:
            self.readings["reader"].append(port.execute("SELECT account, total, entries FROM balances ORDER BY 1").fetchall())

    def follow(self) -> None:
        for rows in self.user.follow("balances"):
            self.note("follower", rows)
            if self.is_closed.is_set():
                return

    def catch_up(self) -> None:
        count = self.retried(lambda: self.user.call("streams"))["streams"][0]["next"]
        until(lambda: sum(row["entries"] for row in self.retried(lambda: self.user.rows("balances"))) > 2 * count)

    def kill_task_managers(self) -> None:
        for name in ("tm-1", "tm-2"):
            self.group.kill(name)
        assert self.retried(lambda: self.user.query("SELECT SUM(total) FROM balances")) == [[0]]
        for name in ("tm-1", "tm-2"):
            self.group.restart(name)

    def kill_leader(self) -> None:
        self.group.restart(f"jm-{self.retried(lambda: self.user.call('cluster/members'))['leader']}")

    def rescale(self) -> None:
        job = f"jobs/{self.retried(lambda: self.user.table('balances'))['job']['jobid']}"
        vertices = self.retried(lambda: self.user.call(job))["vertices"]
        wanted = self.rng.choice([count for count in (1, 2, 3) if count != vertices[-1]["parallelism"]])
        bounds = {
            it["id"]: {"parallelism": {"lowerBound": 1, "upperBound": min(wanted, it["maxParallelism"])}} for it in vertices
        }
        self.retried(lambda: self.user.call(f"{job}/resource-requirements", bounds, "PUT"))
        until(lambda: self.retried(lambda: self.user.call(job))["vertices"][-1]["parallelism"], wanted)

    def change_query(self) -> None:
        version = self.rng.randrange(10**9)
        statement = f"CREATE OR ALTER MATERIALIZED TABLE balances {FRESH} AS SELECT *, {version} AS version FROM ({BALANCES})"
        self.retried(lambda: self.user.run(statement, parallelism=2))
        if IS_LONG and self.readings["reader"]:
            self.is_closed.wait(self.rng.uniform(0, 3))
            self.rng.choice([self.kill_leader, self.kill_task_managers, self.catch_up])()
        until(lambda: {row["version"] for row in self.retried(lambda: self.user.rows("balances"))}, {version})

    def compare_tables(self) -> None:
        statement = "SELECT (SELECT SUM(entries) FROM balances) - 2 * COUNT(*) FROM journal"
        assert self.user.query(statement) == [[0]], "the tables of one job are of different moments"

    def run_python(self) -> None:
        project = self.group.folder / "bank"
        run("env", f"--chdir={project.parent}", BINARY, "new", "--lang", "python", project.name)
        (project / "app.py").write_text(APPLICATION)
        run(BINARY, "build", project)
        self.group.command("runtimes", "install", "python")
        self.group.command("run", "-d", "-p2", "-Dexecution.checkpointing.interval=200ms", project / "target/bundles/bank.mrb")
        until(lambda: bool(self.user.rows("balances")))

    def check(self) -> None:
        """A post whose answer was lost may be in the stream or not, so the stream says what the input was."""
        file = self.group.folder / "transfers.json"
        with self.user.open("streams/transfers") as stream:
            file.write_bytes(stream.read())
        oracle = duckdb.connect()
        oracle.execute("CREATE TABLE posted AS FROM read_json(?)", [str(file)])
        for who, readings in self.readings.items():
            counts = [sum(entries for *_, entries in rows) // 2 for rows in readings]
            assert counts == sorted(counts), f"the {who} has gone back"
            assert counts[0] < counts[-1]
            for count, rows in {(count, tuple(rows)) for count, rows in zip(counts, readings, strict=True)}:
                prefix = f"WITH transfers AS (FROM posted WHERE rowid < {count}) {BALANCES} ORDER BY account"
                assert list(rows) == oracle.execute(prefix).fetchall(), f"the {who} after {count} transfers"


@pytest.mark.parametrize("language", ["sql", "python"] if IS_LONG else ["sql"])
@pytest.mark.parametrize("seed", range(SEED, SEED + (2 if IS_LONG else 1)))
def test_every_reading_is_a_prefix_of_the_transfers(tmp_path: Path, language: str, seed: int) -> None:
    with Group(tmp_path) as group, ThreadPoolExecutor() as threads:
        bank = Bank(group, random.Random(seed))
        amounts = random.Random(f"amounts {seed}")
        bank.retried(lambda: bank.transfer(amounts))
        group.command("cluster", "backup", tmp_path / "backup")
        steps: list[Callable[[], None]] = [bank.kill_task_managers, bank.kill_leader, bank.rescale]
        work = [lambda: bank.transfer(amounts), bank.read, bank.follow]
        if language == "sql":
            bank.retried(lambda: bank.user.run(TRANSFERS.replace("TABLE", "TABLE IF NOT EXISTS")))
            bank.retried(lambda: bank.user.run("CREATE MATERIALIZED TABLE IF NOT EXISTS finished AS SELECT 1 AS n"))
            bank.change_query()
            steps.append(bank.change_query)
        else:
            bank.run_python()
            work.append(bank.compare_tables)
        steps *= 3 if IS_LONG else 1
        bank.rng.shuffle(steps)
        steps.append(lambda: group.restore(tmp_path / "backup"))
        running = [threads.submit(bank.keep, each) for each in work]
        try:
            for step in steps:
                print(step.__name__)
                step()
                bank.catch_up()
        finally:
            bank.is_closed.set()
        for each in running:
            each.result()
        bank.check()
        assert language != "sql" or bank.user.rows("finished") == [{"n": 1}]
