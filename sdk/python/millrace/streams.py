"""Streams of records, whose methods add steps to a plan for the core, and the connectors of the cluster's stored streams."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import datetime, timedelta
from functools import partial
from itertools import product
from typing import Any, Generic, Literal, TypedDict, TypeVar, Unpack, get_args

from millrace import calls, operators
from millrace.checks import Check
from millrace.connectors import Crossing, Native, Records, Sink, named, one_of
from millrace.contexts import Context, KeyedContext
from millrace.plan import About, Plan, options
from millrace.results import returning
from millrace.states import State
from millrace.triggers import Custom, Trigger
from millrace.values import EXACT
from millrace.windows import Clock, TimeWindow, Windows, gap_ms, length_ms, milliseconds, time_ms

K = TypeVar("K")
S = TypeVar("S")
T = TypeVar("T")
U = TypeVar("U")
V = TypeVar("V")


def json(name: str, options: Mapping[str, Any] | None = None, **more: Any) -> Native:
    """Returns a stream of the cluster whose records are JSON values, to read or to write.

    The options are those of the connector ``stream``, such as ``start="latest"``; write ``_`` for ``-``.
    """
    return _stored("json", name, {**(options or {}), **more})


def text(name: str, options: Mapping[str, Any] | None = None, **more: Any) -> Native:
    """Like ``json``, for a stream whose records are lines of text."""
    return _stored("text", name, {**(options or {}), **more})


def _stored(records: Records, name: str, given: Mapping[str, Any]) -> Native:
    if not isinstance(name, str):
        raise TypeError(f"streams.{records}() takes the name of a stream, but got {name!r}")
    if "name" in given:
        raise TypeError(f"streams.{records}() has no option 'name': pass an operator's name to read() or write()")
    return Native("stream", records, {"name": name, **named(given)})


class Answer(TypedDict):
    """The answer of a service for a record."""

    input: Any
    """The record, as a sink would write it."""
    status: int
    """The HTTP status. An error status does not fail the application."""
    body: str


class Rows(TypedDict):
    """The rows of a table that match a record."""

    input: Any
    """The record, as a sink would write it."""
    rows: list[dict[str, Any]]


class _Records(ABC, Generic[T]):
    """The operators that work alike with and without keys."""

    _plan: Plan

    @abstractmethod
    def _input(self) -> int:
        """Returns the step that a new operator reads."""

    def _next(self, does: str, function: calls.User, about: About) -> "Stream[Any]":
        step = {does: {"of": self._input(), "function": self._plan.chained(function)}}
        return Stream(self._plan, self._plan.add(step, about))

    def map(self, function: Callable[[T], U], **about: Unpack[About]) -> "Stream[U]":
        """Maps each record to one record."""
        return self._next("map", returning(function, self._plan.values), about)

    def flat_map(self, function: Callable[[T], Iterable[U]], **about: Unpack[About]) -> "Stream[U]":
        """Maps each record to any number of records."""
        return self._next("flatMap", function, about)

    def filter(self, function: Callable[[T], object], **about: Unpack[About]) -> "Stream[T]":
        """Keeps the records for which the function returns a true value."""
        return self._next("filter", function, about)

    def union(self, *others: "_Records[T]") -> "Stream[T]":
        """Merges the records of all these streams."""
        steps = [stream._input() for stream in (self, *others)]
        return Stream(self._plan, self._plan.add({"union": {"of": steps}}, {}))

    def _partition(self, how: str) -> "Stream[T]":
        return Stream(self._plan, self._plan.add({"partition": {"of": self._input(), "how": how}}, {}))

    def rebalance(self) -> "Stream[T]":
        """Spreads the records evenly over the subtasks of the next operator."""
        return self._partition("rebalance")

    def rescale(self) -> "Stream[T]":
        """Spreads the records of each subtask over a share of the next operator's subtasks."""
        return self._partition("rescale")

    def broadcast(self) -> "Stream[T]":
        """Sends every record to every subtask of the next operator."""
        return self._partition("broadcast")

    def partition_custom(self, function: Callable[[T, int], int]) -> "Stream[T]":
        """Sends each record to the subtask of the next operator that a function selects. It also gets their number."""
        select = self._plan.register(calls.partitioner(function))
        return Stream(self._plan, {"partitionCustom": {"of": self._input(), "function": select}})

    def lookup(
        self,
        url: str,
        *,
        records: Literal["text", "json"] = "text",
        uid: str | None = None,
        name: str | None = None,
        parallelism: int | None = None,
        **more: Any,
    ) -> "Stream[Answer]":
        """Looks up each record in an HTTP service, many at a time: Flink's ``AsyncDataStream``.

        In the URL, ``{}`` stands for a text and ``{name}`` for a field of a JSON record. Further keyword arguments are
        options of the connector ``http-lookup``; write ``_`` for ``-``.
        """
        does = {
            "of": self._input(),
            "records": one_of(records, ("text", "json")),
            "options": options({"url": url, **named(more)}),
        }
        about: Any = {"uid": uid, "name": name, "parallelism": parallelism}
        return Stream(self._plan, self._plan.add({"lookup": does}, about))

    def lookup_postgres(
        self,
        url: str,
        table: str,
        key: str | Sequence[str],
        *,
        uid: str | None = None,
        name: str | None = None,
        parallelism: int | None = None,
        **more: Any,
    ) -> "Stream[Rows]":
        """Looks up the rows of a PostgreSQL table whose columns ``key`` equal the record's fields of the same names.

        Further keyword arguments, such as ``fields``, are options of the connector ``postgres-lookup``; write ``_`` for ``-``.
        """
        given = options({"url": url, "table": table, "key": key, **named(more)})
        does = {"of": self._input(), "connector": "postgres-lookup", "records": "json", "options": given}
        about: Any = {"uid": uid, "name": name, "parallelism": parallelism}
        return Stream(self._plan, self._plan.add({"lookup": does}, about))

    def timestamps(
        self,
        function: Callable[[T], float | datetime] | None = None,
        *,
        out_of_order: timedelta = timedelta(),
        idle_after: timedelta | None = None,
        watermark: Callable[[T, int], float | datetime | None] | None = None,
        **about: Unpack[About],
    ) -> "Stream[T]":
        """Assigns timestamps to the records, in milliseconds since 1970, and generates watermarks.

        Timestamps may be up to ``out_of_order`` behind the latest one. After ``idle_after`` without records, a subtask
        or a split of the source no longer holds back the watermark. Without a function, records keep the timestamps
        that Kafka has given them.

        ``watermark`` replaces ``out_of_order``. It gets each record with its timestamp, and returns the time up to which
        all records have arrived, or None if the record says nothing about it.
        """
        idle = None if idle_after is None else length_ms(idle_after)
        does: dict[str, Any] = {"of": self._input(), "delayMs": milliseconds(out_of_order), "idleMs": idle}
        if function is not None:
            does["function"] = self._plan.chained(function)
        if watermark is not None:
            if out_of_order:
                raise TypeError("timestamps takes out_of_order or watermark, not both")
            marks = calls.each(lambda pair: None if (at := watermark(*pair)) is None else time_ms(at), int, watermark)
            does["watermark"] = self._plan.register(marks)
        return Stream(self._plan, self._plan.add({"timestamps": does}, about))

    def key_by(self, function: Callable[[T], K] | None = None) -> "KeyedStream[K, T]":
        """Gives each record a key: records with the same key go to the same subtask.

        Without a function, each record is its own key.
        """
        keyed: dict[str, Any] = {"of": self._input()}
        if function is not None:
            keyed["by"] = self._plan.chained(function)
        elif self._plan.values.is_exact:
            keyed["taggedBy"] = self._plan.chained(lambda record: record)
        return KeyedStream(self._plan, keyed, function)

    def window_all(
        self,
        windows: Windows,
        *,
        lateness: timedelta = timedelta(),
        late: str | None = None,
        trigger: Trigger | Custom[T] | None = None,
    ) -> "WindowedStream[None, T]":
        """Like ``KeyedStream.window``, for all records together. They have the key None, and one subtask gets them."""
        keyed: KeyedStream[None, T] = KeyedStream(self._plan, {"of": self._input(), "all": True})
        return keyed.window(windows, lateness=lateness, late=late, trigger=trigger)

    def via(
        self, component: str, function: str = "", *, config: str = "", records: Crossing = "json", **about: Unpack[About]
    ) -> "Stream[Any]":
        """Sends the records through an operator of another component of the bundle, perhaps in another language."""
        does = {
            "of": self._input(),
            "component": component,
            "function": function,
            "config": config,
            "records": one_of(records, get_args(Crossing)),
        }
        return Stream(self._plan, self._plan.add({"via": does}, about))

    def write(self, sink: Sink[T], **about: Unpack[About]) -> None:
        """Writes the records to a sink."""
        self._plan.add({"sink": {"of": self._input(), **self._plan.connector(sink)}}, about)


class Stream(_Records[T]):
    """A stream of records: Flink's ``DataStream``. Its methods do not change it, so it can feed several operators."""

    def __init__(self, plan: Plan, step: int | dict[str, Any]) -> None:
        self._plan = plan
        self._source = step
        """A step, or one that has to be added for each reader."""

    def _input(self) -> int:
        return self._source if isinstance(self._source, int) else self._plan.add(self._source, {})

    def process(
        self,
        function: Callable[[T, Context], Iterable[U] | None],
        *,
        on_end: Callable[[Context], Iterable[U] | None] | None = None,
        states: Sequence[State] = (),
        **about: Unpack[About],
    ) -> "Stream[U]":
        """Maps each record to any number of records, with timestamps, side outputs and accumulators.

        The function may ``yield`` its output records. ``states`` lists its operator states. ``on_end`` runs once in
        each subtask when the input ends or the job is drained, and can emit records that are buffered in those states.
        """
        functions = {None: function, "end": on_end}
        return _with_events(
            self._plan, "coProcess" if states else "process", {"of": self._input()}, functions, states, about, None
        )

    def side_output(self, tag: str) -> "Stream[Any]":
        """Returns the records of a side output: records emitted with this tag, and late records routed to it."""
        return Stream(self._plan, self._plan.add({"side": {"of": self._input(), "tag": tag}}, {}))

    def connect(self, other: "Stream[V]") -> "ConnectedStreams[T, V]":
        """Connects two streams to one operator, which has a function for each."""
        return ConnectedStreams(self._plan, "coProcess", lambda: {"of": self._input(), "with": other._input()}, "second")

    def connect_broadcast(self, broadcast: "Stream[V]") -> "ConnectedStreams[T, V]":
        """Connects a stream whose records every subtask gets. Their function may change broadcast state."""
        return ConnectedStreams(
            self._plan, "coProcess", lambda: {"of": self._input(), "with": broadcast._input(), "isBroadcast": True}, "broadcast"
        )


def _with_events(
    plan: Plan,
    does: str,
    step: dict[str, Any],
    functions: dict[str | None, Any],
    states: Sequence[State],
    about: About,
    selector: calls.User | None,
) -> Stream[Any]:
    process = operators.Process(plan, does, functions, states, has_ttl=step.get("ttlMs") is not None)
    step = {**step, "function": plan.register(process)}

    check = None
    if does != "process":
        step["states"] = [state._plan() for state in states]
        check = Check(plan.values, selector, states=states)

    return Stream(plan, plan.add({does: step}, about, check, has_end=functions["end"] is not None))


class ConnectedStreams(Generic[T, V]):
    """Two streams that one operator reads: Flink's ``ConnectedStreams``."""

    def __init__(
        self, plan: Plan, does: str, inputs: Callable[[], dict[str, Any]], second: str, selector: calls.User | None = None
    ) -> None:
        self._plan = plan
        self._does = does
        self._inputs = inputs
        self._second = second
        self._selector = selector

    def map(self, first: Callable[[T], U], second: Callable[[V], U], **about: Unpack[About]) -> Stream[U]:
        """Maps each record of either stream to one record."""
        calls.check(first, second)
        first, second = returning(first, self._plan.values), returning(second, self._plan.values)
        return self.process(lambda record, _: [first(record)], lambda record, _: [second(record)], **about)

    def process(
        self,
        first: Callable[[T, KeyedContext], Iterable[U] | None],
        second: Callable[[V, KeyedContext], Iterable[U] | None],
        *,
        on_timer: Callable[[KeyedContext, Clock], Iterable[U] | None] | None = None,
        on_end: Callable[[KeyedContext], Iterable[U] | None] | None = None,
        ttl: timedelta | None = None,
        states: Sequence[State] = (),
        **about: Unpack[About],
    ) -> Stream[U]:
        """Runs a function for each stream. They share all states. Only records with keys have keyed state and timers.

        ``on_end`` runs when both inputs have ended: for each key that has state, or without keys once in each subtask.
        """
        if self._does != "processKeyed" and (on_timer or ttl):
            raise TypeError("on_timer and ttl need keys: call key_by first")
        functions = {None: first, self._second: second, "event": on_timer, "processing": on_timer, "end": on_end}
        step = {**self._inputs(), **({} if ttl is None else {"ttlMs": milliseconds(ttl)})}
        return _with_events(self._plan, self._does, step, functions, states, about, self._selector)


class KeyedStream(_Records[T], Generic[K, T]):
    """A stream whose records have keys. Any next operator, also a sink, gets all records of a key in one subtask."""

    def __init__(self, plan: Plan, keyed: dict[str, Any], selector: calls.User | None = None) -> None:
        self._plan = plan
        self._keyed = keyed
        self._selector = selector

    def _input(self) -> int:
        return self._plan.add({"byKey": {"of": self._keyed}}, {})

    def _with_keys(self, does: str, about: About, folds: calls.User | None, **more: Any) -> Stream[Any]:
        check = Check(self._plan.values, self._selector, folds)
        return Stream(self._plan, self._plan.add({does: {"of": self._keyed, **more}}, about, check))

    def fold(self, function: Callable[[S | None, T], S], **about: Unpack[About]) -> Stream[tuple[K, S]]:
        """Folds the records of each key into a state, and emits the key and the state after every record.

        The state starts as None.
        """
        function = returning(function, self._plan.values)
        return self._with_keys("fold", about, function, function=self._plan.register(operators.running(self._plan, function)))

    def min_by(self, by: Callable[[T], Any], **about: Unpack[About]) -> Stream[T]:
        """After every record, emits the key's record for which ``by`` is least so far. Of equal ones, it is the first."""
        return self._extreme(calls.extreme(min, by), about)

    def max_by(self, by: Callable[[T], Any], **about: Unpack[About]) -> Stream[T]:
        """Like ``min_by``, for the greatest."""
        return self._extreme(calls.extreme(max, by), about)

    def _extreme(self, fold: calls.User, about: About) -> Stream[T]:
        same: Any = {"parallelism": about.get("parallelism")}
        return self.fold(fold, **about).map(lambda folded: folded[1][0], **same)

    def process(
        self,
        function: Callable[[T, KeyedContext], Iterable[U] | None],
        *,
        on_timer: Callable[[KeyedContext, Clock], Iterable[U] | None] | None = None,
        on_end: Callable[[KeyedContext], Iterable[U] | None] | None = None,
        ttl: timedelta | None = None,
        states: Sequence[State] = (),
        **about: Unpack[About],
    ) -> Stream[U]:
        """Runs a function with state and timers for each key.

        ``context.state`` expires ``ttl`` after it was last written. ``states`` lists the function's named states.
        ``on_end`` runs for each key that has state when the input ends or the job is drained, after event-time timers.
        """
        step = {"of": self._keyed, "ttlMs": None if ttl is None else milliseconds(ttl)}
        functions: dict[str | None, Any] = {None: function, "event": on_timer, "processing": on_timer, "end": on_end}
        return _with_events(self._plan, "processKeyed", step, functions, states, about, self._selector)

    def connect(self, other: "KeyedStream[K, V]") -> ConnectedStreams[T, V]:
        """Connects two streams with the same keys to one operator, which has a function for each."""
        return ConnectedStreams(
            self._plan, "processKeyed", lambda: {"of": self._keyed, "with": other._keyed}, "second", self._selector
        )

    def connect_broadcast(self, broadcast: Stream[V]) -> ConnectedStreams[T, V]:
        """Connects a stream whose records every subtask gets. Their function may change broadcast state."""
        return ConnectedStreams(
            self._plan, "processKeyed", lambda: {"of": self._keyed, "broadcast": broadcast._input()}, "broadcast", self._selector
        )

    def window(
        self,
        windows: Windows,
        *,
        lateness: timedelta = timedelta(),
        late: str | None = None,
        trigger: Trigger | Custom[T] | None = None,
    ) -> "WindowedStream[K, T]":
        """Groups the records of each key in windows. They emit at their ends, unless they have a ``trigger``.

        An event-time window is kept for ``lateness`` after its end, and fires again for each late record. After that,
        late records go to the side output ``late``, or are dropped if ``late`` is None.
        """
        if "count" in windows.plan and (trigger or lateness):
            raise TypeError("a count window that slides cannot have a trigger or lateness")
        kind, fires = windows.plan, windows.trigger
        if gap := windows.gap:
            gaps = self._plan.register(calls.each(lambda record: gap_ms(gap(record)), int, gap))
            kind = {"session": {**kind["session"], "gap": gaps}}
        if isinstance(trigger, Custom):
            fires = {"fires": {"own": self._plan.register(calls.triggering(trigger, self._plan.values))}, "purges": False}
        elif isinstance(trigger, Trigger):
            fires = trigger.plan
        elif trigger is not None:
            raise TypeError(f"a trigger has to come from millrace.triggers or extend triggers.Custom, but is {trigger!r}")
        how = {"windows": kind, "latenessMs": length_ms(lateness), "late": late}
        return WindowedStream(self, {**how, "trigger": fires} if fires else how)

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
        function = returning(function, self._plan.values)
        call = self._plan.register(calls.each(lambda pair: function(*pair), self._plan.values.record, function))
        spans = {"fromMs": milliseconds(earliest), "toMs": milliseconds(latest)}
        return self._with_keys("intervalJoin", about, None, function=call, late=late, **{"with": other._keyed}, **spans)


class WindowedStream(Generic[K, T]):
    """The records of each key, grouped in windows: Flink's ``WindowedStream``."""

    def __init__(self, keyed: KeyedStream[K, T], how: dict[str, Any]) -> None:
        self._keyed = keyed
        self._how = how

    def fold(
        self, function: Callable[[S | None, T], S], *, merge: Callable[[S, S], S] | None = None, **about: Unpack[About]
    ) -> Stream[tuple[K, S, TimeWindow | None]]:
        """Folds the records of each key and window into a state: Flink's ``aggregate``.

        Emits the key, the state and the window when the window ends. The state starts as None. Sliding and session
        windows keep their records until then, unless ``merge`` can join two states.
        """
        values = self._keyed._plan.values
        if merge is None:
            operators.warn_of_overlaps(self._how["windows"], about.get("name") or about.get("uid"))
        merge = None if merge is None else returning(merge, values)
        return self._folded(returning(function, values), merge, about, is_extreme=False)

    def min_by(self, by: Callable[[T], Any], **about: Unpack[About]) -> Stream[T]:
        """Emits the record of each key and window for which ``by`` is least. Of equal ones, it is the first."""
        return self._extreme(calls.extreme(min, by), about)

    def max_by(self, by: Callable[[T], Any], **about: Unpack[About]) -> Stream[T]:
        """Like ``min_by``, for the greatest."""
        return self._extreme(calls.extreme(max, by), about)

    def _extreme(self, fold: calls.User, about: About) -> Stream[T]:
        def merge(one: list[T] | None, other: list[T] | None) -> Any:
            return fold(one, other[0]) if other else one

        # Merged slides would not tell which of equal records was the first.
        return self._folded(fold, None if "sliding" in self._how["windows"] else merge, about, is_extreme=True)

    def _folded(self, function: calls.User, merge: calls.User | None, about: About, *, is_extreme: bool) -> Stream[Any]:
        calls.check(merge)
        plan, values, kind = self._keyed._plan, self._keyed._plan.values, self._how["windows"]
        merge = None if "count" in kind else merge
        # Other windows keep their records and fold them all at once, which edition 2026 does without copies.
        is_stored = merge is not None or "tumbling" in kind or "endOfInput" in kind
        stores = values if is_stored or values.shares_objects else None

        folded = partial(operators.folded, function, values=stores, watcher=plan.watcher)
        more = {"fold": plan.register(calls.stored(partial(folded, is_used=False), values, function))}
        if merge is not None:
            more["merge"] = plan.register(calls.stored(lambda both: merge(*map(folded, both)), values, merge))

        def finish(key: K, kept: Any, window: TimeWindow | None, _context: Context) -> Iterable[Any]:
            state = operators.folded(function, kept, stores, plan.watcher)
            # A state that JSON would change is refused even if the window was too small to store it.
            if not values.is_exact and not stores:
                values.state(state)
            return state if is_extreme else [(key, state, window)]

        return self._ended("window", finish, function, about, **more)

    def process(
        self, function: Callable[[K, list[T], Context, TimeWindow | None], Iterable[U]], **about: Unpack[About]
    ) -> Stream[U]:
        """Passes all records of each key and window to a function, in the order of their arrival."""
        return self._ended("window", lambda key, kept, window, context: function(key, kept[1], context, window), function, about)

    def join(self, other: KeyedStream[K, V], function: Callable[[T, V], U], **about: Unpack[About]) -> Stream[U]:
        """Pairs the records of both streams that have the same key, in the same window.

        Maps each pair to one record.
        """

        calls.check(function)
        function = returning(function, self._keyed._plan.values)

        def pairs(_: K, first: list[T], second: list[V], *__: Any) -> Iterable[U]:
            for one, another in product(first, second):
                # The function may change a record that is also part of other pairs.
                left = EXACT.copy(one) if len(second) > 1 else one
                right = EXACT.copy(another) if len(first) > 1 else another
                yield function(left, right)

        return self.co_group(other, pairs, **about)

    def co_group(
        self,
        other: KeyedStream[K, V],
        function: Callable[[K, list[T], list[V], Context, TimeWindow | None], Iterable[U]],
        **about: Unpack[About],
    ) -> Stream[U]:
        """Passes the records of both streams with the same key and window to a function. Either list may be empty."""

        if "trigger" in self._how or "count" in self._how["windows"]:
            raise TypeError("the windows of a join cannot have a trigger or a count")

        def finish(key: K, kept: tuple[list[T], list[V]], window: TimeWindow | None, context: Context) -> Iterable[U]:
            return function(key, *kept, context, window)

        return self._ended("coGroup", finish, function, about, **{"with": other._keyed})

    def _ended(self, does: str, finish: calls.User, function: calls.User, about: About, **more: Any) -> Stream[Any]:
        plan = self._keyed._plan
        ended = plan.register(operators.ended(plan, finish, function))
        return self._keyed._with_keys(does, about, function if "fold" in more else None, function=ended, **more, **self._how)
