"""The result of a builder: steps for the core (``sdk/core/src/plan.rs``), which refer to the functions by their numbers."""

import json
import os
from collections import defaultdict
from collections.abc import Callable, Mapping
from typing import Any, TypedDict

from millrace import calls
from millrace.calls import Function
from millrace.chains import Step
from millrace.checks import Check
from millrace.connectors import Sink, Source
from millrace.contexts import Subtask
from millrace.custom import CustomSink, CustomSource, SinkWriter, SourceReader
from millrace.custom_calls import Driver
from millrace.entries import Cache
from millrace.values import Values
from millrace.watcher import Watcher
from millrace.windows import positive

_STARTS_CHAIN = frozenset({"process", "coProcess", "processKeyed", "fold", "window", "coGroup"})
"""The steps whose functions are in ``operators.py``."""


class About(TypedDict, total=False):
    """Settings of an operator."""

    uid: str
    """The ID by which later versions of the application find the operator's state. Unique in the application."""
    name: str
    """The operator's display name."""
    parallelism: int
    """The number of the operator's subtasks."""
    open: Callable[[Subtask], object]
    """Called in each new instance of a subtask, before the operator's functions: Flink's ``open``."""


class Plan:
    """The steps and functions of an application, or of an operator that it offers."""

    def __init__(self, functions: list[Any], values: Values, caches: defaultdict[int, Cache], watcher: Watcher) -> None:
        self.steps: list[dict[str, Any]] = []
        self.functions = functions
        self.values = values
        self.caches = caches
        self.watcher = watcher

    def register(self, function: Function | Step) -> int:
        """Adds a function and returns its number."""
        self.functions.append(function)
        return len(self.functions) - 1

    def chained(self, function: calls.User) -> int:
        """Adds a function that runs in chains, and returns its number."""
        return self.register(Step(function, self.values))

    def add(self, does: dict[str, Any], about: About, check: Check | None = None, *, has_end: bool = False) -> int:
        """Adds a step and returns its index. A step with keys or state has a ``check``."""
        settings: dict[str, Any] = {name: value for name, value in about.items() if value is not None}
        for name, value in settings.items():
            if name not in About.__annotations__:
                raise TypeError(f"an operator has no setting {name!r}, only uid, name, parallelism and open")
            if name == "parallelism":
                positive(value)
            elif name == "open":
                settings[name] = self.register(calls.opening(value))
            elif not isinstance(value, str):
                raise TypeError(f"the {name} of an operator has to be a string, but is {value!r}")
        if check is not None:
            settings["check"] = self.register(check)
        if _STARTS_CHAIN.issuperset(does):
            settings["startsChain"] = True
        if has_end:
            settings["hasEnd"] = True
        self.steps.append({"does": does, **settings})
        return len(self.steps) - 1

    def connector(self, connector: Source[Any] | Sink[Any]) -> dict[str, Any]:
        """Returns the fields of a source's or a sink's step."""
        has_bytes = connector.records == "bytes" or not isinstance(connector.records, str)
        if has_bytes and not self.values.is_exact:
            raise ValueError('bytes and whole Kafka records need values = "exact" in millrace.toml')
        fields = {"connector": connector.connector, "records": connector.records, "options": options(connector.options)}
        if isinstance(connector, CustomSource | CustomSink):
            base = SourceReader if isinstance(connector, CustomSource) else SinkWriter
            fields["function"] = self.register(Driver(connector.open, base, self.values))
        return fields


def options(given: Mapping[str, Any]) -> Any:
    """Returns the options of a connector as JSON values. Paths become strings."""
    return json.loads(json.dumps(dict(given), default=os.fspath, allow_nan=False))
