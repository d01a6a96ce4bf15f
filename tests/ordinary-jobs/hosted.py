"""A hosted cluster, and a customer who uses it through curl and the command line."""

import json
import os
import re
import secrets
import subprocess
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from corpus import ROOT, SECRETS, execute

BINARY = Path(os.environ.get("MILLRACE_TEST_BINARY", ROOT / "target/debug/millrace"))
ADDRESS = "127.0.0.1:0"

# The first job of a language may have to wait until its runtime is compiled.
OUTPUT_WAIT_S_MAX = 600
POLL_INTERVAL_S = 0.2

OPTIONS = {
    "security.authentication.enabled": "true",
    "taskmanager.sandbox.compile.wrapper": ROOT / "tests/support/compile-once",
    "taskmanager.sandbox.compile.prepare-runtimes": "false",
    # Importing a large package must not fail because the machine is busy.
    "taskmanager.sandbox.call-deadline": "5 min",
}


@dataclass(frozen=True)
class User:
    address: str
    token: str
    environment: Mapping[str, str]

    def command(self, *arguments: str | Path) -> str:
        variables = {**self.environment, "MILLRACE_JOBMANAGER": self.address, "MILLRACE_TOKEN": self.token}
        return execute([BINARY, *arguments], env=variables)

    def request(self, path: str, *options: str, form: Sequence[str] = ()) -> tuple[int, str]:
        """Returns the status and the body of the response."""
        curl = ["curl", "-sS", "--noproxy", "*", "-w", "\n%{http_code}", "-H", f"Authorization: Bearer {self.token}"]
        fields = [option for field in form for option in ("-F", field)]
        body, _, status = execute([*curl, *options, *fields, f"http://{self.address}{path}"]).rpartition("\n")
        return int(status), body

    def require(self, path: str, *options: str, form: Sequence[str] = ()) -> str:
        status, body = self.request(path, *options, form=form)
        assert status < 300, f"{path} got {status}: {body}"
        return body

    def read(self, stream: str) -> str:
        status, body = self.request(f"/streams/{stream}")
        return body if status == 200 else ""

    def wait_for_rows(self, deployment: str, stream: str, count: int) -> None:
        deadline = time.monotonic() + OUTPUT_WAIT_S_MAX
        while (found := self.read(stream)).count("\n") < count:
            status = json.loads(self.require(f"/deployments/{deployment}"))
            assert not status.get("failure") and not status.get("error"), status
            assert time.monotonic() < deadline, f"expected {count} rows, but got {found!r}"
            time.sleep(POLL_INTERVAL_S)


@contextmanager
def cluster(folder: Path, environment: Mapping[str, str]) -> Iterator[User]:
    """Starts a cluster, and yields its administrator."""
    token = f"mrt_{secrets.token_hex(16)}"
    options = {**OPTIONS, "security.authentication.admin-token": token}
    command: list[str | Path] = [BINARY, "standalone", f"--listen={ADDRESS}", "--data-dir=data", "--slots=4"]
    command += [f"-D{name}={value}" for name, value in options.items()]
    variables = {**environment, "XDG_CONFIG_HOME": str(folder / "config")}

    with subprocess.Popen(command, cwd=folder, env=variables, stdout=subprocess.PIPE, encoding="utf-8") as process:
        try:
            assert process.stdout
            address = re.findall(r"http://(\S+)", process.stdout.readline())[0]
            yield User(address, token, variables)
        finally:
            process.kill()


def add_customer(admin: User, api_url: str) -> User:
    """Returns a developer of a new tenant that has the secrets, and may call the API."""
    admin.command("tenant", "add", "acme")
    admin.command("tenant", "allow", "acme", f"http={api_url}")
    token = admin.command("token", "create", "--tenant", "acme", "--role", "developer").strip()

    customer = User(admin.address, token, admin.environment)
    for name, value in SECRETS.items():
        customer.require(f"/secrets/{name}", "-X", "PUT", "--data-binary", value)
    return customer
