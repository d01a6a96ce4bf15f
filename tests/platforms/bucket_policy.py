"""An S3 server that logs its requests, and a check of that log against an IAM policy.

SeaweedFS has its own idea of permissions, so the check maps each request to the action that Amazon requires for it.
"""

import json
import shutil
from collections import Counter
from collections.abc import Sequence
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, unquote, urlsplit
from xml.etree import ElementTree

from debian import Host
from suite import sh

BUCKET, ACCESS_KEY, SECRET_KEY = "my-bucket", "access", "secret"
LOG = "/var/log/nginx/s3.log"

SERVER = """weed server -dir=/srv -ip=127.0.0.1 -filer -s3 -s3.config=/srv/users.json -s3.iam=false -s3.port.iceberg=0
    -s3.port.lance=0 -master.telemetry=false -volume.max=20 -volume.minFreeSpace=0 -master.volumeSizeLimitMB=64"""

# Only a POST is logged with its body, which names the objects of a bulk deletion.
FRONT = """
map $request_method $logged_body { POST $request_body; default ""; }
log_format s3 escape=json '["$request_method", "$request_uri", "$http_x_amz_copy_source", "$logged_body"]';
server {
    listen 443 ssl;
    ssl_certificate /srv/rest/tls.crt;
    ssl_certificate_key /srv/rest/tls.key;
    access_log /var/log/nginx/s3.log s3;
    client_max_body_size 0;
    client_body_buffer_size 1m;
    location / {
        proxy_pass http://127.0.0.1:8333;
        proxy_set_header Host $http_host;
        proxy_http_version 1.1;
    }
}
"""

# The actions for requests on an object, by their method and the names of their parameters.
OBJECT_ACTIONS = {
    ("GET", ""): "s3:GetObject",
    ("HEAD", ""): "s3:GetObject",
    ("PUT", ""): "s3:PutObject",
    ("DELETE", ""): "s3:DeleteObject",
    ("POST", "uploads"): "s3:PutObject",
    ("PUT", "partNumber uploadId"): "s3:PutObject",
    ("POST", "uploadId"): "s3:PutObject",
    ("DELETE", "uploadId"): "s3:AbortMultipartUpload",
}


def serve(server: Host, clients: Sequence[Host]) -> None:
    """Starts the server with an empty bucket, under a certificate that the clients' systems trust."""
    sh(f"millrace certs s3-certs --host {server.name}.example")
    shutil.copytree("s3-certs/rest", server.root / "srv/rest")
    for client in clients:
        client.write("/usr/local/share/ca-certificates/s3.crt", Path("s3-certs/rest/ca.crt").read_text())
        client.run("update-ca-certificates")

    user = {"name": "test", "credentials": [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}], "actions": ["Admin"]}
    server.write("/srv/users.json", json.dumps({"identities": [user]}))
    server.write("/etc/nginx/conf.d/s3.conf", FRONT)
    sh(f"""cp "$(command -v weed)" '{server.root}/usr/local/bin/'""")
    server.run(f"systemd-run --unit=s3 {' '.join(SERVER.split())} && systemctl start nginx")

    # A bucket is a folder of the filer, which needs no signature.
    server.repeat(f"curl -fsS -m 5 -X POST localhost:8888/buckets/{BUCKET}/")
    server.repeat("curl -fsS -m 5 localhost:8333/status")


def requests(server: Host) -> list[list[str]]:
    return [json.loads(line) for line in server.run(f"cat {LOG}").splitlines()]


def permissions_for(method: str, uri: str, copy_source: str, body: str) -> list[tuple[str, str]]:
    """Returns the actions that a request needs, each with its resource."""
    url = urlsplit(uri)
    path = unquote(url.path).strip("/")
    parameters = sorted(parse_qs(url.query, keep_blank_values=True))

    if path == BUCKET and method == "GET" and "list-type" in parameters:
        return [("s3:ListBucket", BUCKET)]
    if path == BUCKET and method == "POST" and parameters == ["delete"]:
        keys = ElementTree.fromstring(body).findall(".//{*}Key")
        return [("s3:DeleteObject", f"{BUCKET}/{key.text}") for key in keys]

    action = OBJECT_ACTIONS.get((method, " ".join(parameters)))
    assert action and path != BUCKET, f"look up which permission {method} {uri} needs, and add it here and to the guide"
    source = [("s3:GetObject", unquote(copy_source).strip("/"))] if copy_source else []
    return [(action, path), *source]


def check(server: Host, policy: Any) -> Counter[str]:
    """Checks that the policy allows every request so far. Returns how often each action was needed."""
    statements = policy["Statement"]
    assert all(one.keys() == {"Effect", "Resource", "Action"} and one["Effect"] == "Allow" for one in statements), statements

    needed: Counter[str] = Counter()
    for request in requests(server):
        for action, resource in permissions_for(*request):
            resources = [one["Resource"] for one in statements if action in one["Action"]]
            is_allowed = any(fnmatchcase(f"arn:aws:s3:::{resource}", pattern) for pattern in resources)
            assert is_allowed, f"the policy does not allow {action} on {resource}: {request[:2]}"
            needed[action] += 1
    return needed
