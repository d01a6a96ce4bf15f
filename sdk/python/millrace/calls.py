"""Wraps the application's functions, so that each handles many records in one call.

``sdk/core/src/functions.rs`` describes the inputs and outputs. A wrapper returns frozen values (``values.py``).
"""

import inspect
from collections.abc import Callable, Iterable, Sequence
from typing import Any, TypeAlias

from millrace.contexts import Context, KeyedContext
from millrace.states import State
from millrace.tags import Refused
from millrace.values import ATOMS, Freeze, Values
from millrace.windows import TimeWindow

Function: TypeAlias = Callable[[Any], Any]
User: TypeAlias = Callable[..., Any]

SHOWN_CHARS_MAX = 500
"""Maximum length of the record that a failure shows."""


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


def truth(result: Any) -> bool:
    """Converts the result of a filter."""
    if inspect.isawaitable(result):
        raise _not_awaited()
    return bool(result)


def many(function: User, values: Values) -> Function:
    """Wraps a function that returns any number of records."""
    check(function)
    freeze = values.record

    def results(record: Any) -> Any:
        found = function(record)
        return found if type(found) is list else _Frozen([freeze(item) for item in found])

    return each(results, lambda found: found.items if type(found) is _Frozen else freeze(found), function)


class _Frozen:
    """A list whose items are frozen already: a generator may change an item after it has yielded it."""

    def __init__(self, items: list[Any]) -> None:
        self.items = items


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
        return {"outputs": outputs, "accumulated": list(context._accumulated.values())}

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
            except Exception as error:
                blame(error, function, *(("key of the timer", context.key) if is_timer else ("record", record)))
                raise
        reply = {"outputs": outputs, "accumulated": list(context._accumulated.values())}
        return {**reply, "states": _used(context, functions[None]), "timers": context._timers} if is_keyed else reply

    return call


def _used(context: KeyedContext, function: User | None) -> list[list[Any]]:
    states = []
    for place, is_written in context._used.items():
        key, state, *_ = context._keys[place]
        try:
            states.append([place, context._values.state(state), is_written])
        except Exception as error:
            blame(error, function, "key of the state", key)
            raise
    return states


def running(function: User, values: Values) -> Function:
    """Wraps a fold that emits its state after every record."""
    check(function)
    freeze, is_exact = values.state, values.is_exact

    def call(groups: list[tuple[Any, list[Any]]]) -> list[list[Any]]:
        results = []
        try:
            for state, records in groups:
                states = []
                for record in records:
                    state = function(state, record)
                    if type(state) in ATOMS:
                        states.append(state)
                        continue
                    states.append(freeze(state))
                    if not is_exact:
                        # The function gets the converted state, as it would in the next call.
                        state = freeze(states[-1])
                results.append(states)
        except Exception as error:
            blame(error, function, "record", record)
            raise
        return results

    return call


def folded(function: User, kept: Sequence[Any]) -> Any:
    """Folds the records that a window has kept into its state."""
    state, records = kept
    try:
        for record in records:
            state = function(state, record)
    except Exception as error:
        blame(error, function, "record", record)
        raise
    return state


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
        return {"outputs": outputs, "accumulated": list(context._accumulated.values())}

    return call
