"""The suite `kubernetes`: follows docs/operate/kubernetes.md, and disturbs a job whose output must be exact. `run` starts it."""

import base64
import contextlib
import json
import ssl
import subprocess
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import load
import suite
from suite import Api, Job, sh, until

NODE = "10.244.0.1"
# It needs no files, and sends records between its TaskManagers.
QUERY = "--query q0x --rate 100"
VALUES = {
    "image": {"pullPolicy": "Never"},
    "taskManager": {"slots": 1, "resources": {"requests": {"cpu": "50m"}}},
    "options": {
        "resourcemanager.taskmanager-timeout": "5 s",
        "heartbeat.timeout": "10 s",
        "http.allowed-origins": f"http://{NODE}:{load.PORT}",
    },
    "ingress": {"host": "millrace.example"},
}


def follow(heading: str, **variables: str) -> str:
    return suite.follow("operate/kubernetes.md", heading, **variables)


def kubectl(arguments: str) -> str:
    return sh(f"kubectl -n millrace {arguments}")


def get(what: str) -> Any:
    return json.loads(kubectl(f"get -o json {what}"))


def pods(name: str = "millrace", component: str = "taskmanager") -> dict[str, Any]:
    """Returns the pods of a release by name, but for those that have failed."""
    found = get(f"pods -l app.kubernetes.io/name={name},app.kubernetes.io/component={component}")["items"]
    return {pod["metadata"]["name"]: pod for pod in found if pod["status"]["phase"] != "Failed"}


def connect(name: str, tls: ssl.SSLContext | None = None) -> Api:
    token = base64.b64decode(get(f"secret {name}-admin")["data"]["token"]).decode()
    return Api(f"{'https' if tls else 'http'}://{get(f'service {name}-rest')['spec']['clusterIP']}:8081", token, tls)


@dataclass
class Cluster:
    job: Job
    tries_manifests: bool = False

    def status(self) -> Any:
        return json.loads(self.job.api.millrace("cluster status --json"))

    def has_voters(self, count: int) -> None:
        def look() -> bool:
            with contextlib.suppress(AssertionError):
                return [member["role"] in ("leader", "voter") for member in self.status()["members"]] == [True] * count
            return False

        until(f"{count} voters", look)

    def replaces(self, pod: str) -> None:
        until(f"a successor of {pod}", lambda: pod not in (found := pods()) and len(found) == 2)


def output() -> Path:
    volume = get("pvc millrace-shared")["spec"]["volumeName"]
    return Path(get(f"pv {volume}")["spec"]["local"]["path"]) / "tally"


def run_tally(api: Api) -> Job:
    follow("Run a job", MILLRACE_JOBMANAGER=api.url, MILLRACE_TOKEN=api.token)
    job = api.newest_job()
    job.makes_progress()
    return job


def begin() -> Cluster:
    Path("values.yaml").write_text(json.dumps(VALUES))
    follow("Install")
    follow("Log in")
    assert not pods(), "no TaskManager runs before there is a job"
    job = run_tally(connect("millrace"))
    assert len(pods()) == 2
    return Cluster(job)


def kill_taskmanager(cluster: Cluster) -> None:
    """A TaskManager is killed: the job restarts, and says why."""
    name, pod = min(pods().items())
    suite.kill(lambda process: pod["metadata"]["uid"] in (process / "cgroup").read_text())
    cluster.job.says("was lost", f"the pod {name} exited with code 137")
    cluster.job.makes_progress()
    cluster.replaces(name)
    assert cluster.job.restarts() > 0


def delete_taskmanagers(cluster: Cluster) -> None:
    """One TaskManager's pod is deleted, then all at once."""
    with cluster.job.undisturbed():
        for count in (1, 2):
            names = sorted(pods())[:count]
            kubectl(f"delete pod {' '.join(names)}")
            cluster.replaces(names[0])
            cluster.job.makes_progress()


def evict(cluster: Cluster) -> None:
    """`kubectl drain` evicts the TaskManagers. Their successors exist while they still run."""
    old = set(pods())
    with cluster.job.undisturbed():
        command = ["kubectl", "drain", "node", "--delete-emptydir-data", "--pod-selector=app.kubernetes.io/component=taskmanager"]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as drain:
            # The only node is cordoned, so the successors cannot start before this has been seen.
            until("two successors beside the old pods", lambda: old < (found := set(pods())) and len(found) == 4)
            kubectl("uncordon node")
        assert drain.returncode == 0
        cluster.replaces(min(old))


def delete_leader(cluster: Cluster) -> None:
    """The leader's pod is deleted. The next leader keeps the TaskManagers."""
    before, task_managers = cluster.status(), set(pods())
    with cluster.job.undisturbed():
        kubectl(f"delete pod millrace-jobmanager-{before['leader']}")
        kubectl("rollout status statefulset/millrace-jobmanager")
        cluster.has_voters(3)
    assert cluster.status()["term"] > before["term"] and set(pods()) == task_managers


def lose_volume(cluster: Cluster) -> None:
    """A JobManager is deleted with its volume, and comes back as a voter."""
    volume = get("pvc data-millrace-jobmanager-2")["spec"]["volumeName"]
    with cluster.job.undisturbed():
        follow("Replace a JobManager's disk")
        kubectl("wait --for condition=Ready --timeout 5m pod/millrace-jobmanager-2")
        cluster.has_voters(3)
    assert get("pvc data-millrace-jobmanager-2")["spec"]["volumeName"] != volume


def resize_group(cluster: Cluster) -> None:
    """The group grows to five and shrinks to three. The TaskManagers stay."""
    task_managers = set(pods())
    with cluster.job.undisturbed():
        for replicas in (5, 3):
            follow("Change the number of JobManagers", REPLICAS=str(replicas))
            cluster.has_voters(replicas)
    assert set(pods()) == task_managers


def upgrade(cluster: Cluster) -> None:
    """`helm upgrade` to the next release replaces all pods, TaskManagers one at a time, and raises the cluster's version."""
    version = cluster.status()["cluster-version"]
    counts = []

    def is_over() -> bool:
        return [pod["spec"]["containers"][0]["image"] for pod in pods().values()] == ["millrace:next"] * 2

    with cluster.job.undisturbed(), suite.repeating(lambda: counts.append(len(pods()))):
        follow("Upgrade", VERSION="next")
        until("new TaskManagers", is_over)
        until("the next version", lambda: cluster.status()["cluster-version"] == version + 1)
    assert (min(counts), max(counts)) == (2, 3), counts


def autoscale(cluster: Cluster) -> None:
    """The input of a second job triples and falls: pods come and go."""
    with cluster.job.undisturbed():
        load.follow_the_load(cluster.job.api, NODE, lambda: len(pods()))


@contextlib.contextmanager
def s3_server() -> Iterator[None]:
    identity = {"name": "test", "credentials": [{"accessKey": "access", "secretKey": "secret"}], "actions": ["Admin"]}
    Path("s3").mkdir()
    Path("s3/users.json").write_text(json.dumps({"identities": [identity]}))
    command = f"""weed server -ip={NODE} -ip.bind={NODE} -dir=. -filer -s3 -s3.config=users.json -s3.iam=false -master.telemetry=false
        -s3.port.iceberg=0 -s3.port.lance=0 -volume.max=20 -volume.minFreeSpace=0 -master.volumeSizeLimitMB=64""".split()
    with Path("s3/log").open("w") as log, subprocess.Popen(command, cwd="s3", stdout=log, stderr=log) as server:
        try:
            # A bucket is a folder of the filer.
            bucket = urllib.request.Request(f"http://{NODE}:8888/buckets/bucket/", method="POST")
            until("a bucket", lambda: urllib.request.urlopen(bucket, timeout=5))
            yield
        finally:
            server.kill()


def neighbour(cluster: Cluster) -> None:
    """A second release in the namespace, with S3 and TLS. Its job says why its pods do not run, until they do."""
    name, task_managers = "other-millrace", set(pods())
    s3 = {"url": "s3://bucket/other", "endpoint": f"http://{NODE}:8333", "region": "local", "pathStyle": True}
    values = {
        "storage": {"s3": s3 | {"credentialsSecret": "s3"}},
        "tls": {"restSecret": "rest-tls", "internalSecret": "internal-tls"},
    }
    Path("other.yaml").write_text(json.dumps(values | {"jobManager": {"replicas": 1}, "ingress": {"host": ""}}))

    def configure(settings: str = "") -> None:
        sh(
            f"helm upgrade --install other deploy/helm/millrace -n millrace --reset-values -f values.yaml -f other.yaml {settings}"
        )
        kubectl(f"rollout status statefulset/{name}-jobmanager")

    with s3_server(), cluster.job.undisturbed():
        follow("S3", ACCESS_KEY="access", SECRET_KEY="secret")
        follow("TLS", NAME=name)
        configure("--set taskManager.podSpec.nodeSelector.disk=gold")
        tls = ssl.create_default_context(cafile="certs/rest/ca.crt")
        # The node has no DNS for Services.
        tls.check_hostname = False
        api = connect(name, tls)
        command = ["kubectl", "-n", "millrace", "port-forward", f"service/{name}-rest", "8443:8081"]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as forward:
            try:
                local = Api("https://localhost:8443", api.token, tls)
                local.get("/overview")
                local.millrace("run -d -p 2 -D execution.checkpointing.interval=1s target/bundles/nexmark.mrb -- " + QUERY)
            finally:
                forward.terminate()
        job = api.newest_job()
        job.says("is pending: Unschedulable", "node affinity/selector")
        configure(r"--set 'options.kubernetes\.container\.image\.ref=missing:1'")
        job.says("is pending: ErrImageNeverPull", "missing:1")
        configure("--set taskManager.resources.requests.memory=12Mi,taskManager.resources.limits.memory=12Mi")
        job.says("was OOMKilled")
        kubectl("create quota pods --hard=pods=1")
        job.says("could not be started", "exceeded quota")
        kubectl("delete quota pods")
        configure()
        job.makes_progress()
        until("two TaskManagers", lambda: len(pods(name)) == 2)
        sh("helm uninstall other -n millrace")
        until("the pods to go with their release", lambda: not get(f"pods -l app.kubernetes.io/name={name}")["items"])
    assert set(pods()) == task_managers


def fixed_number(cluster: Cluster) -> None:
    """The release changes to a Deployment of TaskManagers: the driver's pods go."""
    with cluster.job.undisturbed():
        for replicas, owner in [("2", "ReplicaSet"), ("null", "ServiceAccount")]:
            command = "helm upgrade millrace deploy/helm/millrace -n millrace --reset-then-reuse-values"
            sh(f"{command} --set taskManager.replicas={replicas}")
            kubectl("rollout status statefulset/millrace-jobmanager")
            are_owned_by(owner)
            cluster.job.makes_progress()


def are_owned_by(kind: str) -> None:
    until(f"pods of a {kind}", lambda: [pod["metadata"]["ownerReferences"][0]["kind"] for pod in pods().values()] == [kind] * 2)


def manifests(cluster: Cluster) -> None:
    """`deploy/kubernetes` runs a job too, through a rolling restart of its TaskManagers."""
    # The docs use the same namespace for both ways, so this has to wait for the end.
    cluster.tries_manifests = True


def without_helm() -> None:
    kubectl("delete namespace millrace")
    follow("Without Helm")
    job = run_tally(connect("millrace"))
    with job.undisturbed():
        kubectl("rollout restart deployment/millrace-taskmanager")
        kubectl("rollout status deployment/millrace-taskmanager")
        until("the old pods to go", lambda: len(pods()) == 3)
    suite.stop_tally(job, output())


def end(cluster: Cluster) -> None:
    suite.stop_tally(cluster.job, output())
    until("all TaskManagers to go", lambda: not pods())
    follow("Uninstall")
    until("all pods to go", lambda: not get("pods")["items"])
    if cluster.tries_manifests:
        without_helm()


if __name__ == "__main__":
    planned = [delete_taskmanagers, evict, delete_leader, lose_volume, resize_group, upgrade]
    suite.main("kubernetes", begin, [kill_taskmanager, *planned, autoscale, neighbour, fixed_number, manifests], end)
