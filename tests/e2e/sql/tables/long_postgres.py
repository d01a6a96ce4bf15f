"""A mirror into PostgreSQL shows only whole transactions, through kills. `just acceptance postgres` runs this."""

import contextlib
import random
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import pytest
from clients import Postgres
from mirrors import ACCOUNTS, SEED, TABLES, Cluster, difference, initialize, load
from services import until
from test_mirror import database, psql

KILLS = 10
# One statement has one snapshot. Each of pgbench's transactions adds the same amount to all four sums.
READING = """
    SELECT (SELECT count(*) FROM pgbench_accounts), (SELECT count(*) FROM pgbench_history),
        (SELECT coalesce(sum(abalance), 0) FROM pgbench_accounts), (SELECT coalesce(sum(tbalance), 0) FROM pgbench_tellers),
        (SELECT coalesce(sum(bbalance), 0) FROM pgbench_branches), (SELECT coalesce(sum(delta), 0) FROM pgbench_history)
"""


class Reading(NamedTuple):
    accounts: int
    transactions: int
    sums: list[int]


def read(url: str) -> Reading:
    accounts, transactions, *sums = map(int, psql(url, READING)[0].split("|"))
    return Reading(accounts, transactions, sums)


def catch_up(url: str, copied: Callable[[], int]) -> None:
    """Waits until the copy has as many transactions as the database has now."""
    wanted = read(url).transactions
    until(lambda: copied() >= wanted)


@contextlib.contextmanager
def watch(url: str) -> Iterator[Callable[[], int]]:
    """Checks one reading after another during the block. Yields a function that returns the newest number of transactions."""
    readings, done = [read(url)], threading.Event()

    def check() -> None:
        while not done.wait(0.05):
            last, found = readings[-1], read(url)
            assert len(set(found.sums)) == 1, f"{found} follows {last}"
            assert found.accounts == ACCOUNTS and found.transactions >= last.transactions, f"{found} follows {last}"
            readings.append(found)

    with ThreadPoolExecutor(1) as pool:
        reader = pool.submit(check)

        def transactions() -> int:
            if reader.done():
                reader.result()
            return readings[-1].transactions

        try:
            yield transactions
        finally:
            done.set()
        reader.result()
    print(f"{len(readings)} readings have seen {len({it.transactions for it in readings})} states")


@pytest.mark.parametrize("seed", range(SEED, SEED + 3))
def test_the_sums_of_pgbench_agree_at_every_reading(seed: int, tmp_path: Path, postgres: Postgres) -> None:
    rng = random.Random(seed)
    shop, copy = database(postgres, f"sums_{seed}"), database(postgres, f"sums_copy_{seed}")
    initialize(shop)
    mirror = f"sums_{seed}"
    with Cluster(tmp_path, [], {}) as cluster, contextlib.ExitStack() as loading:
        loading.enter_context(load(shop, seed))
        cluster.command("mirror", "create", mirror, "--from", shop, "--to", copy)
        cluster.kill_within(1, rng)
        # The tables appear one by one, as their snapshots end.
        until(lambda: psql(copy, "SELECT tablename FROM pg_tables WHERE tablename LIKE 'pgbench%'"), sorted(TABLES))
        until(lambda: psql(copy, "SELECT count(*) FROM pgbench_tellers"), ["10"])
        until(lambda: read(copy).accounts, ACCOUNTS)
        catch_up(shop, lambda: read(copy).transactions)
        with watch(copy) as transactions:
            for _ in range(KILLS):
                cluster.kill_within(2, rng)
                # Otherwise the next kill may hit the recovery.
                if rng.random() < 0.7:
                    catch_up(shop, transactions)
            loading.close()
            catch_up(shop, transactions)
        for name in TABLES:
            assert difference(psql(copy, f"TABLE {name}"), psql(shop, f"TABLE {name}")) == {}, name
        assert cluster.command("mirror", "verify", mirror).count("equal") == len(TABLES)
        cluster.command("mirror", "remove", mirror)
