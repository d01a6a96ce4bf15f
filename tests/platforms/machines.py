"""A cluster of three JobManagers and some TaskManagers, each a process that a suite starts and ends itself."""

import atexit
import contextlib
import itertools
import json
import secrets
import signal
import subprocess
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from suite import PASSING, PATIENCE_S, Api, until

RPC_PORT, REST_PORT = 6123, 8081


@dataclass
class Machine:
    name: str
    host: str
    arguments: list[str] = field(default_factory=list)
    # The command that enters the machine's network, if it has its own.
    enter: Sequence[str] = ()
    process: subprocess.Popen[bytes] | None = None

    def start(self, binary: str = "millrace") -> None:
        with Path(f"{self.name}.log").open("ab") as log:
            self.process = subprocess.Popen([*self.enter, binary, *self.arguments], stdout=log, stderr=log)

    def end(self, how: signal.Signals = signal.SIGKILL) -> None:
        if self.process:
            assert self.process.poll() is None, f"{self.name} has ended by itself: see {self.name}.log"
            self.process.send_signal(how)
            self.process.wait(PATIENCE_S)
            self.process = None

    def url(self) -> str:
        return f"http://{self.host}:{REST_PORT}"


def on_loopback(name: str, number: int) -> Machine:
    return Machine(name, f"127.0.1.{number}")


class Members(Api):
    """A client that asks the next JobManager after a request has failed."""

    def __init__(self, members: Sequence[Machine], token: str) -> None:
        self.urls = itertools.cycle([member.url() for member in members])
        super().__init__(next(self.urls), token)

    def text(self, path: str, body: str | None = None, key: str | None = None) -> str:
        try:
            return super().text(path, body, key)
        except PASSING:
            self.url = next(self.urls)
            raise


class Cluster:
    def __init__(
        self, task_managers: int, slots: int, options: dict[str, str], place: Callable[[str, int], Machine] = on_loopback
    ) -> None:
        self.members = [place(f"jm{number}", number) for number in (1, 2, 3)]
        self.workers = [place(f"tm{number}", 10 + number) for number in range(1, task_managers + 1)]
        self.machines = self.members + self.workers
        self.admin = Members(self.members, f"mrt_{secrets.token_hex(16)}")
        folders = {
            "high-availability.storageDir": str(Path("data/shared").absolute()),
            # Otherwise each of the processes would compile the same code on the same few processors.
            "taskmanager.sandbox.compile.cache": str(Path("compiled").absolute()),
        }
        security = {"security.authentication.admin-token": self.admin.token, "security.authentication.enabled": "true"}
        options = folders | options | security
        addresses = [f"{member.host}:{RPC_PORT}" for member in self.members]
        peers = ",".join(f"{number}={address}:{REST_PORT}" for number, address in enumerate(addresses, 1))
        for number, member in enumerate(self.members, 1):
            member.arguments = ["jobmanager", f"--id={number}", f"--peers={peers}", f"--rpc={addresses[number - 1]}"]
            member.arguments += [f"--listen={member.host}:{REST_PORT}"]
        for worker in self.workers:
            worker.arguments = ["taskmanager", f"--jobmanager={','.join(addresses)}", f"--slots={slots}"]
            worker.arguments += [f"--listen={worker.host}:0"]
        for machine in self.machines:
            machine.arguments += [f"--data-dir=data/{machine.name}", *(f"-D{key}={value}" for key, value in options.items())]
        atexit.register(self.kill)

    def start(self, binary: str = "millrace") -> None:
        for machine in self.machines:
            machine.start(binary)
        self.is_whole()

    def is_whole(self) -> None:
        """Waits until all members are ready, and all TaskManagers that run have registered."""
        for member in self.members:
            Api(member.url(), self.admin.token).get("/ready")
        running = sum(worker.process is not None for worker in self.workers)
        until("all TaskManagers", lambda: json.loads(self.admin.text("/overview"))["taskmanagers"] == running)

    def leader(self) -> Machine:
        return self.members[int(until("a leader", lambda: json.loads(self.admin.text("/cluster/members")).get("leader"))) - 1]

    def tenant(self, name: str) -> Members:
        self.admin.millrace(f"tenant add {name}")
        return Members(self.members, self.admin.millrace(f"token create --tenant {name} --role developer").strip())

    def kill(self) -> None:
        for machine in self.machines:
            with contextlib.suppress(AssertionError):
                machine.end()
