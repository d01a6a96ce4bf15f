"""Streams. The builder's calls add steps to a plan for the core."""

from collections.abc import Callable, Iterable
from copy import deepcopy
from datetime import datetime, timedelta
from functools import reduce
from typing import Any, Generic, TypeAlias, TypedDict, TypeVar, Unpack

from millrace.connectors import Crossing, Sink, Source
from millrace.contexts import Context, KeyedContext
from millrace.windows import Clock, TimeWindow, Windows, milliseconds

K = TypeVar("K")
S = TypeVar("S")
T = TypeVar("T")
U = TypeVar("U")
V = TypeVar("V")

Function: TypeAlias = Callable[[Any], Any]
"""Handles many records in one call. ``sdk/core/src/functions.rs`` describes its inputs and outputs."""


class About(TypedDict, total=False):
    """Settings of an operator."""

    uid: str
    """The ID by which later versions of the application find the operator's state. Unique in the application."""
    name: str
    """The operator's display name."""
    parallelism: int
    """The number of the operator's subtasks."""


class Plan:
    """The result of a builder: steps for the core, which refer to the functions by their numbers."""

    def __init__(self, functions: list[Function]) -> None:
        self.steps: list[dict[str, Any]] = []
        self.functions = functions

    def register(self, function: Function) -> int:
        """Adds a function and returns its number."""
        self.functions.append(function)
        return len(self.functions) - 1

    def add(self, does: dict[str, Any], about: About) -> int:
        """Adds a step and returns its index."""
        self.steps.append({"does": does, **about})
        return len(self.steps) - 1


class Stream(Generic[T]):
    """A stream of records: Flink's ``DataStream``. Its methods do not change it, so it can feed several operators."""

    def __init__(self, plan: Plan, step: int) -> None:
        self._plan = plan
        self._step = step

    def _next(self, does: str, function: Function, about: About, **more: Any) -> "Stream[Any]":
        step = {does: {"of": self._step, "function": self._plan.register(function), **more}}
        return Stream(self._plan, self._plan.add(step, about))

    def map(self, function: Callable[[T], U], **about: Unpack[About]) -> "Stream[U]":
        """Maps each record to one record."""
        return self._next("map", lambda records: [function(record) for record in records], about)

    def flat_map(self, function: Callable[[T], Iterable[U]], **about: Unpack[About]) -> "Stream[U]":
        """Maps each record to any number of records."""
        return self._next("flatMap", lambda records: [list(function(record)) for record in records], about)

    def filter(self, function: Callable[[T], object], **about: Unpack[About]) -> "Stream[T]":
        """Keeps the records for which the function returns a true value."""
        return self._next("filter", lambda records: [bool(function(record)) for record in records], about)

    def process(self, function: Callable[[T, Context], Iterable[U]], **about: Unpack[About]) -> "Stream[U]":
        """Maps each record to any number of records, with timestamps, side outputs and accumulators.

        The function may ``yield`` its output records.
        """

        def call(records: list[tuple[T, int | None]]) -> dict[str, Any]:
            context = Context()
            outputs = []
            for record, context.timestamp in records:
                outputs.append(_emitted(function(record, context), context))
            return {"outputs": outputs, "accumulated": list(context._accumulated.values())}

        return self._next("process", call, about)

    def side_output(self, tag: str) -> "Stream[Any]":
        """Returns the records of a side output: records emitted with this tag, and late records routed to it."""
        return Stream(self._plan, self._plan.add({"side": {"of": self._step, "tag": tag}}, {}))

    def union(self, *others: "Stream[T]") -> "Stream[T]":
        """Merges the records of all these streams."""
        steps = [stream._step for stream in (self, *others)]
        return Stream(self._plan, self._plan.add({"union": {"of": steps}}, {}))

    def timestamps(
        self,
        function: Callable[[T], int | datetime],
        *,
        out_of_order: timedelta = timedelta(),
        idle_after: timedelta | None = None,
        **about: Unpack[About],
    ) -> "Stream[T]":
        """Assigns timestamps to the records, in milliseconds since 1970, and generates watermarks.

        Timestamps may be up to ``out_of_order`` behind the latest one. After ``idle_after`` without records, a subtask
        or a split of the source no longer holds back the watermark.
        """

        def time(record: T) -> int:
            found = function(record)
            return round(found.timestamp() * 1000) if isinstance(found, datetime) else int(found)

        idle = None if idle_after is None else milliseconds(idle_after)
        spans = {"delayMs": milliseconds(out_of_order), "idleMs": idle}
        return self._next("timestamps", lambda records: [time(record) for record in records], about, **spans)

    def key_by(self, function: Callable[[T], K] | None = None) -> "KeyedStream[K, T]":
        """Gives each record a key: records with the same key go to the same subtask.

        Without a function, each record is its own key.
        """
        keyed: dict[str, Any] = {"of": self._step}
        if function is not None:
            keyed["by"] = self._plan.register(lambda records: [function(record) for record in records])
        return KeyedStream(self._plan, keyed)

    def via(
        self, component: str, function: str = "", *, config: str = "", records: Crossing = "json", **about: Unpack[About]
    ) -> "Stream[Any]":
        """Sends the records through an operator of another component of the bundle, perhaps in another language."""
        does = {"of": self._step, "component": component, "function": function, "config": config, "records": records}
        return Stream(self._plan, self._plan.add({"via": does}, about))

    def write(self, sink: Sink[T], **about: Unpack[About]) -> None:
        """Writes the records to a sink."""
        does = {"of": self._step, "connector": sink.connector, "records": sink.records, "options": dict(sink.options)}
        self._plan.add({"sink": does}, about)


class KeyedStream(Generic[K, T]):
    """A stream whose records have keys."""

    def __init__(self, plan: Plan, keyed: dict[str, Any]) -> None:
        self._plan = plan
        self._keyed = keyed

    def _next(self, does: str, about: About, **more: Any) -> Stream[Any]:
        return Stream(self._plan, self._plan.add({does: {"of": self._keyed, **more}}, about))

    def fold(self, function: Callable[[S | None, T], S], **about: Unpack[About]) -> Stream[tuple[K, S]]:
        """Folds the records of each key into a state, and emits the key and the state after every record.

        The state starts as None.
        """

        def states(state: S | None, records: list[T]) -> list[S]:
            folded = []
            for record in records:
                # The function may change the state in place, which must not affect the states emitted before.
                state = function(deepcopy(state), record)
                folded.append(state)
            return folded

        call = self._plan.register(lambda groups: [states(state, records) for state, records in groups])
        return self._next("fold", about, function=call)

    def process(
        self,
        function: Callable[[T, KeyedContext], Iterable[U]],
        *,
        on_timer: Callable[[KeyedContext, Clock], Iterable[U]] | None = None,
        ttl: timedelta | None = None,
        **about: Unpack[About],
    ) -> Stream[U]:
        """Runs a function with state and timers for each key. A state expires ``ttl`` after it was last written."""

        def call(given: dict[str, Any]) -> dict[str, Any]:
            watermark = float("inf") if given["watermark"] == "end" else given["watermark"]
            context = KeyedContext(given["keys"], watermark, given["now"])
            outputs = []
            for context._place, record, context.timestamp, *clock in given["events"]:
                if clock:
                    found = on_timer(context, clock[0]) if on_timer else ()
                else:
                    found = function(record, context)
                outputs.append(_emitted(found, context))
            states = [[place, context._keys[place][1], is_written] for place, is_written in context._used.items()]
            accumulated = list(context._accumulated.values())
            return {"states": states, "outputs": outputs, "timers": context._timers, "accumulated": accumulated}

        ttl_ms = None if ttl is None else milliseconds(ttl)
        return self._next("processKeyed", about, function=self._plan.register(call), ttlMs=ttl_ms)

    def window(self, windows: Windows, *, lateness: timedelta = timedelta(), late: str | None = None) -> "WindowedStream[K, T]":
        """Groups the records of each key in windows.

        An event-time window is kept for ``lateness`` after its end, and fires again for each late record. After that,
        late records go to the side output ``late``, or are dropped if ``late`` is None.
        """
        return WindowedStream(self, {"windows": windows.plan, "latenessMs": milliseconds(lateness), "late": late})

    def interval_join(
        self,
        other: "KeyedStream[K, V]",
        earliest: timedelta,
        latest: timedelta,
        function: Callable[[T, V], U],
        *,
        late: str | None = None,
        **about: Unpack[About],
    ) -> Stream[U]:
        """Pairs the records of both streams that have the same key and close timestamps.

        Maps each pair to one record. The second record's timestamp has to be ``earliest`` to ``latest`` after the
        first's: both bounds are inclusive and may be negative. Late records of either stream go to the side output
        ``late``, or are dropped if ``late`` is None.
        """
        call = self._plan.register(lambda pairs: [function(one, another) for one, another in pairs])
        spans = {"fromMs": milliseconds(earliest), "toMs": milliseconds(latest)}
        return self._next("intervalJoin", about, function=call, late=late, **{"with": other._keyed}, **spans)


class WindowedStream(Generic[K, T]):
    """The records of each key, grouped in windows: Flink's ``WindowedStream``."""

    def __init__(self, keyed: KeyedStream[K, T], how: dict[str, Any]) -> None:
        self._keyed = keyed
        self._how = how

    def fold(self, function: Callable[[S | None, T], S], **about: Unpack[About]) -> Stream[tuple[K, S, TimeWindow | None]]:
        """Folds the records of each key and window into a state.

        Emits the key, the state and the window when the window ends. The state starts as None.
        """

        def fold(kept: tuple[S | None, list[T]]) -> S | None:
            return reduce(function, kept[1], kept[0])

        number = self._keyed._plan.register(fold)
        return self._ended("window", lambda key, kept, window, _: [(key, fold(kept), window)], about, fold=number)

    def process(
        self, function: Callable[[K, list[T], Context, TimeWindow | None], Iterable[U]], **about: Unpack[About]
    ) -> Stream[U]:
        """Passes all records of each key and window to a function, in the order of their arrival."""
        return self._ended("window", lambda key, kept, window, context: function(key, kept[1], context, window), about)

    def join(self, other: KeyedStream[K, V], function: Callable[[T, V], U], **about: Unpack[About]) -> Stream[U]:
        """Pairs the records of both streams that have the same key, in the same window.

        Maps each pair to one record.
        """

        def pairs(_: K, first: list[T], second: list[V], *__: Any) -> Iterable[U]:
            return (function(one, another) for one in first for another in second)

        return self.co_group(other, pairs, **about)

    def co_group(
        self,
        other: KeyedStream[K, V],
        function: Callable[[K, list[T], list[V], Context, TimeWindow | None], Iterable[U]],
        **about: Unpack[About],
    ) -> Stream[U]:
        """Passes the records of both streams with the same key and window to a function. Either list may be empty."""

        def finish(key: K, kept: tuple[list[T], list[V]], window: TimeWindow | None, context: Context) -> Iterable[U]:
            return function(key, *kept, context, window)

        return self._ended("coGroup", finish, about, **{"with": other._keyed})

    def _ended(self, does: str, finish: Callable[..., Iterable[Any]], about: About, **more: Any) -> Stream[Any]:
        def call(ended: list[list[Any]]) -> dict[str, Any]:
            context = Context()
            outputs = []
            for key, bounds, state, records in ended:
                window = bounds and TimeWindow(*bounds)
                outputs.append(_emitted(finish(key, (state, records), window, context), context))
            return {"outputs": outputs, "accumulated": list(context._accumulated.values())}

        call_number = self._keyed._plan.register(call)
        return self._keyed._next(does, about, function=call_number, **more, **self._how)


class Environment:
    """The entry point for building an application."""

    def __init__(self, parallelism: int) -> None:
        self.parallelism = parallelism
        """The default parallelism of operators."""
        self.name: str | None = None
        """The application's name."""
        self._plan = Plan([])
        self._operators: list[dict[str, Any]] = []

    def read(self, source: Source[T], **about: Unpack[About]) -> Stream[T]:
        """Adds a source and returns the stream of its records."""
        does = {"connector": source.connector, "records": source.records, "options": dict(source.options)}
        return Stream(self._plan, self._plan.add({"source": does}, about))

    def operator(self, name: str, build: Callable[[Stream[Any]], Stream[Any]], *, records: Crossing = "json") -> None:
        """Offers an operator to the other components of a bundle, which send records through it by ``via``.

        ``build`` gets their records and returns the stream that is sent back. A component that offers operators cannot
        read sources.
        """
        plan = Plan(self._plan.functions)
        # Step 0 stands for the incoming records.
        plan.steps.append({})
        output = build(Stream(plan, 0))
        self._operators.append({"name": name, "records": records, "steps": plan.steps[1:], "output": output._step})


def _emitted(records: Iterable[Any] | None, context: Context) -> list[list[Any]]:
    """Returns the records that a function emitted for one record."""
    outputs = [[record] for record in records or ()]
    outputs += context._sides
    context._sides = []
    return outputs
