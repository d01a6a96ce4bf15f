"""A typical use of each package, by its name on PyPI. As a script, prints their results in CPython."""

import asyncio
import json
import sys
from datetime import datetime

import anyio
import attrs
import bs4
import cachetools
import certifi
import charset_normalizer
import httpx
import httpx2
import idna
import isodate
import jinja2
import jmespath
import jsonschema
import jwt
import marshmallow
import more_itertools
import packaging.version
import pydantic
import pytz
import requests
import urllib3
import yaml
from dateutil import parser, rrule, tz
from google.protobuf import json_format, struct_pb2


@attrs.define
class Point:
    x: int = attrs.field(converter=int)


class Order(pydantic.BaseModel):
    cents: int
    at: datetime


def protobuf(_url):
    written = json_format.ParseDict({"a": [1.5, "é", None]}, struct_pb2.Struct()).SerializeToString()
    return written, json_format.MessageToDict(struct_pb2.Struct.FromString(written))


def schema_errors(_url):
    schema = {"$defs": {"n": {"type": "integer", "minimum": 2}}, "items": {"$ref": "#/$defs/n"}}
    jsonschema.Draft202012Validator.check_schema(schema)
    return [error.message for error in jsonschema.Draft202012Validator(schema).iter_errors([1, 2, "x"])]


def failure_of(get, url):
    try:
        return get(url, timeout=30)
    except Exception as error:  # noqa: BLE001 - its type is the result
        return type(error).__name__


async def blocking_calls():
    return [await anyio.to_thread.run_sync(abs, -1), await anyio.to_thread.run_sync(anyio.from_thread.check_cancelled)]


def http_requests(package, url):
    with package.Client(base_url=url, timeout=30) as client:
        posted = client.post("/echo", params={"a": "é"}, content=b"\xff" * 100_000, headers={"X-Name": "ann"})
        moved = client.get("/moved", follow_redirects=True)
        found = [posted.status_code, posted.headers["X-Seen"], len(posted.content), moved.reason_phrase, moved.url.path]

        with client.stream("GET", "/compressed") as response:
            found += response.iter_lines()
        try:
            client.get("/silent", timeout=0.1)
        except package.TimeoutException as error:
            found.append(type(error).__name__)
        found += [failure_of(client.get, path) for path in ("/truncated", "/unanswered")]

    return found, asyncio.run(concurrent_http_requests(package, url))


async def concurrent_http_requests(package, url):
    async with package.AsyncClient(base_url=url, timeout=30) as client:
        pending = [client.get("/compressed"), client.get("/silent", timeout=0.1), asyncio.wait_for(client.get("/silent"), 0.1)]
        response, *errors = await asyncio.gather(*pending, return_exceptions=True)
    return response.text, [type(error).__name__ for error in errors]


USES = {
    "anyio": lambda _: anyio.run(blocking_calls),
    "attrs": lambda _: attrs.asdict(Point("7")),
    "beautifulsoup4": lambda _: bs4.BeautifulSoup("<p>a <b>b&amp;</b>", "html.parser").get_text(),
    "cachetools": lambda _: cachetools.cached(cachetools.TTLCache(2, 60))(str.upper)("a"),
    "certifi": lambda _: certifi.contents()[:200],
    "charset-normalizer": lambda _: str(charset_normalizer.from_bytes("Привет, как ваши дела сегодня?".encode("cp1251")).best()),
    "httpx": lambda url: http_requests(httpx, url),
    "httpx2": lambda url: http_requests(httpx2, url),
    "idna": lambda _: idna.encode("bücher.example"),
    "isodate": lambda _: isodate.parse_duration("PT1H30M"),
    "jinja2": lambda _: jinja2.Template("{% for x in xs %}{{ x | e }};{% endfor %}").render(xs=["<", 2]),
    "jmespath": lambda _: jmespath.search("a[?n > `1`].n", {"a": [{"n": 1}, {"n": 2}]}),
    "jsonschema": schema_errors,
    "marshmallow": lambda _: marshmallow.Schema.from_dict({"to": marshmallow.fields.Email()})().validate({"to": "x"}),
    "more-itertools": lambda _: list(more_itertools.windowed(range(4), 3)),
    "packaging": lambda _: sorted(["1.10", "1.9", "1.10rc1"], key=packaging.version.Version),
    "protobuf": protobuf,
    "pydantic": lambda _: Order(cents="5", at="2026-03-29T01:30:00Z").json(),
    "pyjwt": lambda _: jwt.decode(jwt.encode({"sub": "ann"}, "k" * 32), "k" * 32, ["HS256"]),
    "python-dateutil": lambda _: [
        day.astimezone(tz.gettz("Europe/Berlin")).isoformat()
        for day in rrule.rrule(rrule.DAILY, parser.parse("28 March 2026 12:00 UTC"), count=2)
    ],
    "pytz": lambda _: datetime.fromtimestamp(1_774_747_800, pytz.timezone("Europe/Berlin")).isoformat(),
    "pyyaml": lambda _: yaml.safe_load("a: [1, 2026-01-02, null]"),
    "requests": lambda url: [
        requests.post(url, json={"a": "é"}, timeout=30).json(),
        failure_of(requests.get, f"{url}/truncated"),
    ],
    "urllib3": lambda url: urllib3.request("POST", url, body=b"[1]").json(),
}


def row(name, url):
    return f"{name}: {USES[name](url)!r}"


if __name__ == "__main__":
    print(json.dumps([row(name, sys.argv[1]) for name in USES]))
