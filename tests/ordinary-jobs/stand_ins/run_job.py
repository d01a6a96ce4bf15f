"""Runs the current folder's app.py in CPython, with a stand-in for the SDK that shares no code with it.

It reads input.jsonl and writes output.jsonl. Processing-time timers fire after the last record.
"""

from __future__ import annotations

import json
import sys
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from importlib import import_module
from pathlib import Path
from types import ModuleType, SimpleNamespace
from typing import Any


@dataclass
class Context:
    key: Any
    now: int
    state: Any = None
    timers: set[int] = field(default_factory=set)

    def set_timer(self, at: int, clock: str) -> None:
        assert clock == "processing"
        self.timers.add(at)

    def delete_timer(self, at: int, clock: str) -> None:
        assert clock == "processing"
        self.timers.discard(at)


@dataclass
class Stream:
    records: list[Any]
    key: Callable[[Any], Any] = lambda record: record

    def map(self, function: Callable[[Any], Any], **_: Any) -> Stream:
        return Stream([function(record) for record in self.records])

    def filter(self, function: Callable[[Any], Any], **_: Any) -> Stream:
        return Stream([record for record in self.records if function(record)])

    def flat_map(self, function: Callable[[Any], Iterable[Any]], **_: Any) -> Stream:
        return Stream([result for record in self.records for result in function(record)])

    def key_by(self, function: Callable[[Any], Any]) -> Stream:
        return Stream(self.records, function)

    def process(self, function: Callable[..., Any], *, on_timer: Any = None, **_: Any) -> Stream:
        contexts: dict[Any, Context] = {}
        results: list[Any] = []
        for record in self.records:
            key = self.key(record)
            results += function(record, contexts.setdefault(key, Context(key, int(time.time() * 1000)))) or []

        for context in contexts.values():
            for at in sorted(context.timers):
                context.now = at
                results += on_timer(context, "processing") or []
        return Stream(results)

    def write(self, sink: None, **_: Any) -> None:
        lines = (json.dumps(record, ensure_ascii=False, allow_nan=False) + "\n" for record in self.records)
        Path("output.jsonl").write_text("".join(lines), "utf-8")


def main() -> None:
    with open("input.jsonl", encoding="utf-8") as lines:
        records = [json.loads(line) for line in lines]

    env = SimpleNamespace(read=lambda source, **_: Stream(records))
    applications: list[Callable[[Any, Any], None]] = []
    sdk = sys.modules["millrace"] = ModuleType("millrace")
    vars(sdk).update(application=applications.append, native=lambda connector, records, *, name: None)

    sys.path[0] = str(Path.cwd())
    import_module("app")
    applications[0](env, None)


if __name__ == "__main__":
    main()
