"""A mirror never overwrites its own source or shares a slot, whatever the host names and the clusters are."""

from pathlib import Path

import pytest
from clients import Postgres, Sql, standalone
from services import until
from test_mirror import Mirror, database, psql

TABLE = "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)"


def alias(url: str) -> str:
    """Returns a host name for the same server that only the resolver recognizes."""
    return url.replace("127.0.0.1", "127.1")


def test_a_chain_works_but_nothing_leads_back_to_its_source(sql: Sql, postgres: Postgres) -> None:
    first, second, third = (database(postgres, f"chain_{position}") for position in range(3))
    psql(first, TABLE)
    psql(second, TABLE)
    upper, lower, back = (Mirror(sql, f"chain_{name}") for name in ["upper", "lower", "back"])
    # This one owns no tables.
    lower.create(second, third, "--sink=pause-tables=false")
    upper.create(first, second, "--overwrite")
    psql(first, "INSERT INTO t VALUES (2)")
    until(lambda: psql(third, "TABLE t"), ["1", "2"])

    for source, target in [(second, first), (third, second), (third, first)]:
        with pytest.raises(RuntimeError, match="--from and --to are swapped"):
            back.create(alias(source), alias(target), "--overwrite")
    with pytest.raises(RuntimeError, match="the target is the source of the mirror"):
        back.create(second, first, "--overwrite", "--sink=take-over=true")
    with pytest.raises(RuntimeError, match="the same database"):
        back.create(third, alias(third), "--overwrite")
    assert psql(third, "TABLE pg_publication") == []

    lower.run("remove")
    upper.run("remove")
    assert not sql.jobs()


def test_a_slot_is_not_shared_through_an_alias_or_another_cluster(sql: Sql, postgres: Postgres, tmp_path: Path) -> None:
    shop, copy, other = (database(postgres, f"slotted_{name}") for name in ["shop", "copy", "other"])
    psql(shop, TABLE)
    slot = "--source=slot=slotted"
    mirror = Mirror(sql, "slotted")
    mirror.create(shop, copy, slot)

    with standalone(tmp_path, [], {}) as address:
        nearby, elsewhere = Mirror(sql, "nearby"), Mirror(Sql(address, tmp_path), "elsewhere")
        with pytest.raises(RuntimeError, match="--from and --to are swapped"):
            elsewhere.create(copy, shop, "--overwrite")
        is_active = "SELECT active FROM pg_replication_slots WHERE slot_name = 'slotted'"
        until(lambda: psql(shop, is_active), ["t"])
        with pytest.raises(RuntimeError, match="is in use"):
            elsewhere.create(shop, other, slot)

        mirror.run("pause")
        until(lambda: psql(shop, is_active), ["f"])
        for rival in [nearby, elsewhere]:
            with pytest.raises(RuntimeError, match="belongs to a stopped mirror"):
                rival.create(alias(shop), other, slot)

    mirror.run("remove")
    assert psql(shop, is_active) == []
