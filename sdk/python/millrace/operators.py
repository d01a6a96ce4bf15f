"""Wraps process functions, folds and window functions, whose records start a chain (``sdk/core/PROTOCOL.md``)."""

import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from operator import length_hint
from typing import Any

from millrace import named_states
from millrace.calls import Function, User, blame, check
from millrace.chains import Chain
from millrace.contexts import Context, KeyedContext
from millrace.entries import Cache, Entry
from millrace.plan import Plan
from millrace.results import Results
from millrace.states import State
from millrace.tags import ATOMS, Refused
from millrace.values import Values
from millrace.watcher import Watcher
from millrace.windows import TimeWindow

_CLOCKS = ("event", "processing")

_SLOW_OVERLAPS_MIN = 10
"""From this number of windows for each record, a fold should have a ``merge``."""


class Process:
    """The function of a step ``process``, ``coProcess`` or ``processKeyed``.

    ``functions`` has the application's functions by the causes of their calls, with None for an ordinary record.
    """

    def __init__(
        self, plan: Plan, does: str, functions: Mapping[str | None, User | None], states: Sequence[State], *, has_ttl: bool
    ) -> None:
        check(*functions.values())
        self._plan = plan
        self._does = does
        self._states = states
        self._has_ttl = has_ttl
        self._handlers = {
            cause: (function, Results(function, plan.values)) for cause, function in functions.items() if function is not None
        }

    def __call__(self, given: dict[str, Any]) -> dict[str, Any]:
        """Handles the events of one call."""
        values = self._plan.values
        is_keyed = self._does == "processKeyed"
        cache = _cache(self._plan, given) if is_keyed or given["cache"] else Cache()
        watcher = self._plan.watcher
        function, _ = self._handlers.get(None, (None, None))
        has_state = is_keyed or bool(self._states)
        chain = Chain(self._plan.functions, values, watcher, given, values.record, head=function, has_state=has_state)

        context: Any
        if self._does == "process":
            context = Context(values)
        else:
            stores = named_states.begin_call(self._states, given, values, cache, chain) if self._states else {}
            watermark = float("inf") if given["watermark"] == "end" else given["watermark"]
            context = KeyedContext(values, watcher, stores, cache, watermark, given["now"], has_ttl=self._has_ttl)

        handled = self._handle(given["events"], context, chain, cache)
        if self._states:
            named_states.end_call(self._states, given, cache)

        reply = {**chain.reply(), "sides": context._sides, "accumulated": context._added}
        if is_keyed:
            context._end_call()
            reply["states"] = _saved(cache, given, self._plan, function)
            reply["timers"] = context._timers
            if handled is not None:
                reply["handled"] = handled
        return reply

    def _handle(self, events: Iterable[list[Any]], context: KeyedContext, chain: Chain, cache: Cache) -> int | None:
        """Returns the number of handled events, if a timer has changed what fires next."""
        push, attributes = chain.push, context.__dict__
        on_record = self._handlers.get(None)
        values = self._plan.values
        watcher = self._plan.watcher
        shares_objects = is_sampling = values.shares_objects

        for chain.origin, event in enumerate(events):
            if len(event) == 3:
                context._place, record, context.timestamp = event
                cause, handler = None, on_record
                context._is_broadcast = False
            else:
                context._place, record, context.timestamp, cause = event
                handler = self._handlers.get(cause)
                context._is_broadcast = cause == "broadcast"
                if cause in _CLOCKS:
                    if event[2] >= context._stop_at:
                        return chain.origin
                    context._firing = event

            if handler is None:
                continue
            function, results = handler

            try:
                is_sampling = is_sampling and watcher.take_sample(id(self))
                if is_sampling and event[0] is not None:
                    watcher.before_event(function, cache.entries[event[0]], values)

                if cause is None or cause in ("second", "broadcast"):
                    result = function(record, context)
                elif cause == "end":
                    result = function(context)
                else:
                    result = function(context, cause)

                for emitted in result if results.only_yields else results.records(result):
                    push(emitted)

                if watcher.is_test:
                    context._note_states(watcher, function)
                if context._new_sides or context._views or attributes:
                    context._end_event(chain.origin)
                if context._entry is not None:
                    if shares_objects and context._entry.state is context._before:
                        context._entry = None
                    else:
                        # A reference from here would make a new state look shared.
                        result = emitted = None
                        context._keep_state(context._entry)
                    if is_sampling:
                        watcher.after_event(cache.entries[event[0]], values)
            except Exception as error:
                _blame_event(error, function, cause, record, context)
                raise

        return None


def _blame_event(error: Exception, function: User, cause: str | None, record: Any, context: KeyedContext) -> None:
    if cause in _CLOCKS:
        blame(error, function, "key of the timer", context.key)
    elif cause != "end":
        blame(error, function, "record", record)
    elif context._place is None:
        blame(error, function, "hook", "on_end")
    else:
        blame(error, function, "key at the end of input", context.key)


def _cache(plan: Plan, given: dict[str, Any]) -> Cache:
    """Returns an operator's cache, with the keys that a call adds."""
    cache = plan.caches[given["cache"]]
    if given.get("states"):
        cache.extend([Entry(key, state, key_text) for key, state, key_text in given["keys"]])
    else:
        cache.extend([Entry(row[0], row[1], None) for row in given["keys"]])

    # The check in `_saved` reads the events again.
    if given["checks"]:
        given["events"] = list(given["events"])
    return cache


def _saved(cache: Cache, given: dict[str, Any], plan: Plan, function: User | None) -> list[Any]:
    """Ends a call. Returns the states that the bridge asks for, and drops those that it no longer keeps."""
    values = plan.values
    entries, states = cache.entries, []
    try:
        while cache.large:
            entry = cache.large.pop()
            if entry.is_large:
                entry.encode(values)

        if given["checks"] and values.shares_objects:
            # Otherwise a state that cannot be stored would fail only the next checkpoint, which a test may not have.
            for place in {event[0] for event in given["events"] if event[0] is not None and cache.used[event[0]]}:
                entry = entries[place]
                values.write(entry.frozen(values))

        if given["save"] is not None:
            for place in cache.take_used(given["save"]):
                entry = entries[place]
                states.append((place, entry.frozen(values), entry.is_written))
                entry.is_written = False
    except Exception as error:
        blame(error, function, "key of the state", entry.key)
        raise

    if given["keep"] is not None:
        plan.watcher.forget(entries[given["keep"] :])
        cache.truncate(given["keep"])
    return states


def running(plan: Plan, function: User) -> Function:
    """Wraps a fold that emits its key and state after every record."""
    check(function)
    values = plan.values

    def call(given: dict[str, Any]) -> dict[str, Any]:
        cache = _cache(plan, given)
        chain = Chain(plan.functions, values, plan.watcher, given, values.state, has_state=True)
        entries, used, push = cache.entries, cache.used, chain.push

        for chain.origin, (place, record, _time) in enumerate(given["events"]):
            try:
                entry = entries[place]
                if entry.encoded is not None:
                    entry.decode(values)

                before = entry.state
                entry.state = function(before, record)
                entry.is_written = True
                used[place] = 1
                if plan.watcher.is_test:
                    plan.watcher.note_state(function, entry.state, entry)

                key = entry.key
                push((key if type(key) is str else values.key_of(key), entry.state))

                if type(entry.state) not in ATOMS and (entry.state is not before or not values.shares_objects):
                    entry.separate(values, is_replaced=entry.state is not before)
                if entry.is_large and not values.shares_objects:
                    cache.large.add(entry)
            except Exception as error:
                blame(error, function, "record", record)
                raise

        return {**chain.reply(), "states": _saved(cache, given, plan, function)}

    return call


def warn_of_overlaps(plan: dict[str, Any], operator: str | None) -> None:
    """Warns if these windows make a fold without ``merge`` slow. The response to a deployment shows such lines."""
    sliding = plan.get("sliding")
    if sliding is None or not 0 < sliding["slideMs"] * _SLOW_OVERLAPS_MIN <= sliding["sizeMs"]:
        return

    fold = "a fold" if operator is None else f"the fold {operator!r}"
    print(
        f"millrace warning: {fold} adds each record to {sliding['sizeMs'] // sliding['slideMs']} sliding windows, which is "
        "slow. Pass `merge`, a function that joins two states, so that each record is folded once",
        file=sys.stderr,
        flush=True,
    )


def folded(function: User, kept: Sequence[Any], values: Values | None, watcher: Watcher, is_used: bool = True) -> Any:
    """Folds the records that a window has kept into its accumulator.

    With ``values``, the accumulator is copied between records as the edition requires, because the bridge may store it
    after any of them. The result is copied too if it ``is_used``, and not stored.
    """
    state, records = kept
    shares_objects = values is not None and values.shares_objects
    entry = None
    rest = iter(records)
    fold = watcher.folding(function) if watcher.is_test else function

    try:
        for record in rest:
            before = state
            state = fold(before, record)
            if type(state) is int or (state is before and shares_objects) or type(state) in ATOMS or values is None:
                continue

            if entry is None and (copy := values.small_copy(state)) is not None:
                state = copy
            elif is_used or length_hint(rest):
                # The entry remembers whether the accumulator is large. It needs the only reference to a new one.
                entry = entry or Entry(None, None)
                entry.state, state = state, None
                state = _copied_accumulator(entry, values, is_replaced=entry.state is not before)
    except Exception as error:
        blame(error, function, "record", record)
        raise
    return state


def _copied_accumulator(entry: Entry, values: Values, *, is_replaced: bool) -> Any:
    try:
        entry.separate(values, is_replaced=is_replaced)
    except Refused:
        # Release 0.4 copied a flat accumulator without JSON, so a minimum may be infinite until it is stored.
        frozen = values.state(entry.state)
        parts = frozen.values() if type(frozen) is dict else frozen if type(frozen) is list else [frozen]
        if not ATOMS.issuperset(map(type, parts)):
            raise
        return frozen

    entry.decode(values)
    return entry.state


def ended(plan: Plan, finish: Callable[[Any, Any, TimeWindow | None, Context], Iterable[Any]], function: User) -> Function:
    """Wraps a function that turns the key and the contents of a window into records."""
    check(function)
    values = plan.values
    results = Results(function, values)

    def call(given: dict[str, Any]) -> dict[str, Any]:
        chain = Chain(plan.functions, values, plan.watcher, given, values.record, head=function)
        context = Context(values)
        push, attributes = chain.push, context.__dict__
        window = last_bounds = None

        for chain.origin, (key, bounds, first, second) in enumerate(given["windows"]):
            try:
                # The windows of many keys end together.
                if bounds != last_bounds:
                    window, last_bounds = bounds and TimeWindow(*bounds), bounds

                result = finish(key if type(key) is str else values.key_of(key), (first, second), window, context)
                for emitted in results.records(result):
                    push(emitted)

                if context._new_sides or attributes:
                    context._end_event(chain.origin)
            except Exception as error:
                blame(error, function, "key of the window", key)
                raise

        return {**chain.reply(), "sides": context._sides, "accumulated": context._added}

    return call
