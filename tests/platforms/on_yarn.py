"""The suite `yarn`: follows docs/operate/yarn.md, and disturbs a job whose output has to be exact. `run` starts it."""

import json
import os
import subprocess
from pathlib import Path
from typing import Any

import load
import suite
from suite import Api, Job, sh, until

# Text that YARN or a shell would change if it were part of a launch command.
AWKWARD = """a "b" 'c' $HOME ${USER} {{PWD}} <LOG_DIR> `d` \\ é"""
OPTIONS = {
    "resourcemanager.taskmanager-timeout": "5 s",
    "heartbeat.timeout": "10 s",
    "jobmanager.memory.process.size": "768 mb",
    "taskmanager.memory.process.size": "768 mb",
    "http.allowed-origins": f"http://127.0.0.1:{load.PORT}",
    "traces.reporter.otel.service.name": AWKWARD,
}


def follow(heading: str, **variables: str) -> str:
    return suite.follow("operate/yarn.md", heading, **variables)


def status() -> Any:
    return json.loads(sh('millrace yarn status "$SHARED/orders" --json'))


def containers(role: str = "taskmanager") -> set[str]:
    return {container["id"] for container in status()["containers"] if container["role"] == role}


def kill(container: str) -> None:
    suite.kill(lambda process: f"CONTAINER_ID={container}".encode() in (process / "environ").read_bytes().split(b"\0"))


def start() -> Api:
    follow("Start", MILLRACE_CONFIG="options.toml")
    follow("Log in")
    return Api(status()["url"], Path("shared/orders/service/admin-token").read_text())


def refused(command: str, reason: str) -> None:
    done = subprocess.run(["bash", "-c", f"millrace {command}"], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and reason in done.stderr, done


def begin() -> Job:
    Path("shared/data").mkdir(parents=True)
    os.environ |= {"SHARED": str(Path("shared").absolute()), "RESOURCE_MANAGER": "http://localhost:8088", "USER": "root"}
    Path("options.toml").write_text("".join(f'"{key}" = {json.dumps(value)}\n' for key, value in OPTIONS.items()))
    api = start()
    assert AWKWARD in [option["value"] for option in api.get("/jobmanager/config")]
    assert not containers(), "no TaskManager runs before there is a job"
    follow("Run a job")
    job = api.newest_job()
    job.makes_progress()
    assert len(containers()) == 2
    return job


def mistakes(job: Job) -> None:
    """A second start, another folder of the same name and a wrong address change nothing."""
    with job.undisturbed():
        refused('yarn start "$SHARED/orders" --resourcemanager "$RESOURCE_MANAGER" --name other', "already running")
        refused('yarn start "$SHARED/copy/orders" --resourcemanager "$RESOURCE_MANAGER"', "another service")
        refused('yarn start "$SHARED/new" --resourcemanager http://localhost:8042', "Services API")
        refused('yarn stop "$SHARED/copy/orders"', "has no cluster")


def strangers(job: Job) -> None:
    """A TaskManager without the cluster's certificate cannot register, and a second JobManager leaves the addresses alone."""
    service, url = Path("shared/orders/service"), status()["url"]
    with job.undisturbed():
        refused(f"taskmanager --jobmanager @{service}/rpc-address -D taskmanager.registration.timeout=2s", "JobManager")
        sh('NM_HOST=other timeout 5 millrace yarn jobmanager "$SHARED/orders" || test $? = 124')
    assert status()["url"] == url and len(job.api.get("/taskmanagers")["taskmanagers"]) == 2


def kill_taskmanager(job: Job) -> None:
    """A TaskManager is killed, more often than YARN tolerates by default: the job restarts, and names the container."""
    for _ in range(4):
        container = min(containers())
        kill(container)
        job.says("was lost", f"the container {container} has ended")
        job.makes_progress()
    until("two containers", lambda: len(containers()) == 2)


def kill_jobmanager(job: Job) -> None:
    """The JobManager is killed. The next one has other ports, as on another node, and takes over the running tasks."""
    (container,), task_managers, restarts = containers("jobmanager"), containers(), job.restarts()
    Path("shared/orders/service/rpc-address").write_text("localhost:8088")
    kill(container)
    job.api.url = until("another JobManager", lambda: None if container in containers("jobmanager") else status()["url"])
    job.makes_progress()
    assert containers() == task_managers and job.restarts() <= restarts


def drain(job: Job) -> None:
    """`millrace cluster drain` moves the tasks of a TaskManager to a new container."""
    before = containers()
    with job.undisturbed():
        job.api.millrace(f"cluster drain {job.api.get('/taskmanagers')['taskmanagers'][0]['id']}")
        until("a successor", lambda: len(now := containers()) == 2 and now != before)


def full_queue(job: Job) -> None:
    """A job that needs more containers than YARN has says so. When it is cancelled, its containers go."""
    with job.undisturbed():
        job.api.millrace('run -d -p 9 target/bundles/tally.mrb -- --output "$SHARED/data/large"')
        large = job.api.newest_job()
        until("the node to be full", lambda: len(containers()) >= 7)
        large.says("YARN has not granted a container yet")
        job.api.millrace(f"cancel {large.id}")
        until("the containers to go", lambda: len(containers()) == 2)


def autoscale(job: Job) -> None:
    """The input of a second job triples and falls: containers come and go."""
    with job.undisturbed():
        load.follow_the_load(job.api, "127.0.0.1", lambda: len(containers()))


def restart(job: Job) -> None:
    """The service is stopped and started: the job resumes."""
    follow("Stop")
    assert status()["state"] == "STOPPED"
    job.api = start()
    job.makes_progress()


def end(job: Job) -> None:
    suite.stop_tally(job, Path("shared/data/tally"))
    until("all TaskManagers to go", lambda: not containers())
    follow("Stop")
    assert status()["containers"] == []


if __name__ == "__main__":
    suite.main(
        "yarn", begin, [mistakes, strangers, kill_taskmanager, kill_jobmanager, drain, autoscale, full_queue, restart], end
    )
