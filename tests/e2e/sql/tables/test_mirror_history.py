"""A stopped mirror outlasts the expiry of its jobs. The leader first adopts those that were started as plain jobs."""

import json
import tarfile
from pathlib import Path

from clients import Postgres
from mirrors import Cluster
from services import ROOT, until
from test_mirror import Mirror, database, psql

# Only the job that has ended last stays in the history, whatever the date is.
SHORT_HISTORY = ["-D", "jobstore.max-capacity=1"]
TABLE = "CREATE TABLE t (id int PRIMARY KEY, secret text); INSERT INTO t VALUES (1, 'x')"
EXCLUSION = "--exclude-column=t.secret"


def history(cluster: Cluster) -> set[str]:
    return {job["id"] for job in json.loads(cluster.sql.rest("jobs"))["jobs"]}


def end_a_job(cluster: Cluster, source: str, target: str) -> None:
    """Jobs expire when another one ends."""
    mirror = Mirror(cluster.sql, "passing")
    mirror.create(source, target, "--overwrite")
    mirror.run("remove")


def await_expiry(cluster: Cluster, jobs: set[str], source: str, target: str) -> None:
    def remaining() -> set[str]:
        end_a_job(cluster, source, target)
        return jobs & history(cluster)

    until(remaining, set())


def test_stopped_and_cancelled_mirrors_keep_their_positions_and_exclusions(postgres: Postgres, tmp_path: Path) -> None:
    shop, other, stopped, cancelled = (database(postgres, f"night_{name}") for name in ["shop", "other", "stop", "cancel"])
    psql(shop, TABLE)

    with Cluster(tmp_path, SHORT_HISTORY, {}) as cluster:
        Mirror(cluster.sql, "stopped").create(shop, stopped, EXCLUSION)
        Mirror(cluster.sql, "stopped").run("pause")

        # This one is a plain job, which the leader adopts while it runs.
        bundle = str(tmp_path / "mirror.mrb")
        Mirror(cluster.sql, "cancelled").create(shop, cancelled, EXCLUSION, "--sink=timeout=50s", "--bundle", bundle)
        cluster.command("run", "-d", "-Dexecution.checkpointing.interval=1 s", bundle)
        until(lambda: psql(cancelled, "SELECT to_regclass('t')"), ["t"])
        until(lambda: psql(stopped, "TABLE t") + psql(cancelled, "TABLE t"), ["1", "1"])
        row_versions = [psql(copy, "SELECT xmin FROM t") for copy in [stopped, cancelled]]

        mirrors = [Mirror(cluster.sql, name) for name in ["stopped", "cancelled"]]
        until(lambda: mirrors[1].request("GET")[1].get("jobId"), cluster.job())
        assert mirrors[1].status()["definition"]["sink"] == {"timeout": "50s"}
        cluster.command("cancel", "--keep-checkpoints", cluster.job())
        await_expiry(cluster, history(cluster), shop, other)

        psql(shop, "INSERT INTO t VALUES (2, 'y')")
        for mirror in mirrors:
            assert "Its replication slot retains" in mirror.run("describe")
            mirror.run("resume")
        until(lambda: psql(stopped, "TABLE t") + psql(cancelled, "TABLE t"), ["1", "2", "1", "2"])
        assert [psql(copy, "SELECT xmin FROM t WHERE id = 1") for copy in [stopped, cancelled]] == row_versions

        for mirror in mirrors:
            mirror.run("remove")
        until(lambda: json.loads(cluster.sql.rest("savepoints"))["savepoints"], [])


def test_a_stopped_mirror_of_release_0_7_is_adopted_before_its_job_expires(postgres: Postgres, tmp_path: Path) -> None:
    """`tests/released/make-mirror` has recorded the cluster."""
    shop, copy, other = (database(postgres, f"recorded_{name}") for name in ["shop", "copy", "other"])
    psql(shop, f"{TABLE}; CREATE TABLE salaries (id int PRIMARY KEY)")
    with tarfile.open(ROOT / "tests/released/fe61cee2/mirror.tar.gz") as archive:
        archive.extractall(tmp_path, filter="data")

    # The adoption has to read the job's bundle. While it cannot, none of the tenant's jobs expires.
    (bundle,) = (tmp_path / "data/blobs/default/bundles").iterdir()
    hidden = bundle.rename(tmp_path / "bundle")
    with Cluster(tmp_path, SHORT_HISTORY, {}) as cluster:
        (job,) = history(cluster)
        passing = Mirror(cluster.sql, "passing")
        passing.create(shop, other)
        cluster.command("cancel", cluster.job())
        assert job in history(cluster)

        hidden.rename(bundle)
        passing.run("remove")
        await_expiry(cluster, {job}, shop, other)

        cluster.restart()
        (adopted,) = json.loads(cluster.command("mirror", "list", "--json"))["mirrors"]
        assert (adopted["status"], adopted["jobId"], adopted["definition"]["exclude"]) == ("stopped", job, ["salaries"])
        assert "savepoint-" in adopted["savepoint"]

        # The recorded databases are gone, so the mirror starts over.
        mirror = Mirror(cluster.sql, adopted["name"])
        mirror.run("alter", "--from", shop, "--to", copy, "--overwrite", "--forget-renames")
        until(mirror.states, {"t": "streaming"})
        assert psql(copy, "TABLE t; SELECT to_regclass('salaries')") == ["", "1|x"]
        mirror.run("remove")
