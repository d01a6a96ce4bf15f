"""Debian machines on one network: containers that boot their own systemd from their own disk, and are reached over SSH.

They run in the namespaces of debian.sh, and have no route out. They share the kernel, and so the clock.
"""

import os
import shutil
import signal
import subprocess
from collections.abc import Sequence
from pathlib import Path

from suite import PATIENCE_S, sh, until

NETWORK = "10.77.0"
SSH_OPTIONS = "StrictHostKeyChecking no\nUserKnownHostsFile /dev/null\nLogLevel ERROR\nConnectTimeout 5\nBatchMode yes\n"


class Host:
    def __init__(self, name: str, number: int) -> None:
        self.name, self.address = name, f"{NETWORK}.{number}"
        self.folder = Path("hosts", name).absolute()
        self.root = self.folder / "root"
        # Directories of the suite that the machine sees, by their path there.
        self.shared: dict[str, Path] = {}
        self.container: subprocess.Popen[bytes] | None = None

    def write(self, path: str, text: str) -> None:
        file = self.root / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)

    def create(self, everyone: Sequence["Host"]) -> None:
        """Gives the machine a disk with a fresh Debian, its name, and a link."""
        sh(f"""
            mkdir -p '{self.folder}' && cd '{self.folder}' && mkdir root changes work
            mount -t overlay overlay -o "lowerdir=$DEBIAN_IMAGE,upperdir=changes,workdir=work" root
            ip netns add {self.name}
            ip link add {self.name} master lan type veth peer name eth0 netns {self.name}
            ip -n {self.name} address add {self.address}/24 dev eth0
            ip -n {self.name} link set eth0 up && ip -n {self.name} link set lo up
        """)

        # As Debian's installer does, this maps the machine's own name to a loopback address.
        names = [f"{'127.0.1.1' if host is self else host.address} {host.name}.example {host.name}\n" for host in everyone]
        self.write("/etc/hosts", "127.0.0.1 localhost\n" + "".join(names))
        self.write("/etc/hostname", f"{self.name}\n")
        self.write("/etc/resolv.conf", "")
        self.write("/root/.ssh/config", SSH_OPTIONS)
        self.write("/root/.ssh/authorized_keys", Path("ssh-key.pub").read_text())
        shutil.copy("ssh-key", self.root / "root/.ssh/id_ed25519")

    def switch_on(self) -> None:
        # Each systemd needs a cgroup of its own.
        enter = 'for group in $DEBIAN_CGROUPS; do mkdir -p "$group/$0" && echo $$ >"$group/$0/cgroup.procs"; done; exec "$@"'
        boot = ["systemd-nspawn", "--boot", f"--directory={self.root}", f"--machine={self.name}", "--console=read-only"]
        boot += [f"--network-namespace-path=/run/netns/{self.name}", *(f"--bind={at}:{to}" for to, at in self.shared.items())]
        # The outer machine need not run systemd.
        boot += ["--register=no", "--keep-unit", "--link-journal=no", "--resolv-conf=off", "--timezone=off"]

        sh(f"ip link set {self.name} up")
        with Path(f"{self.name}.log").open("ab") as log:
            command = ["sh", "-ec", enter, self.name, *boot]
            self.container = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def wait_for_ssh(self) -> None:
        def answers() -> bool:
            assert self.container and self.container.poll() is None, f"{self.name} does not boot: see {self.name}.log"
            return self.attempt("true").returncode == 0

        until(f"{self.name} to boot", answers)

    def cut_power(self) -> None:
        """Cuts the link first, so that the other machines are not told of closed connections."""
        assert self.container
        sh(f"ip link set {self.name} down")
        for child in Path(f"/proc/{self.container.pid}/task/{self.container.pid}/children").read_text().split():
            os.kill(int(child), signal.SIGKILL)
        self.container.wait(PATIENCE_S)
        self.container = None

    def attempt(self, script: str) -> subprocess.CompletedProcess[str]:
        # Bash reads the whole script first, so that no command takes the rest of it for its input.
        command = ["ssh", "-F", "ssh-config", "-i", "ssh-key", f"root@{self.address}", 'bash --norc -euo pipefail -c "$(cat)"']
        return subprocess.run(command, input=script, capture_output=True, text=True, timeout=2 * PATIENCE_S, check=False)

    def run(self, script: str) -> str:
        """Runs commands as root, and returns their output."""
        done = self.attempt(script)
        assert done.returncode == 0, f"on {self.name}:\n{script}\n{done.stdout}{done.stderr}"
        return done.stdout

    def repeat(self, script: str) -> str:
        """Runs commands until they succeed, and returns their output."""

        def succeed() -> subprocess.CompletedProcess[str]:
            done = self.attempt(script)
            if done.returncode != 0:
                raise OSError(done.stderr)
            return done

        return until(f"`{script}` on {self.name}", succeed).stdout

    def journal(self) -> str:
        return self.run("journalctl --no-pager --output=cat --unit='millrace-*'")


def create(names: Sequence[str]) -> list[Host]:
    """Returns machines that are still switched off."""
    Path("ssh-config").write_text(SSH_OPTIONS)
    sh(f"""
        mount -t tmpfs tmpfs /run
        ssh-keygen -q -t ed25519 -N '' -f ssh-key
        ip link add lan up type bridge && ip address add {NETWORK}.254/24 dev lan
    """)

    hosts = [Host(name, number) for number, name in enumerate(names, 1)]
    for host in hosts:
        host.create(hosts)
    return hosts
