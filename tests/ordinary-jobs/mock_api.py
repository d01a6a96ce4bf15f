"""The HTTP API that the jobs call."""

import base64
import email.policy
import gzip
import hashlib
import json
import re
import struct
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, ClassVar
from urllib.parse import parse_qsl, urlsplit

ADDRESS = ("127.0.0.1", 0)
API_KEY = "example-api-key-0001"
SLOW_ANSWER_S = 4

RECORDS: dict[str, dict[str, dict[str, Any]]] = {
    "customers": {"c1": {"name": "Zoë Adler", "tier": "gold"}, "c2": {"name": "Ravi Menon", "tier": "free"}},
    "products": {"tea": {"title": "Thé vert", "cents": 450}, "mug": {"title": "Mug", "cents": 1200}},
}


class Api(BaseHTTPRequestHandler):
    """Serves /customers/ID, /products/ID, /rates, /messages, /uploads, and two of OpenAI's routes under /v1.

    A path may start with /gzip (always compressed) or /busy (the first request gets 503). The ID `slow` takes seconds.
    """

    protocol_version = "HTTP/1.1"
    refused: ClassVar[set[str]] = set()

    def log_message(self, format: str, *args: Any) -> None:
        pass

    def handle(self) -> None:
        with suppress(ConnectionError):  # Some jobs give up on slow answers.
            super().handle()

    def do_GET(self) -> None:
        url = urlsplit(self.path)
        parts = url.path.strip("/").split("/")
        if "slow" in parts:
            time.sleep(SLOW_ANSWER_S)
        if "busy" in parts and self.path not in self.refused:
            self.refused.add(self.path)
            self.answer(503, {"error": "try again"})
        elif parts[-1] == "rates":
            base = dict(parse_qsl(url.query)).get("base", "")
            self.answer(200, {"base": base, "eur": {"USD": "0.92", "GBP": "1.17"}.get(base, "1")})
        elif len(parts) > 1 and (record := RECORDS.get(parts[-2], {}).get(parts[-1])):
            self.answer(200, record)
        else:
            self.answer(404, {"error": "not found"})

    def do_POST(self) -> None:
        body = self.body()
        if self.headers["Authorization"] != f"Bearer {API_KEY}":
            self.answer(401, {"error": {"message": "wrong key"}})
        elif self.path.endswith("/messages"):
            text = json.loads(body)["text"]
            self.answer(201, {"id": hashlib.sha256(text.encode()).hexdigest()[:8], "length": len(text)})
        elif self.path.endswith("/uploads"):
            head = f"Content-Type: {self.headers['Content-Type']}\r\n\r\n".encode()
            parts: Any = email.message_from_bytes(head + body, policy=email.policy.HTTP).iter_parts()
            self.answer(201, {part.get_param("name", header="Content-Disposition"): describe(part) for part in parts})
        elif self.path == "/v1/chat/completions":
            self.answer(200, completion(json.loads(body)))
        elif self.path == "/v1/embeddings":
            self.answer(200, embeddings(json.loads(body)))
        else:
            self.answer(404, {"error": "not found"})

    def body(self) -> bytes:
        if self.headers["Transfer-Encoding"] != "chunked":
            return self.rfile.read(int(self.headers["Content-Length"] or 0))
        body = b""
        while size := int(self.rfile.readline(), 16):
            body += self.rfile.read(size + 2)[:-2]
        self.rfile.readline()
        return body

    def answer(self, status: int, value: object) -> None:
        body = json.dumps(value, ensure_ascii=False).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json; charset=utf-8")
        if self.path.startswith("/gzip/") or "gzip" in self.headers.get("Accept-Encoding", ""):
            body = gzip.compress(body)
            self.send_header("Content-Encoding", "gzip")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def describe(part: Any) -> object:
    content = part.get_payload(decode=True)
    return {"filename": part.get_filename(), "bytes": len(content)} if part.get_filename() else content.decode()


def completion(request: dict[str, Any]) -> dict[str, Any]:
    text = request["messages"][-1]["content"]
    label = "billing" if re.search("refund|invoice|charge", text, re.IGNORECASE) else "other"
    content = json.dumps({"label": label}) if "response_format" in request else label
    choice = {"index": 0, "finish_reason": "stop", "message": {"role": "assistant", "content": content}}
    usage = {"prompt_tokens": len(text.split()), "completion_tokens": 1, "total_tokens": len(text.split()) + 1}
    return {"id": "c1", "object": "chat.completion", "created": 1, "model": request["model"], "choices": [choice], "usage": usage}


def embeddings(request: dict[str, Any]) -> dict[str, Any]:
    data = []
    for index, text in enumerate([request["input"]] if isinstance(request["input"], str) else request["input"]):
        vector: Any = [byte / 256 for byte in hashlib.sha256(text.encode()).digest()[:4]]
        if request.get("encoding_format") == "base64":
            vector = base64.b64encode(struct.pack("<4f", *vector)).decode()
        data.append({"object": "embedding", "index": index, "embedding": vector})
    return {"object": "list", "model": request["model"], "data": data, "usage": {"prompt_tokens": 1, "total_tokens": 1}}


@contextmanager
def serving() -> Iterator[str]:
    """Yields the URL of the API."""
    Api.refused.clear()
    with ThreadingHTTPServer(ADDRESS, Api) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
