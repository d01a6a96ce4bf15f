"""One batch of small rows touches more state than a sandbox has memory."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from clients import Sql, standalone, table

KEYS = 400
# The state of all keys has 80 MB.
KEY_BYTES = 200_000
NUMBERS = "connector=datagen fields.n.kind=sequence fields.n.start=0 fields.n.end="


@pytest.fixture(scope="module")
def small_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with standalone(tmp_path_factory.mktemp("small"), ["-Dtaskmanager.sandbox.memory=64mb"], {}) as address:
        yield address


def rows(per_key: int) -> str:
    """Returns long rows for each key, and then a short one."""
    long_rows = KEYS * per_key
    text = f"REPEAT('x', IF(n < {long_rows}, {KEY_BYTES // per_key}, 0))"
    key = f"IF(n < {long_rows}, n / {per_key}, n - {long_rows})"
    numbers = table("numbers", "n BIGINT", f"{NUMBERS}{long_rows + KEYS - 1}")
    return f"{numbers} CREATE VIEW t AS SELECT n, {key} AS k, {text} AS s FROM numbers;"


@pytest.mark.parametrize(
    ("per_key", "query", "expected"),
    [
        (1, "SELECT MAX(s) AS s FROM t GROUP BY k", KEYS * KEY_BYTES),
        (1, "SELECT s FROM t QUALIFY ROW_NUMBER() OVER (PARTITION BY k ORDER BY n DESC) = 1", 0),
        (80, "SELECT s FROM t QUALIFY ROW_NUMBER() OVER (PARTITION BY k ORDER BY n) <= 80", KEYS * KEY_BYTES),
    ],
)
def test_caches_stay_within_the_sandbox(small_cluster: str, tmp_path: Path, per_key: int, query: str, expected: int) -> None:
    script = f"{rows(per_key)} SELECT SUM(CHAR_LENGTH(s)) FROM ({query})"
    assert Sql(small_cluster, tmp_path).rows("SET 'parallelism.default' = '1';" + script) == [[expected]]
