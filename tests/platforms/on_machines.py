"""The suite `machines`: follows docs/operate/clusters.md on empty machines, and then cuts their power. `run` starts it."""

import json
import re
import shutil
from collections import Counter
from pathlib import Path
from typing import Any

import bucket_policy
import debian
import suite
from debian import Host
from suite import ROOT, until

GUIDE = ROOT / "docs/operate/clusters.md"
WORDS = [f"word-{number}" for number in range(30)]

# Only to save time: the nodes share two processors, and would each compile all runtimes twice.
SHARED_COMPILE_CACHE = """[Service]
Environment=MILLRACE_TASKMANAGER_SANDBOX_COMPILE_CACHE=/var/cache/compiled
Environment=MILLRACE_TASKMANAGER_SANDBOX_COMPILE_PREPARE_RUNTIMES=false
ReadWritePaths=/var/cache/compiled
"""
# The user that the guide creates.
SERVICE_UID = 990


def blocks(page: Path, language: str) -> list[str]:
    return re.findall(rf"```{language}\n(.*?)```", page.read_text(), re.DOTALL)


class Site:
    """The machines of the guide, with the cluster that it sets up."""

    def __init__(self) -> None:
        hosts = debian.create(["node-1", "node-2", "node-3", "millrace", "workstation", "s3"])
        *self.nodes, self.balancer, self.workstation, self.s3 = hosts
        self.prepare(hosts)

        output = self.follow_the_guide()
        assert output.endswith("tea 1\n"), output
        self.posted = Counter(["tea"])
        self.rounds = 0
        self.token = self.workstation.run("millrace token create --role developer").strip()

    def prepare(self, hosts: list[Host]) -> None:
        """Provides what the guide takes for granted: machines, a bucket, and a workstation with Millrace."""
        compiled = Path("compiled").absolute()
        compiled.mkdir(mode=0o700)
        shutil.chown(compiled, SERVICE_UID)
        for node in self.nodes:
            node.shared["/var/cache/compiled"] = compiled
            node.write("/etc/systemd/system/millrace-.service.d/cache.conf", SHARED_COMPILE_CACHE)

        for host in hosts:
            host.switch_on()
        for host in hosts:
            host.wait_for_ssh()

        bucket_policy.serve(self.s3, self.nodes)
        (package,) = Path("packages").glob("*.deb")
        shutil.move(package, self.workstation.root / "root")
        self.workstation.run("apt install -y ./millrace_*.deb")

    def follow_the_guide(self) -> str:
        """Runs each block of commands where its first line says. Returns the output of the last one."""
        places = {
            "# On your workstation": [self.workstation],
            "# On each node": self.nodes,
            "# On the load balancer": [self.balancer],
        }
        keys = f"ACCESS_KEY={bucket_policy.ACCESS_KEY} SECRET_KEY={bucket_policy.SECRET_KEY}\n"

        output = ""
        for block in blocks(GUIDE, "sh"):
            for host in places[block.splitlines()[0]]:
                output = host.run(keys + block)
        return output

    def curl(self, path: str, options: str = "") -> str:
        """Repeats a request to the load balancer until it succeeds."""
        command = f"curl -fsS -m 20 --cacert certs/rest/ca.crt 'https://millrace.example{path}' {options}"
        return self.workstation.repeat(f"{command} -H 'Authorization: Bearer {self.token}'")

    def get(self, path: str) -> Any:
        return json.loads(self.curl(path))

    def counts_exactly(self) -> None:
        """Posts words, and checks that the job has counted each word so far exactly once."""
        self.rounds += 1
        lines = "\n".join(WORDS)
        self.curl("/streams/words", f"-H 'Idempotency-Key: round-{self.rounds}' --data-binary '{lines}'")
        self.posted.update(WORDS)

        expected = sorted(f"{word} {count}" for word, total in self.posted.items() for count in range(1, total + 1))
        until("the counts", lambda: len(self.curl("/streams/counts").splitlines()) >= len(expected))
        assert sorted(self.curl("/streams/counts").splitlines()) == expected

    def is_whole(self) -> None:
        for node in self.nodes:
            ready = f"curl -fsS -m 5 --cacert certs/rest/ca.crt https://{node.name}.example:8081/ready"
            self.workstation.repeat(ready)
        until("all TaskManagers", lambda: self.get("/overview")["taskmanagers"] == len(self.nodes))


def power_cuts(site: Site) -> None:
    """Each node loses power in turn, the leader first. The job stays exact, commands work, and the node comes back by itself."""
    site.is_whole()
    leader = site.nodes[site.get("/cluster/members")["leader"] - 1]

    for node in [leader, *(node for node in site.nodes if node is not leader)]:
        site.counts_exactly()
        node.cut_power()
        site.counts_exactly()
        assert "count" in site.workstation.run("millrace deployments list")

        node.switch_on()
        node.wait_for_ssh()
        site.is_whole()
        print(f"    without {node.name}: {site.posted.total()} words, each counted once", flush=True)


def mounts(site: Site) -> None:
    """A node does not start its services while the mount of /srv/millrace fails."""
    node = site.nodes[-1]
    services = "millrace-jobmanager millrace-taskmanager"
    node.run(f"systemctl stop {services}")

    node.write("/etc/fstab", "none /srv/millrace tmpfs no-such-option 0 0\n")
    refused = node.attempt(f"systemctl daemon-reload && systemctl start {services}")
    assert refused.returncode != 0 and "dependency" in refused.stderr, refused

    node.write("/etc/fstab", "none /srv/millrace tmpfs defaults 0 0\n")
    node.run(f"systemctl daemon-reload && systemctl start {services} && mountpoint /srv/millrace")
    site.is_whole()


def proxy(site: Site) -> None:
    """A login at the load balancer uses no other address. A browser signs in there, also if nginx has its own password."""
    login = "millrace login proxied -m https://millrace.example --certificate-authority certs/rest/ca.crt"
    saved = site.workstation.run(f"""
        export XDG_CONFIG_HOME=$PWD/other-user
        echo {site.token} | {login}
        millrace deployments list && millrace login
    """)
    assert "count" in saved and ":8081" not in saved, saved

    site.balancer.run("""
        echo "ada:$(openssl passwd -apr1 sesame)" >/etc/nginx/passwords
        echo 'auth_basic millrace; auth_basic_user_file passwords;' >/etc/nginx/conf.d/password.conf
        systemctl restart nginx
    """)
    browser = "curl -fsS --cacert certs/rest/ca.crt -u ada:sesame -b cookies -c cookies -H 'Origin: https://millrace.example'"
    site.workstation.run(f"""
        {browser} https://millrace.example/session --json '{json.dumps({"token": site.token})}'
        {browser} https://millrace.example/jobs
    """)
    site.balancer.run("rm /etc/nginx/conf.d/password.conf && systemctl restart nginx")


def storage(site: Site) -> None:
    """Sends the rarer requests to S3: a backup, a checkpoint file in several parts, a savepoint, and the purge of a tenant."""
    (backup,) = blocks(ROOT / "docs/operate/backups.md", "sh")
    site.workstation.run(backup)

    # Each word leaves a megabyte of state that compresses badly.
    large_state = "context.state = Array.from({ length: 100000 }, () => Math.random().toString(36).slice(2)).join('');"
    code = (site.workstation.root / "root/count.js").read_text()
    code = re.sub(r"context.state = .*\n.*\n", f"{large_state}\ncontext.emit(word);\n", code)
    site.workstation.write("/root/large.js", code)
    site.workstation.write("/root/words", "\n".join(WORDS))
    site.workstation.run(f"""
        millrace tenant add acme
        export MILLRACE_TENANT=acme
        millrace deploy large large.js -p 1
        ADMIN=$(grep -o 'mrt_.*' etc/secrets.env)
        api() {{ curl -fsS --cacert certs/rest/ca.crt -H "Authorization: Bearer $ADMIN" -H 'Millrace-Tenant: acme' "$@"; }}
        api https://millrace.example/streams/words --data-binary @words
        api 'https://millrace.example/streams/counts?follow=true&limit={len(WORDS)}'
        unset MILLRACE_TENANT
        millrace tenant suspend acme
        millrace tenant purge acme
    """)
    assert any("uploadId=" in uri for _, uri, *_ in bucket_policy.requests(site.s3)), "no file was uploaded in parts"


def end(site: Site) -> None:
    site.counts_exactly()
    for node in site.nodes:
        assert "loopback" not in node.journal(), f"{node.name} warns of its address"

    (policy,) = blocks(GUIDE, "json")
    needed = bucket_policy.check(site.s3, json.loads(policy))
    print(f"    the policy allows all requests: {dict(needed)}")


if __name__ == "__main__":
    suite.main("machines", Site, [power_cuts, mounts, proxy, storage], end)
