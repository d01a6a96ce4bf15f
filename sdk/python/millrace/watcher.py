"""Finds the mistakes that edition 2027 allows by not copying objects (``sdk/core/PROTOCOL.md``).

Tests check every record, and fail. A cluster runs some of the checks on an instance's first records, and only warns.

Snapshots show that an object is shared and changed, but not whether that matters: a map may overwrite the same field of
each record. So a test fails only if one record's change carries over to the next, and otherwise gets a warning.
"""

import inspect
import reprlib
import sys
from collections import Counter, OrderedDict
from collections.abc import Callable, Hashable, Sequence
from contextlib import suppress
from typing import Any, NamedTuple, TypeAlias

from millrace.entries import SMALL_BYTES_MAX, Entry
from millrace.results import location
from millrace.snapshots import ABSENT, SIZE, Fields, Part, changed_names, fields_of, is_equal, reads_after_yield, snapshot, uses
from millrace.tags import Refused
from millrace.values import Values

_Function: TypeAlias = Callable[..., Any]

_SAMPLES_MAX = 100
"""The number of records that each check looks at on a cluster."""

_REMEMBERED_MAX = 10_000
"""The number of objects that each check remembers."""

_EMIT_COPY = "Emit a copy, such as `copy.deepcopy(record)`, or let the later function build a new record"
_STORE_COPY = "Create a new object for each state, or copy the shared one with `copy.deepcopy` before you change it"


class _Change(NamedTuple):
    """What later functions have done to an emitted object."""

    value: Any
    original: Fields
    written: Fields


class Watcher:
    """The checks of one instance, or of one run of a test."""

    def __init__(self) -> None:
        self.is_test = False
        """Whether the bridge has asked for checks."""
        self._samples: Counter[Hashable] = Counter()
        self._warned: set[tuple[str, str]] = set()
        self._changes: OrderedDict[tuple[int, int], _Change] = OrderedDict()
        self._state_parts: OrderedDict[int, tuple[Part, object]] = OrderedDict()
        self._state_texts: OrderedDict[Entry, bytes | None] = OrderedDict()
        """Each state after its last event, or None once it is too large to encode for every event."""

    def wants_samples(self, check: Hashable) -> bool:
        """Returns whether a check still runs."""
        return self.is_test or self._samples[check] < _SAMPLES_MAX

    def take_sample(self, check: Hashable) -> bool:
        """Like ``wants_samples``, and counts one record."""
        if not self.wants_samples(check):
            return False
        self._samples[check] += 1
        return True

    def warn(self, subject: str, mistake: str) -> None:
        """Logs a mistake, once for each subject."""
        if (subject, mistake) not in self._warned:
            self._warned.add((subject, mistake))
            print(f"warning: {mistake}. {subject}", file=sys.stderr)

    def _report(self, function: _Function, mistake: str, *, is_certain: bool = True) -> None:
        if self.is_test and is_certain:
            raise Refused(mistake)
        self.warn(f"The function is {location(function)}", mistake)

    def observing(self, function: _Function, role: str, values: Values) -> _Function:
        """Wraps a function that must not change its record."""
        if not values.shares_objects or not self.wants_samples(id(function)):
            return function

        def observe(record: Any) -> Any:
            before = text_of(record, values) if self.take_sample(id(function)) else None
            result = function(record)
            if before is not None and text_of(record, values) != before:
                self._report(function, f"{role} must not change its record; change it in a map instead")
            return result

        return observe

    def emitting(self, push: _Function, step: int, earlier: Sequence[_Function], later: Sequence[_Function]) -> _Function:
        """Wraps ``push`` in a test. It passes records from the last ``earlier`` function to the step with this number."""

        def emit(record: Any) -> None:
            before = snapshot(record)
            inherited = [change for part in before.values() if (change := self._inherited(step, part))]
            if inherited:
                mistake = f"a shared object is emitted again after a later function has changed it. {_EMIT_COPY}"
                self._report(earlier[-1], mistake, is_certain=False)

            push(record)

            for change in inherited:
                _refuse_repeated(change, earlier, later)

            # An object that a later function has inserted is a change as a whole.
            inserted = {key: Part(part.value, {}) for key, part in snapshot(record).items()} if before else {}
            for part in (inserted | before).values():
                self._note_change(step, part, earlier[-1])

        return emit

    def _inherited(self, step: int, part: Part) -> _Change | None:
        """Returns the changes that an object still has from the last time that it was emitted."""
        change = self._changes.get((step, id(part.value)))
        if change is None:
            return None

        written = {name: value for name, value in change.written.items() if is_equal(part.fields.get(name, ABSENT), value)}
        return change._replace(written=written) if written else None

    def _note_change(self, step: int, before: Part, producer: _Function) -> None:
        after = fields_of(before.value)
        written = {name: after.get(name, ABSENT) for name in changed_names(before.fields, after)}
        if not written:
            return
        _remember(self._changes, (step, id(before.value)), _Change(before.value, before.fields, written))

        if any(name in before.fields and reads_after_yield(producer, name) for name in written):
            mistake = f"a later function has changed a shared record, which this function reads after its `yield`. {_EMIT_COPY}"
            self._report(producer, mistake, is_certain=False)

    def folding(self, function: _Function) -> _Function:
        """Wraps the fold of one window in a test."""
        window = object()

        def fold(before: Any, record: Any) -> Any:
            state = function(before, record)
            self.note_state(function, state, window)
            return state

        return fold

    def note_state(self, function: _Function, state: Any, owner: object) -> None:
        """Fails a test if a state has an object that was in another owner's state, and has changed since."""
        for key, part in snapshot(state).items():
            earlier, earlier_owner = self._state_parts.get(key, (part, owner))
            _remember(self._state_parts, key, (part, owner))
            if earlier_owner is owner:
                continue

            # A function may reuse an object whose contents it replaces.
            changed = changed_names(earlier.fields, part.fields)
            if changed:
                is_refilled = uses([function], "clear") or all(_overwrites([function], name) for name in changed)
                mistake = f"a change to one key's or window's state reaches another, because they share an object. {_STORE_COPY}"
                self._report(function, mistake, is_certain=not is_refilled)

    def before_event(self, function: _Function, entry: Entry, values: Values) -> None:
        """Reports a small state that has changed since its key's last event, which only a shared object can cause."""
        expected = self._state_texts.get(entry)
        if expected is not None and expected != (entry.encoded or text_of(entry.state, values)):
            mistake = "the state of this key was changed while another key was processed, because they share an object"
            self._report(function, f"{mistake}. {_STORE_COPY}")

    def after_event(self, entry: Entry, values: Values) -> None:
        """Remembers a state. Fails a test if the state cannot be stored."""
        if self._state_texts.get(entry, b"") is None:
            return

        text = entry.encoded
        if text is None:
            text = values.encode_state(entry.state) if self.is_test else text_of(entry.state, values)

        is_small = text is not None and len(text) <= SMALL_BYTES_MAX
        _remember(self._state_texts, entry, text if is_small else None)

    def forget(self, entries: list[Entry]) -> None:
        """Releases entries that leave the cache."""
        for entry in self._state_texts.keys() & entries:
            del self._state_texts[entry]


def text_of(value: Any, values: Values) -> bytes | None:
    """Returns the JSON of a value, or None if it has none, or if encoding would run code that may change the value."""
    with suppress(Exception):
        if any(inspect.isfunction(type(part.value).__getstate__) for part in snapshot(value).values()):
            return None
        return values.encode_state(value)
    return None


def _remember(remembered: OrderedDict[Any, Any], key: Any, value: Any) -> None:
    remembered[key] = value
    remembered.move_to_end(key)
    if len(remembered) > _REMEMBERED_MAX:
        remembered.popitem(last=False)


def _overwrites(functions: Sequence[_Function], name: Any) -> bool:
    """Returns whether functions assign a field before they read it."""
    return uses(functions, name)[:1] == ["assigns"]


def _refuse_repeated(change: _Change, earlier: Sequence[_Function], later: Sequence[_Function]) -> None:
    """Fails if later functions have changed a field again, starting from what they wrote for an earlier record."""
    fields = fields_of(change.value)
    for name, written in change.written.items():
        if is_equal(fields.get(name, ABSENT), written):
            continue

        # The producer may have reset the field to the same value by chance.
        if "assigns" in uses(earlier, name) or _overwrites(later, name):
            continue

        # A helper that adds a field is unlikely to read it.
        if name is not SIZE and name not in change.original and not uses(later, name):
            continue

        what = "length" if name is SIZE else f"field {reprlib.repr(name)}"
        raise Refused(
            f"a shared {type(change.value).__name__} was emitted twice, and a later function has changed its {what} "
            f"both times, so the second record has both changes. {_EMIT_COPY}"
        )
