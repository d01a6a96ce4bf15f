"""Checks what a function has returned, and finds functions that lack a ``return``.

Python would iterate over a single ``dict`` or string and drop the ``return`` value of a generator, both without an error.
"""

import dis
import inspect
import reprlib
import sys
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping
from functools import lru_cache, wraps
from itertools import pairwise
from types import FunctionType, GeneratorType, MethodType
from typing import Any

from millrace.layouts import CLASSES_MAX
from millrace.tags import Refused
from millrace.values import Values

_ADVICE = "Use `yield record`, or return a list such as `[record]`"


def not_awaited() -> Refused:
    """Returns the error for an async function."""
    return Refused(
        "async functions are not supported here: call asyncio.run() from a plain function, "
        "or use lookup() for requests in parallel"
    )


def location(function: Any) -> str:
    """Returns the name of a function and, if it has one, its place in the source."""
    code = getattr(inspect.unwrap(function), "__code__", None)
    if code is None:
        return reprlib.repr(function)
    return f'{code.co_name}: File "{code.co_filename}", line {code.co_firstlineno}'


@lru_cache(CLASSES_MAX)
def _parts_of_record(kind: Any) -> str | None:
    """Returns what a loop yields, for a class whose instances are single records."""
    if issubclass(kind, str):
        return "characters"
    if issubclass(kind, bytes | bytearray | memoryview):
        return "bytes"
    if issubclass(kind, Mapping):
        return "keys"

    is_named_tuple = issubclass(kind, tuple) and hasattr(kind, "_fields")
    is_model = getattr(getattr(kind, "__iter__", None), "__qualname__", None) == "BaseModel.__iter__"
    return "fields" if is_named_tuple or is_model else None


def _never_returns_value(function: Callable[..., Any]) -> bool:
    """Returns whether every path through a ``def`` returns the constant None."""
    plain = function.__func__ if isinstance(function, MethodType) else function
    if not isinstance(plain, FunctionType) or plain.__code__.co_name == "<lambda>":
        return False
    if plain.__code__.co_flags & (inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR):
        return False

    for before, step in pairwise(dis.get_instructions(plain)):
        if step.opname == "RETURN_CONST" and step.argval is not None:
            return False

        follows_none = before.opname == "LOAD_CONST" and before.argval is None and not step.is_jump_target
        if step.opname == "RETURN_VALUE" and not follows_none:
            return False
    return True


def returning(function: Callable[..., Any], values: Values) -> Callable[..., Any]:
    """Makes a function report its missing ``return``. Other functions are not wrapped, since None is a valid result."""
    if inspect.isgeneratorfunction(function) or not _never_returns_value(function):
        return function

    results = Results(function, values)

    @wraps(function)
    def reporting(*arguments: Any) -> None:
        # The function's own exception is the more useful error.
        function(*arguments)
        results._report(
            "a function never returns a value, so its result is always None. "
            "End it with `return record` or `return state`, or use process() to emit nothing"
        )

    return reporting


class Results:
    """Checks the results of one function. A mistake is an error in edition 2027, and one warning in edition 2026."""

    def __init__(self, function: Callable[..., Any] | None, values: Values, *, may_be_none: bool = True) -> None:
        self._function = function
        self._is_strict = values.edition >= 2027
        self._may_be_none = may_be_none
        self._has_warned = False
        self.only_yields = inspect.isgeneratorfunction(function) and _never_returns_value(function)
        """Whether each result is a generator that needs no check by ``records``."""

    def records(self, result: Any) -> Iterable[Any]:
        """Returns the records of a result."""
        kind: Any = type(result)
        if kind is GeneratorType:
            return self._yielded(result)
        if kind is list:
            return result  # type: ignore[no-any-return]
        if result is None and self._may_be_none:
            return ()

        if kind is tuple:
            # In a flat_map, which may not return None, a tuple is a usual way to return several records.
            if self._may_be_none and len(result) > 1:
                self._check_tuple(result)
            return result  # type: ignore[no-any-return]

        if parts := _parts_of_record(kind):
            self._report(
                f"a function returned one {kind.__name__} where records are expected, which turns each of its {parts} "
                f"into a record. {_ADVICE}. If you want the {parts}, return `list(value)`"
            )

        if hasattr(kind, "__iter__") or hasattr(kind, "__getitem__"):
            return result  # type: ignore[no-any-return]
        if inspect.isawaitable(result):
            raise not_awaited()

        mistake = f"a function returned {reprlib.repr(result)}, which is not iterable, where records are expected. {_ADVICE}"
        if result or not self._may_be_none:
            raise Refused(mistake)

        # `return is_wanted and [record]` is a way to emit nothing, but a returned zero would be lost.
        if result is not False:
            self._report(mistake)
        return ()

    def _check_tuple(self, result: tuple[Any, ...]) -> None:
        """Reports ``return key, value``. Items of one type may be meant as records, so they cause only a warning."""
        mistake = (
            "a function returned a tuple where records are expected, which turns each of its items into a record. "
            f"{_ADVICE}. If you want the items, return `list(value)`"
        )
        if len(set(map(type, result))) > 1:
            self._report(mistake)
        elif not self._has_warned:
            self._warn(mistake)

    def _yielded(self, generator: Generator[Any, None, Any]) -> Iterator[Any]:
        """Yields the records of a generator."""
        returned = yield from generator
        if returned is not None:
            self._report(
                f"a function that uses `yield` also returned {reprlib.repr(returned)}, which is not emitted. "
                "Use `yield record` or `yield from records`, followed by a bare `return`"
            )

    def truth(self, result: Any) -> bool:
        """Converts the result of a filter."""
        if type(result) is GeneratorType:
            self._report("a filter returned a generator, which is always true. Return a bool, or use flat_map with `yield`")
        elif hasattr(type(result), "__await__"):
            raise not_awaited()
        return bool(result)

    def _report(self, mistake: str) -> None:
        if self._is_strict:
            raise Refused(mistake)

        if not self._has_warned:
            self._warn(f"{mistake}. This is an error with edition = 2027")

    def _warn(self, message: str) -> None:
        self._has_warned = True
        print(f"warning: {message}. The function is {location(self._function)}", file=sys.stderr)
