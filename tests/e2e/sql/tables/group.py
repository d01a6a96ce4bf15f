"""Three JobManagers and two TaskManagers, which a test kills and starts again."""

import contextlib
import shutil
import subprocess
from pathlib import Path

from clients import BINARY
from services import ROOT, free_address, run

MEMBERS = [1, 2, 3]


class Group(contextlib.ExitStack):
    def __init__(self, folder: Path) -> None:
        super().__init__()
        self.folder = folder
        self.rest = [free_address() for _ in MEMBERS]
        self.rpc = [free_address(rest.split(":")[0]) for rest in self.rest]
        peers = ",".join(
            f"{member}={rpc}:{rest.split(':')[1]}" for member, rpc, rest in zip(MEMBERS, self.rpc, self.rest, strict=True)
        )
        shared = ["--peers", peers, "-Djobmanager.scheduler=adaptive", "-D", f"high-availability.storageDir={folder}/shared"]
        self.commands = {
            f"jm-{member}": ["jobmanager", "--id", str(member), "--listen", rest, "--rpc", rpc, *shared]
            for member, rest, rpc in zip(MEMBERS, self.rest, self.rpc, strict=True)
        }
        self.commands |= {f"tm-{number}": ["taskmanager", "--jobmanager", ",".join(self.rpc), "--slots=6"] for number in (1, 2)}
        self.postgres = free_address()
        self.commands["jm-1"].append(f"-Dpostgres.listen={self.postgres}")
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        for name in self.commands:
            self.callback(self.kill, name)
            self.restart(name)

    def kill(self, name: str) -> None:
        if process := self.processes.pop(name, None):
            process.kill()
            process.wait()

    def restart(self, name: str) -> None:
        self.kill(name)
        command = [str(BINARY), *self.commands[name], "--data-dir", name]
        command += ["-D", f"execution.checkpointing.dir={self.folder}/checkpoints"]
        command += ["-D", f"taskmanager.sandbox.compile.wrapper={ROOT}/tests/support/compile-once"]
        with (self.folder / f"{name}.log").open("ab") as log:
            self.processes[name] = subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log)

    def command(self, *arguments: str | Path) -> str:
        return run(BINARY, *arguments, "-m", ",".join(self.rest))

    def restore(self, backup: Path) -> None:
        """Loses all members, and goes on with the first one alone."""
        for member in MEMBERS:
            self.kill(f"jm-{member}")
            shutil.rmtree(self.folder / f"jm-{member}")
        run(BINARY, "cluster", "restore", backup, "--data-dir", self.folder / "jm-1")
        self.restart("jm-1")
