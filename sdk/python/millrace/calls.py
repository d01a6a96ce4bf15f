"""Wraps the application's functions, so that each handles many records in one call.

``sdk/core/src/functions.rs`` describes the inputs and outputs. A wrapper returns frozen values (``values.py``).
"""

import inspect
from collections.abc import Callable, Iterable, Sequence
from numbers import Integral
from operator import length_hint
from typing import Any, TypeAlias

from millrace.contexts import Context, KeyedContext, Subtask
from millrace.states import State
from millrace.tags import ATOMS, Freeze, Refused, is_flat_tuple
from millrace.triggers import Custom, TriggerContext
from millrace.values import Values
from millrace.windows import TimeWindow

Function: TypeAlias = Callable[[Any], Any]
User: TypeAlias = Callable[..., Any]

SHOWN_CHARS_MAX = 500
"""Maximum length of the record that a failure shows."""

_RESULTS = {None: "continue", "continue": "continue", "fire": "fire", "purge": "purge", "fire_and_purge": "fireAndPurge"}
"""The results of a trigger, with the core's names for them."""


def check(*functions: User | None) -> None:
    """Refuses functions whose results nobody would await."""
    for function in functions:
        if function is not None and not callable(function):
            raise TypeError(f"an operator needs a function, but got {function!r}")
        if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
            raise _not_awaited()


def _not_awaited() -> Refused:
    return Refused("async functions are not supported: write a plain function, or use lookup() for requests in parallel")


def blame(error: Exception, function: User | None, what: str, value: Any) -> None:
    """Adds to an error the record that caused it."""
    if isinstance(error, Refused | RecursionError) and (code := getattr(function, "__code__", None)):
        error.add_note(f'The value is from {code.co_name}: File "{code.co_filename}", line {code.co_firstlineno}')
    try:
        shown = repr(value)
    except Exception:  # noqa: BLE001 - the original error matters more
        shown = f"a {type(value).__name__}"
    error.add_note(f"The {what}: {shown[:SHOWN_CHARS_MAX]}{'…' if len(shown) > SHOWN_CHARS_MAX else ''}")


def each(function: User, freeze: Freeze, blamed: User | None = None) -> Function:
    """Wraps a function that returns one value for each record."""
    check(function, blamed)

    def call(records: list[Any]) -> list[Any]:
        results: list[Any] = []
        try:
            for record in records:
                result = function(record)
                results.append(result if type(result) in ATOMS else freeze(result))
        except Exception as error:
            blame(error, blamed or function, "record", record)
            raise
        return results

    return call


def opening(function: Callable[[Subtask], object]) -> Function:
    """Wraps the function that opens an operator."""
    check(function)

    def call(given: dict[str, int]) -> None:
        function(Subtask(given["subtask"], given["parallelism"], given["maxParallelism"]))

    return call


def partitioner(function: User) -> Function:
    """Wraps a function that selects the subtask of each record."""

    def select(pair: list[Any]) -> int:
        found = function(*pair)
        if not isinstance(found, Integral) or not 0 <= int(found) < pair[1]:
            raise ValueError(f"a partitioner has to return a subtask from 0 to {pair[1] - 1}, but has returned {found!r}")
        return int(found)

    return each(select, int, function)


def truth(result: Any) -> bool:
    """Converts the result of a filter."""
    if inspect.isawaitable(result):
        raise _not_awaited()
    return bool(result)


def many(function: User, values: Values) -> Function:
    """Wraps a function that returns any number of records."""
    check(function)
    freeze = values.record

    def call(records: list[Any]) -> list[list[Any]]:
        results = []
        try:
            for record in records:
                found = function(record)
                # Each is frozen at once: a generator may change an item after it has yielded it.
                is_frozen = type(found) is list and ATOMS.issuperset(map(type, found))
                results.append(found[:] if is_frozen else [freeze(item) for item in found])
        except Exception as error:
            blame(error, function, "record", record)
            raise
        return results

    return call


def process(function: User, values: Values) -> Function:
    """Wraps a function that has a context, but no key."""
    check(function)

    def call(records: list[tuple[Any, int | None]]) -> dict[str, Any]:
        context = Context(values)
        outputs = []
        try:
            for record, context.timestamp in records:
                outputs.append(context._emitted(function(record, context)))
        except Exception as error:
            blame(error, function, "record", record)
            raise
        return {"outputs": outputs, "accumulated": context._added}

    return call


def events(functions: dict[str | None, User | None], states: Sequence[State], values: Values, *, is_keyed: bool) -> Function:
    """Wraps the functions of an operator with states or two inputs, by the causes of their calls; None for a record."""
    check(*functions.values())

    def call(given: dict[str, Any]) -> dict[str, Any]:
        handles = {state.name: values.write(handle) for state, handle in zip(states, given.get("states", ()), strict=True)}
        watermark = float("inf") if given["watermark"] == "end" else given["watermark"]
        context = KeyedContext(values, handles, given["keys"], watermark, given["now"])
        outputs = []
        for context._place, record, context.timestamp, *more in given["events"]:
            cause = more[0] if more else None
            function = functions.get(cause)
            is_timer = cause in ("event", "processing")
            context._is_broadcast = cause == "broadcast"
            try:
                found = function and (function(context, cause) if is_timer else function(record, context))
                outputs.append(context._emitted(found))
                if context._has_state:
                    context._keep_state()
            except Exception as error:
                blame(error, function, *(("key of the timer", context.key) if is_timer else ("record", record)))
                raise
        reply = {"outputs": outputs, "accumulated": context._added}
        return {**reply, "states": _used(context, functions[None]), "timers": context._timers} if is_keyed else reply

    return call


def _used(context: KeyedContext, function: User | None) -> list[list[Any]]:
    states = []
    for place, is_written in context._used.items():
        key, state, *_ = context._keys[place]
        try:
            frozen = context._frozen[place] if place in context._frozen else context._values.state(state)
            states.append([place, frozen, is_written])
        except Exception as error:
            blame(error, function, "key of the state", key)
            raise
    return states


def running(function: User, values: Values) -> Function:
    """Wraps a fold that emits its state after every record."""
    check(function)
    freeze = values.state

    def call(groups: list[tuple[Any, list[Any]]]) -> list[list[Any]]:
        results = []
        try:
            for state, records in groups:
                states: list[Any] = []
                is_large = False
                for record in records:
                    if type(state) not in ATOMS and states and not is_large and not (values.is_exact and is_flat_tuple(state)):
                        state, is_large = values.restored(states[-1])
                    state = function(state, record)
                    states.append(state if type(state) in ATOMS else freeze(state))
                results.append(states)
        except Exception as error:
            blame(error, function, "record", record)
            raise
        return results

    return call


def folded(function: User, kept: Sequence[Any], values: Values | None, is_used: bool = True) -> Any:
    """Folds the records that a window has kept into its state.

    With ``values``, the core may store the state after any record, so each record gets it as if it had. So does the
    caller if the result ``is_used``, and not stored.
    """
    state, records = kept
    rest = iter(records)
    try:
        for record in rest:
            state = function(state, record)
            if type(state) in ATOMS or values is None or (values.is_exact and is_flat_tuple(state)):
                continue
            if is_used or length_hint(rest):
                state, is_large = values.restored(values.state(state))
                values = None if is_large else values
    except Exception as error:
        blame(error, function, "record", record)
        raise
    return state


def extreme(select: Callable[..., Any], by: User) -> User:
    """Returns a fold whose state is a list with the record that ``min`` or ``max`` selects."""
    check(by)

    def fold(state: list[Any] | None, record: Any) -> list[Any]:
        # The first record is compared with itself, so that it fails if it is bad, and not the next one.
        return [select(state[0] if state else record, record, key=by)]

    return fold


def stored(compute: Callable[[Any], Any], values: Values, function: User) -> Function:
    """Wraps a function that returns the state of a window."""

    def call(given: Any) -> Any:
        state = compute(given)
        try:
            return values.state(state)
        except Exception as error:
            blame(error, function, "state", state)
            raise

    return call


def ended(finish: Callable[[Any, Any, TimeWindow | None, Context], Iterable[Any]], values: Values, function: User) -> Function:
    """Wraps a function that turns the key and the contents of a window into records."""
    check(function)

    def call(windows: list[list[Any]]) -> dict[str, Any]:
        context = Context(values)
        outputs = []
        try:
            for key, bounds, *kept in windows:
                outputs.append(context._emitted(finish(values.key_of(key), kept, bounds and TimeWindow(*bounds), context)))
        except Exception as error:
            blame(error, function, "key of the window", key)
            raise
        return {"outputs": outputs, "accumulated": context._added}

    return call


def triggering(trigger: Custom[Any], values: Values) -> Function:
    """Wraps a custom trigger."""
    check(trigger.on_record, trigger.on_timer, trigger.on_merge, trigger.clear)

    def call(given: dict[str, Any]) -> dict[str, Any]:
        cause, states, bounds = given["on"], given["states"], given["window"]
        watermark = float("inf") if given["watermark"] == 2**63 - 1 else given["watermark"]
        state = states[0] if states and cause != "merge" else None
        context = TriggerContext(bounds and TimeWindow(*bounds), given["time"], state, watermark, given["now"])
        result = None
        try:
            if cause == "element":
                result = trigger.on_record(given["record"], context)
            elif cause == "merge":
                trigger.on_merge(states, context)
            elif cause == "clear":
                trigger.clear(context)
            else:
                result = trigger.on_timer(context, "event" if cause == "eventTime" else "processing")
            if not isinstance(result, str | None) or result not in _RESULTS:
                raise ValueError(f'a trigger has to return "fire", "purge", "fire_and_purge" or None, not {result!r}')
            return {"result": _RESULTS[result], "state": values.state(context.state), "timers": context._timers}
        except Exception as error:
            blame(error, trigger.on_record, *(("record", given["record"]) if cause == "element" else ("window", context.window)))
            raise

    return call
