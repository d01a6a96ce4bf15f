"""The leader is killed at random moments of a mirror's changes, and the next one completes them."""

import os
import random
from pathlib import Path
from typing import Any

from clients import Postgres
from mirrors import SEED, Cluster
from services import until
from test_mirror import database, psql
from test_mirror_named import SLOTS, TABLES, Named

ROUNDS = int(os.environ.get("MILLRACE_ROUNDS", "5"))
# Most changes end within this time.
KILL_WITHIN_S = 2.5


def test_every_accepted_change_is_completed(postgres: Postgres, tmp_path: Path) -> None:
    shop, copy = database(postgres, "killed"), database(postgres, "killed_copy")
    psql(shop, TABLES)
    rng = random.Random(SEED)
    rows = "SELECT id, mail FROM t"

    def change(method: str, path: str, body: object = None) -> tuple[int, Any]:
        psql(shop, "INSERT INTO t SELECT max(id) + 1, 'm', 's' FROM t")
        code, answer = Named(cluster.sql, "killed").request(method, f"{path}wait=false", body)
        assert code == 202, answer
        cluster.kill_within(KILL_WITHIN_S, rng)

        mirror = Named(cluster.sql, "killed")
        until(lambda: mirror.request("GET")[1].get("status") not in ["changing", "restarting"])
        return mirror.request("GET")

    def check_runs(method: str, path: str, body: object = None) -> None:
        _, mirror = change(method, path, body)
        assert (mirror["status"], mirror["error"]) == ("running", None)
        assert cluster.sql.jobs() == [mirror["jobId"]]
        until(lambda: psql(copy, rows), psql(shop, rows))

    with Cluster(tmp_path, [], {}) as cluster:
        for _ in range(ROUNDS):
            check_runs("POST", "?overwrite=true&", {"from": shop, "to": copy})
            check_runs("PATCH", "?", {"excludeColumns": ["t.secret"]})
            check_runs("POST", "/resync?", {"tables": ["t"]})
            until(lambda: psql(copy, "SELECT count(secret) FROM t"), ["0"])

            assert change("POST", "/stop?")[1]["status"] == "stopped"
            assert cluster.sql.jobs() == []
            check_runs("POST", "/resume?")

            assert change("DELETE", "?")[0] == 404
            assert psql(shop, SLOTS) + cluster.sql.jobs() == []
