"""Object stores with policies, odd keys and roles. SeaweedFS has none of them, so a stand-in answers."""

import json
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qs, quote, unquote, urlsplit

import pytest
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from clients import BINARY, Sql, standalone, table
from services import run

ROLE = Credentials("role-id", "role-secret", "role-token")
KEYS = ["orders/a", "orders//b", "orders/e f+%2F&é\n", "orders/dir/", "orders/_hidden/../c", "other"]


class Amazon(BaseHTTPRequestHandler):
    """The metadata service of a machine or pod, and a bucket in which its role may see only `orders/`."""

    has_failed = False

    def answer(self, status: int, text: str = "", **headers: str) -> None:
        self.send_response(status)
        for name, value in {"Content-Length": str(len(text.encode())), "ETag": '"1"', **headers}.items():
            self.send_header(name.replace("_", "-"), value)
        self.end_headers()
        self.wfile.write(text.encode() if self.command != "HEAD" else b"")

    def is_signed(self) -> bool:
        """Botocore signs the same request."""
        given = self.headers["Authorization"] or "SignedHeaders=host,"
        headers = {name: self.headers[name] for name in given.split("SignedHeaders=")[1].split(",")[0].split(";")}
        request = AWSRequest(self.command, f"http://{self.headers['Host']}{self.path}", headers)
        request.context["timestamp"] = self.headers["X-Amz-Date"] or ""
        signer = S3SigV4Auth(ROLE, "s3", "us-east-1")
        signature = signer.signature(signer.string_to_sign(request, signer.canonical_request(request)), request)
        return given.endswith(signature) and self.headers["X-Amz-Security-Token"] == ROLE.token

    def do_PUT(self) -> None:
        self.answer(200, "session")

    def do_GET(self) -> None:
        url = urlsplit(self.path)
        key, prefix = unquote(url.path)[len("/shop/") :], parse_qs(url.query).get("prefix", [""])[0]
        if url.path.startswith("/latest/") or (url.path, self.headers["Authorization"]) == ("/pod", "pod-token"):
            keys = {"AccessKeyId": ROLE.access_key, "SecretAccessKey": ROLE.secret_key, "Token": ROLE.token}
            return self.answer(200, "jobs" if url.path[-1] == "/" else json.dumps(keys | {"Expiration": "2099-01-01T00:00:00Z"}))
        if not (self.is_signed() and (key or prefix).startswith("orders/")):
            return self.answer(403)
        if key:
            return self.answer(206, f"{KEYS.index(key)}\n", Content_Range="bytes 0-1/2") if key in KEYS else self.answer(404)
        if not self.has_failed:
            Amazon.has_failed = True
            return self.answer(200, "<Error><Code>InternalError</Code></Error>")
        listed = "".join(
            f"<Contents><Key>{quote(name)}</Key><Size>{0 if name[-1] == '/' else 2}</Size><ETag>&quot;1&quot;</ETag>"
            "<LastModified>2026-01-31T08:00:00Z</LastModified></Contents>"
            for name in KEYS
            if name.startswith(prefix)
        )
        return self.answer(200, f"<ListBucketResult><EncodingType>url</EncodingType>{listed}</ListBucketResult>")

    do_HEAD = do_GET


@pytest.fixture
def amazon() -> Iterator[str]:
    with ThreadingHTTPServer(("127.0.0.1", 0), Amazon) as web:
        threading.Thread(target=web.serve_forever).start()
        yield f"127.0.0.1:{web.server_port}"
        web.shutdown()


@pytest.mark.parametrize("is_pod", [False, True])
def test_a_granted_role_reads_any_key_below_its_prefix(amazon: str, tmp_path: Path, is_pod: bool) -> None:
    def query(host: str) -> str:
        options = f"connector=filesystem path=s3://shop/orders format=csv s3.endpoint=http://{host} s3.role=true"
        return table("t", "n INT", options) + "SELECT * FROM t"

    other = amazon.replace("127.0.0.1", "localhost")
    flags = [f"--http-origin=http://{amazon}", f"--http-origin=http://{other}"]
    variables = {"AWS_EC2_METADATA_SERVICE_ENDPOINT": f"http://{amazon}" + "/nowhere" * is_pod}
    if is_pod:
        (tmp_path / "token").write_text("pod-token")
        variables["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = f"http://{amazon}/pod"
        variables["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"] = str(tmp_path / "token")
    with standalone(tmp_path, flags, variables) as address:
        sql = Sql(address, tmp_path)
        run(BINARY, "tenant", "allow", "-m", address, "default", f"aws-role={amazon}")
        assert sql.rows(query(amazon)) == [[0], [1], [2]]
        with pytest.raises(RuntimeError, match="aws-role"):
            sql.rows(query(other))
