"""Checks that the application can read an operator's stored state, before an upgrade or a restore.

A stored value names its class, so reading it finds most changes. Annotations find the rest (``hints.py``).

Python does not enforce annotations, so a value may never have fitted one. A misfit is therefore an error only if the
value's stamp shows that the annotation has changed. Any other misfit is a *doubt*, which causes a warning.
"""

import dataclasses
import dis
import io
import itertools
import json
import pickle
import sys
from base64 import b64decode
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, nullcontext
from functools import cache, partial
from types import FunctionType
from typing import Any, get_args

from millrace import hints, tags
from millrace.hints import Unreadable
from millrace.snapshots import attributes_of
from millrace.states import State
from millrace.tags import MARKER, Refused
from millrace.values import Values, any_digits


class _Doubts:
    """Warns of the first finding that unchanged code could also cause."""

    _has_warned = False

    @contextmanager
    def noted(self) -> Iterator[None]:
        """Turns an error into a warning."""
        try:
            yield
        except (Unreadable, TypeError, NameError) as error:
            if not self._has_warned:
                print(f"warning: unverified state: {error}. If this code has not changed, no action is needed", file=sys.stderr)
            self._has_warned = True


class Check:
    """The function ``check`` of a step. It reads the annotations of ``selector`` and ``fold``, but does not call them."""

    def __init__(
        self,
        values: Values,
        selector: Callable[..., Any] | None,
        fold: Callable[..., Any] | None = None,
        states: Sequence[State] = (),
    ) -> None:
        self._values = values
        self._selector = selector
        self._fold = fold
        self._states = states
        self._doubts = _Doubts()

    def __call__(self, text: str) -> str:
        """Reads stored items. Returns keys as they would be stored now, and raises ``Unreadable``."""
        try:
            with any_digits():
                given = json.loads(text)
                items = [json.dumps(item, ensure_ascii=False) for item in given["items"]]
            part, name = given["part"], given.get("name")
            if name is not None and all(state.name != name for state in self._states):
                # Nothing will read a state that the application has given up.
                return self._values.write(given["items"]) if part == "entryKeys" else "null"
            if part in ("keys", "entryKeys"):
                hint = hints.of_result(self._selector) if part == "keys" else self._of_state(name)[0]
                return self._values.write([self._key(item, hint) for item in items])
            hint = hints.of_result(self._fold) if part == "state" else self._of_state(name)[-1] if part == "entryValues" else Any
            for item in items:
                value = self._values.read(item, self._thaw)
                with self._doubts.noted():
                    hints.check(value, hint, "a value", is_exact=self._values.is_exact)
        except (Unreadable, Refused) as error:
            raise Unreadable(str(error)) from None
        except Exception as error:  # noqa: BLE001 - the application's classes may raise anything
            raise Unreadable(
                f"a stored value cannot be read: {type(error).__name__}: {error}. Keep its class as it was"
            ) from None
        return "null"

    def _of_state(self, name: str | None) -> tuple[Any, ...]:
        """Returns the types in the brackets of ``MapState[str, int]``."""
        found = [get_args(getattr(state, "__orig_class__", None)) for state in self._states if state.name == name]
        return found[0] if found and found[0] else (Any,)

    def _key(self, text: str, hint: Any) -> Any:
        read = self._values.read(text, self._thaw)
        key = self._values.key_of(read)
        with self._doubts.noted():
            hints.check(key, hint, "a key", is_exact=self._values.is_exact)
        return self._values.key(key) if MARKER in text else read

    def _thaw(self, found: dict[str, Any]) -> Any:
        kind, *parts = found[MARKER] if MARKER in found and len(found) == 1 else (None,)
        if kind in ("pickled", "opaque"):
            return _unpickled(self._doubts, b64decode(parts[1]))
        if kind == "dataclass":
            stored, name, *more = parts
            _check_dataclass(self._doubts, tags.named(name), stored, *more)
        elif kind == "namedtuple":
            return _named_tuple(self._doubts, parts[0], tags.named(parts[1]), *parts[2:])
        elif kind == "enum":
            return _member(parts[0], tags.named(parts[1]), *parts[2:])
        return self._values.thaw(found)


def _check_types(doubts: _Doubts, kind: type, stored: dict[str, Any], stamp: int | None) -> None:
    have_changed = hints.have_changed(kind, stored, stamp)
    if have_changed is False:
        return

    with nullcontext() if have_changed else doubts.noted():
        for name, hint in hints.of_fields(kind).items():
            hints.check(stored.get(name), hint, f"{kind.__name__}.{name}", is_exact=True)


def _check_dataclass(
    doubts: _Doubts, kind: Any, stored: dict[str, Any], others: dict[str, Any], stamp: int | None = None
) -> None:
    if not dataclasses.is_dataclass(kind):
        raise Unreadable(f"a {kind.__name__} is stored as a dataclass, and has to stay one")
    fields = [field.name for field in dataclasses.fields(kind)]
    unknown = {name: value for name, value in stored.items() if name not in fields}
    new: Any = kind
    hints.check_renamed(new, unknown, [name for name in fields if name not in stored and name not in others])
    _check_types(doubts, new, {**others, **stored}, stamp)


def _named_tuple(doubts: _Doubts, items: list[Any], kind: Any, names: str | None = None, stamp: int | None = None) -> Any:
    if not hasattr(kind, "_fields"):
        raise Unreadable(f"a {kind.__name__} is stored as a named tuple, and has to stay one")
    stored = names.split() if names else []
    if tags.has_moved(stored, kind) or len(stored) > len(kind._fields):
        unknown = {name: item for name, item in zip(stored, items, strict=True) if name not in kind._fields}
        hints.check_renamed(kind, unknown, [name for name in kind._fields if name not in stored])
    value = tags.named_tuple(items, kind, names)
    _check_types(doubts, kind, value._asdict(), stamp)
    return value


def _member(value: Any, kind: Any, name: str | None = None) -> Any:
    if name is not None and name not in kind.__members__:
        raise Unreadable(f"{kind.__name__}.{name} is stored, but does not exist. If it was renamed, keep `{name} = NEW_NAME`")
    return tags.member(value, kind, name)


class _Unpickler(pickle.Unpickler):
    """Checks the instances that a pickle restores by the functions of ``tags``."""

    def __init__(self, doubts: _Doubts, pickled: bytes) -> None:
        super().__init__(io.BytesIO(pickled))
        self._doubts = doubts
        self.checked: set[int] = set()

    def _fill(self, value: Any, parts: Any) -> None:
        _check_dataclass(self._doubts, type(value), *parts)
        self.checked.add(id(value))
        tags.fill(value, parts)

    def find_class(self, module: str, name: str) -> Any:
        """Returns a definition that the pickle names."""
        if module == tags.__name__:
            return {"fill": self._fill, "named_tuple": partial(_named_tuple, self._doubts), "member": _member}[name]
        try:
            return super().find_class(module, name)
        except (ImportError, AttributeError):
            raise tags.missing(module, name) from None


def _unpickled(doubts: _Doubts, pickled: bytes) -> Any:
    unpickler = _Unpickler(doubts, pickled)
    value = unpickler.load()
    parts: list[Any] = list(unpickler.memo.copy().values())
    for part in parts:
        kind = type(part)
        is_of_library = kind.__module__.partition(".")[0] in sys.stdlib_module_names
        if not is_of_library and not isinstance(part, type | tuple) and id(part) not in unpickler.checked:
            _check_instance(doubts, kind, attributes_of(part))
    return value


def _check_instance(doubts: _Doubts, kind: type, stored: dict[str, Any]) -> None:
    """Checks an instance of an ordinary class, which declares its attributes only by using them."""
    declared, used = _names(kind)
    unknown = {name: value for name, value in stored.items() if name not in declared and name not in used}
    with doubts.noted():
        hints.check_renamed(kind, unknown, sorted(declared - set(stored)))
    _check_types(doubts, kind, stored, None)


@cache
def _names(kind: type) -> tuple[set[str], set[str]]:
    """Returns the attributes that a class annotates or sets in ``__init__``, and all names in its methods."""
    declared = set(hints.of_fields(kind))
    used: set[str] = set()
    for base in kind.__mro__:
        for name, method in vars(base).items():
            code = method.__code__ if isinstance(method, FunctionType) else None
            used.update(code.co_names if code else (), [name])
            if code and name == "__init__" and code.co_argcount:
                declared.update(_assigned(code))
    return declared, used


def _assigned(code: Any) -> list[str]:
    """Returns the attributes of ``self`` that a method sets."""
    owner = code.co_varnames[0]
    return [
        step.argval
        for before, step in itertools.pairwise(dis.get_instructions(code))
        # Since Python 3.13, one instruction may load two variables.
        if step.opname == "STORE_ATTR" and owner == (before.argval[-1] if isinstance(before.argval, tuple) else before.argval)
    ]
