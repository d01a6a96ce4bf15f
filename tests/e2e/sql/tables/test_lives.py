"""Random queries on changing tables, through kills, upgrades, ALTER, slow starts and expiry. PostgreSQL judges.

MILLRACE_LIVES is the number of lives. The seed in a test's name decides all about it but the timing.
"""

import json
import os
import random
import re
import sys
import threading
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
from clients import BINARY, Postgres, Sql, standalone, table
from services import ROOT, run, until

sys.path.append(str(ROOT / "tests/oracles/sql"))
from relations import Relations, TooLarge

SEEDS = range(int(os.environ.get("MILLRACE_LIVES", "3")))
TABLES = ["t1", "t2", "t3"]
COLUMNS = "id INT, k INT, v INT, n BIGINT, d DECIMAL(8, 2), s STRING, b BOOLEAN, dt DATE, unused STRING"
TTL_S = 2
# Whatever the order of their input, these give the same keys for a moment, and so can be written at least once.
KEYED = [
    "SELECT CAST(id AS VARCHAR(9)), v FROM t1 WHERE k > 0",
    "SELECT CAST(k * 9 + v AS VARCHAR(9)), COUNT(*) FROM t1 WHERE k * 9 + v IS NOT NULL GROUP BY CAST(k * 9 + v AS VARCHAR(9))",
]
GROUPS = "(SELECT k, COUNT(*) AS n, SUM(v) AS total FROM {} WHERE k IS NOT NULL GROUP BY k)"
EXPIRING = [
    f"SELECT k, n, total FROM {GROUPS.format('t1')} ORDER BY n DESC LIMIT 20",
    f"SELECT a.k, a.n, b.total FROM {GROUPS.format('t1')} a LEFT JOIN {GROUPS.format('t2')} b ON a.k = b.k ORDER BY a.n LIMIT 20",
    "SELECT t1.k, COUNT(*), SUM(t2.v) FROM t1 LEFT JOIN t2 ON t1.v = t2.v WHERE t1.k IS NOT NULL GROUP BY t1.k",
]


class Life:
    """A job with its own cluster and its own schema."""

    def __init__(self, seed: int, postgres: Postgres, folder: Path, interval: str) -> None:
        self.dice, self.postgres, self.folder, self.interval = random.Random(seed), postgres, folder, interval
        self.schema = f"life_{seed}"
        self.mode = ["upsert", "all"][seed // 3 % 2]
        self.cluster = ExitStack()
        self.boot()
        self.pg(f"CREATE SCHEMA {self.schema}")
        for name, function in [("min", "booland_statefunc"), ("max", "boolor_statefunc")]:
            self.pg(f"CREATE AGGREGATE {name} (bool) (sfunc = {function}, stype = bool)")
        columns = COLUMNS.replace("STRING", 'text COLLATE "C"')
        for name in TABLES:
            self.pg(f"CREATE TABLE {name} ({columns}, PRIMARY KEY (id)); ALTER TABLE {name} REPLICA IDENTITY FULL")
        self.pg("CREATE TABLE result (line text PRIMARY KEY, n bigint); CREATE TABLE added (LIKE result INCLUDING ALL)")
        self.change()

    def boot(self) -> None:
        self.sql = Sql(self.cluster.enter_context(standalone(self.folder, [f"--file-root={self.folder}"], {})), self.folder)

    def close(self) -> None:
        self.cluster.close()
        slots = f"SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name LIKE '{self.schema}\\_%'"
        until(lambda: self.pg(f"{slots} AND NOT active; {slots.replace('pg_drop_replication_slot', '')}"), [])

    def pg(self, statements: str) -> list[str]:
        return self.postgres.run(f"SET search_path = {self.schema}; {statements}")

    def change(self, keys: range = range(5)) -> None:
        def value(*choices: object) -> str:
            return "NULL" if self.dice.random() < 0.1 else str(self.dice.choice(choices))

        statements = []
        for _ in range(90):
            name, key = self.dice.choice(TABLES), self.dice.randrange(20) + 100 * keys.start
            row = [value(*keys), value(*range(1, 7)), value(*range(-1, 4)), value("0.5", "1.5", "-2.25")]
            row += [value("'a'", "'ab'", "'b'", "''"), value(True, False), value("DATE '2024-02-29'", "DATE '2024-03-01'")]
            upsert = f"INSERT INTO {name} VALUES ({key}, {', '.join(row)}) ON CONFLICT (id) DO UPDATE SET k = excluded.k, v = excluded.v"
            statements.append(self.dice.choice([upsert, upsert, f"DELETE FROM {name} WHERE id = {key}"]))
        self.pg(";".join(statements))

    def declarations(self, guarantee: str = "exactly-once") -> str:
        sources = [
            table(
                name,
                f"{COLUMNS}, PRIMARY KEY (id) NOT ENFORCED",
                f"{self.postgres.cdc(name)} schema-name={self.schema} slot.name={self.schema}_{name} changelog-mode={self.mode}",
            )
            for name in TABLES
        ]
        sinks = [
            table(
                name,
                "line STRING PRIMARY KEY NOT ENFORCED, n BIGINT",
                f"{self.postgres.jdbc(f'{self.schema}.{name}')} sink.delivery-guarantee={guarantee}",
            )
            for name in ("result", "added")
        ]
        return "".join(sources + sinks)

    def start(self, script: str, *flags: str) -> None:
        (self.folder / "script.sql").write_text(script)
        flags += ("-p", str(self.dice.randint(1, 3)), "-D", f"execution.checkpointing.interval={self.interval}")
        run(BINARY, "sql", "-m", self.sql.address, "-d", "-f", self.folder / "script.sql", *flags)

    def start_slowly(self, script: str) -> None:
        """A new slot waits for the transactions that are running."""
        slow = threading.Thread(target=self.pg, args=["DELETE FROM t1 WHERE id = 0; SELECT txid_current(), pg_sleep(2)"])
        slow.start()
        self.start(script)
        slow.join()

    def stop(self) -> tuple[str, str]:
        """Returns the flags with which a job resumes."""
        [job] = self.sql.jobs()
        said = run(BINARY, "stop", "-m", self.sql.address, job, "-p", self.folder / "savepoints")
        return "-D", "execution.state-recovery.path=" + re.findall(r"\S*/savepoints/[\w-]+", said)[-1]

    def kill(self) -> None:
        self.cluster.close()
        self.change()
        self.boot()

    def alter(self) -> None:
        self.pg("".join(f"ALTER TABLE {name} DROP IF EXISTS unused, ADD IF NOT EXISTS later int DEFAULT 7;" for name in TABLES))

    def converges(self, query: str, sink: str = "result") -> None:
        until(lambda: self.pg(f"TABLE {sink}"), self.pg(query))


def counted(seed: int, is_for_postgres: bool) -> str:
    """Returns a random query whose rows are texts, each with its number of copies."""
    query = Relations(seed, is_for_postgres).query(1)
    forms = {"decimal": "CAST({} AS DECIMAL(20, 2))", "bool": "CASE {0} WHEN TRUE THEN 1 WHEN FALSE THEN 0 END"}
    parts = [f"COALESCE(CAST({forms.get(term.kind, '{}').format(term.sql)} AS VARCHAR(99)), '-')" for term in query.columns]
    return f"SELECT line, COUNT(*) FROM (SELECT CONCAT_WS('/', {', '.join(parts)}) AS line FROM ({query.sql}) q) l GROUP BY line"


def random_queries(life: Life, seed: int) -> Iterator[tuple[str, str]]:
    """Yields the queries that PostgreSQL can answer, and that have rows, in both spellings."""
    for each in range(seed * 100, seed * 100 + 100):
        try:
            if life.pg(counted(each, True)):
                yield counted(each, False), counted(each, True)
        except (RuntimeError, TooLarge):
            continue


@pytest.mark.parametrize("seed", [seed for seed in SEEDS if seed % 3 != 2])
def test_a_result_stays_exact(postgres: Postgres, tmp_path: Path, seed: int) -> None:
    is_at_least_once = seed % 3 == 0
    with closing(Life(seed, postgres, tmp_path, "1h" if is_at_least_once else "300ms")) as life:
        query, judge = (KEYED[seed // 6 % len(KEYED)],) * 2 if is_at_least_once else next(random_queries(life, seed))
        script = life.declarations("at-least-once" if is_at_least_once else "exactly-once") + f"INSERT INTO result {query};"
        life.start_slowly(script)
        life.converges(judge)
        for event in life.dice.sample(["kill", "upgrade", "alter"], 3):
            if event == "kill":
                run(BINARY, "checkpoints", "-m", life.sql.address, *life.sql.jobs(), "--trigger")
                life.change()
                life.converges(judge)
                life.kill()
            elif event == "alter":
                life.alter()
            else:
                resumes = life.stop()
                added = f"SELECT COALESCE(s, '-'), SUM(v) FROM {re.findall(r't[123]', query)[0]} GROUP BY COALESCE(s, '-')"
                with pytest.raises(RuntimeError, match="rebuild the result"):
                    life.start(f"{script} INSERT INTO added {added}", *resumes)
                life.start(script, *resumes)
            life.change()
            life.converges(judge)


@pytest.mark.parametrize("seed", [seed for seed in SEEDS if seed % 3 == 2])
def test_a_result_stays_sound_when_state_expires(postgres: Postgres, tmp_path: Path, seed: int) -> None:
    def rows() -> list[tuple[int, int, int | None]]:
        counts: Counter[tuple[int, int, int | None]] = Counter()
        for file in (tmp_path / "out").glob("part*"):
            for event in map(json.loads, file.read_text().splitlines()):
                row = event["after"] or event["before"]
                counts[row["k"], row["n"], row["total"]] += 1 if event["after"] else -1
        return list(counts.elements())

    def settle(mark: int) -> None:
        """A group comes and goes at once, and another stays, behind all that came before."""
        life.pg(
            f"INSERT INTO t1 (id, k, v) VALUES (-1, -1, 1); DELETE FROM t1 WHERE id = -1; INSERT INTO t1 (id, k) VALUES ({mark}, {mark})"
        )
        until(lambda: mark in [k for k, _, _ in rows()])

    with closing(Life(seed, postgres, tmp_path, "300ms")) as life:
        query = EXPIRING[seed // 3 % len(EXPIRING)]
        script = life.declarations() + table(
            "o", "k INT, n BIGINT, total INT", "connector=filesystem path=out format=debezium-json"
        )
        script += f"INSERT INTO o {query}"
        life.start(f"SET 'table.exec.state.ttl' = '{TTL_S} s'; {script}")
        settle(10_000)
        # The groups of the first keys expire, while others keep the operators behind them alive.
        for _ in range(4):
            life.change(range(5, 8))
            time.sleep(TTL_S / 3)
        if life.dice.random() < 0.5:
            life.start(script, *life.stop())
        life.change()
        settle(10_001)
        until(lambda: -1 not in [k for k, _, _ in rows()])
        found = rows()
        assert all(n > 0 and (total is None or total > 0) for _, n, total in found), found
        # A top-N knows the key of a group that comes again. The sink of a bare aggregate needs a primary key for that.
        assert "LIMIT" not in query or len(found) == len({k for k, _, _ in found}), found
