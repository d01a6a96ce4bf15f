"""An S3 server on a machine of its own, so that the router can cut single machines off from it."""

import json
import subprocess
import urllib.request
from pathlib import Path

from machines import Machine
from suite import until

S3_PORT, FILER_PORT = 8333, 8888
BUCKET, ACCESS_KEY, SECRET_KEY = "bucket", "access", "secret"
REQUEST_TIMEOUT_S = 5

SERVER = """weed server -dir=. -ip=127.0.0.1 -ip.bind=0.0.0.0 -filer -s3 -s3.config=users.json -s3.iam=false
    -s3.port.iceberg=0 -s3.port.lance=0 -master.telemetry=false -master.raftHashicorp
    -volume.max=20 -volume.minFreeSpace=0 -master.volumeSizeLimitMB=64"""


def start(machine: Machine) -> None:
    """Starts SeaweedFS, which ends with the platform's namespaces."""
    folder = Path("data") / machine.name
    folder.mkdir(parents=True)
    user = {"name": "test", "credentials": [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}], "actions": ["Admin"]}
    (folder / "users.json").write_text(json.dumps({"identities": [user]}))

    # SeaweedFS names sockets in /tmp after its ports, so servers that run side by side must not share that folder.
    with_own_tmp = ["unshare", "--mount", "sh", "-c", 'mount --bind . /tmp && cd /tmp && exec "$@"', "-"]
    with Path(f"{machine.name}.log").open("ab") as log:
        machine.process = subprocess.Popen([*machine.enter, *with_own_tmp, *SERVER.split()], cwd=folder, stdout=log, stderr=log)


def create_bucket(machine: Machine) -> None:
    """Waits until the server is ready, and creates the bucket."""
    # A bucket is a folder of the filer, which needs no signature.
    folder = urllib.request.Request(f"http://{machine.host}:{FILER_PORT}/buckets/{BUCKET}/", method="POST")
    until("a bucket", lambda: urllib.request.urlopen(folder, timeout=REQUEST_TIMEOUT_S))
    until("the S3 port", lambda: urllib.request.urlopen(f"http://{machine.host}:{S3_PORT}/status", timeout=REQUEST_TIMEOUT_S))


def options(machine: Machine) -> dict[str, str]:
    """Returns the options with which a cluster keeps its storage in the bucket."""
    return {
        "high-availability.storageDir": f"s3://{BUCKET}/cluster",
        "s3.endpoint": f"http://{machine.host}:{S3_PORT}",
        "s3.region": "local",
        "s3.path.style.access": "true",
        "s3.access-key": ACCESS_KEY,
        "s3.secret-key": SECRET_KEY,
    }
