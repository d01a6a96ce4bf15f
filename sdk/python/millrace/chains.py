"""Runs consecutive maps, filters, timestamp functions and a key selector in one call (``sdk/core/PROTOCOL.md``).

Each step is a closure that passes records to the next. A record is frozen for the reply before the function that
produced it continues, so that function may reuse the object.
"""

from collections.abc import Callable, Sequence
from functools import cached_property
from typing import Any, TypeAlias

from millrace import calls
from millrace.calls import User
from millrace.effects import may_change_record
from millrace.results import Results
from millrace.tags import ATOMS, Freeze
from millrace.values import EXACT, Values
from millrace.watcher import Watcher
from millrace.windows import time_ms

Push: TypeAlias = Callable[[Any], None]

_PRODUCERS = ("map", "flatMap")
_OBSERVERS = {"filter": "a filter", "timestamps": "a timestamp function", "key": "a key selector"}


class Step:
    """A function that runs only in chains."""

    def __init__(self, function: User, values: Values) -> None:
        calls.check(function)
        self.function = function
        self.results = Results(function, values, may_be_none=False)

    @cached_property
    def may_change_record(self) -> bool:
        """Is computed at the first call, when the globals that the function uses are defined."""
        return may_change_record(self.function)


class StepFailed(BaseException):
    """The error of a step. It is no ``Exception``, so that earlier steps do not take it for their own."""

    def __init__(self, index: int, error: BaseException, step: Step, record: Any) -> None:
        super().__init__()
        calls.blame(error, step.function, "record", record)
        self.index = index
        self.error = error


def run(functions: Sequence[Any], values: Values, watcher: Watcher, given: dict[str, Any]) -> dict[str, Any]:
    """The plan's function ``chain``, for records that come from the bridge."""
    chain = Chain(functions, values, watcher, given)
    push = chain.push
    for chain.origin, record in enumerate(given["records"]):
        push(record)
    return chain.reply()


class Chain:
    """The steps and the reply of one call.

    If an operator's function starts the chain, that is ``head``, and ``freeze`` freezes its records. With ``has_state``,
    they may be part of its state.
    """

    def __init__(
        self,
        functions: Sequence[Any],
        values: Values,
        watcher: Watcher,
        given: dict[str, Any],
        freeze: Freeze | None = None,
        *,
        head: User | None = None,
        has_state: bool = False,
    ) -> None:
        self.origin = 0
        """The index of the input that is being handled."""
        self._values = values
        self._watcher = watcher
        self._head = head
        self._numbers: list[int] = [number for _, number in given["steps"]]
        self._steps: list[tuple[str, Step]] = [(kind, functions[number]) for kind, number in given["steps"]]

        self._origins: list[int] = []
        self._records: list[Any] = []
        self._keys: list[Any] = []
        self._times: list[int] = []
        self._all_times: list[int] = []
        """Also has the timestamps of records that a later step has dropped."""

        has_producer = any(kind in _PRODUCERS for kind, _ in self._steps)
        self._has_records = has_producer or freeze is not None

        # The bridge passes on its own text of a record, unless the reply has a changed one.
        is_inspecting = values.shares_objects and not self._has_records
        self._last_changer = self._last_that_may_change("filter", "timestamps") if is_inspecting else None
        self._received: bytes | None = None
        """The JSON of the current record before the first step, if the chain looks for changes."""

        self.push: Push = self._from(0, freeze)
        """Passes one record through the steps."""

        if self._last_changer is not None:
            self.push = self._remembering(self.push)
        elif values.shares_objects and has_state and (has_producer or self._last_that_may_change(*_OBSERVERS) is not None):
            self.push = _with_copy(self.push, values.detach)
        elif head is not None:
            self.push = self._watched(0, self.push)

    def reply(self) -> dict[str, Any]:
        """Ends the call, and returns the columns of the records that have left the chain."""
        # The closures refer to this object. The cycle would keep the batch in memory until the next garbage collection.
        del self.push

        reply = {"from": self._origins, "times": self._times, "keys": self._keys, "latest": max(self._all_times, default=None)}
        if self._has_records or self._records:
            reply["records"] = self._records
        return reply

    def _last_that_may_change(self, *kinds: str) -> int | None:
        """Returns the index of the last step of these kinds that may change its record."""
        found = None
        for index, (kind, step) in enumerate(self._steps):
            if kind in kinds and step.may_change_record:
                found = index
        return found

    def _from(self, index: int, freeze: Freeze | None) -> Push:
        """Returns the steps from an index on. Without ``freeze``, their input is a record that was just decoded."""
        if index == len(self._steps) or self._steps[index][0] == "key":
            end = self._end(index, freeze)
            return end if self._last_changer is None else self._keeping_changes(self._last_changer, end)

        kind, step = self._steps[index]
        if kind in _PRODUCERS:
            rest = self._watched(index + 1, self._from(index + 1, self._values.record))
            push = self._map(index, step, rest) if kind == "map" else self._flat_map(index, step, rest)
            copy = self._copier(index, freeze)
            return push if copy is None else _with_copy(push, copy)

        observe = self._filter if kind == "filter" else self._timestamps
        return observe(index, step, self._copier(index, freeze), self._from(index + 1, freeze))

    def _copier(self, index: int, freeze: Freeze | None) -> Freeze | None:
        """Returns the function that prepares a record for a step, if any. Its errors belong to the record's producer."""
        values = self._values
        if values.shares_objects:
            return None

        is_last_use = self._steps[index][0] in _PRODUCERS or index == len(self._steps) - 1
        if freeze is None:
            # No function has returned this record, so its copy must not convert or refuse anything.
            return None if is_last_use else EXACT.copy
        return values.copy_state if freeze is values.state else values.copy

    def _observer(self, index: int) -> User:
        """Returns the function of a step that must not change its record."""
        kind, step = self._steps[index]
        return self._watcher.observing(step.function, _OBSERVERS[kind], self._values)

    def _watched(self, index: int, push: Push) -> Push:
        """In a test, checks how the steps from an index on change the records that are emitted to them."""
        if not self._watcher.is_test or not self._values.shares_objects:
            return push
        if not any(kind in _PRODUCERS for kind, _ in self._steps[index:]):
            return push

        functions = [step.function for _, step in self._steps]
        earlier = functions[:index] if self._head is None else [self._head, *functions[:index]]
        return self._watcher.emitting(push, self._numbers[index], earlier, functions[index:])

    def _map(self, index: int, step: Step, rest: Push) -> Push:
        function = step.function

        def push(record: Any) -> None:
            try:
                rest(function(record))
            except (Exception, SystemExit) as error:
                raise StepFailed(index, error, step, record) from error

        return push

    def _flat_map(self, index: int, step: Step, rest: Push) -> Push:
        function, records_of = step.function, step.results.records
        only_yields = step.results.only_yields
        is_last = index == len(self._steps) - 1

        def push(record: Any) -> None:
            try:
                result = function(record)
                if is_last and type(result) is list and ATOMS.issuperset(map(type, result)):
                    self._records += result
                    self._origins += [self.origin] * len(result)
                    if self._all_times:
                        self._times += self._all_times[-1:] * len(result)
                    return

                for item in result if only_yields else records_of(result):
                    rest(item)
            except (Exception, SystemExit) as error:
                raise StepFailed(index, error, step, record) from error

        return push

    def _filter(self, index: int, step: Step, copy: Freeze | None, rest: Push) -> Push:
        function = self._observer(index)

        def push(record: Any) -> None:
            argument = record if copy is None else copy(record)
            try:
                is_kept = function(argument)
                if is_kept is not True and is_kept is not False:
                    is_kept = step.results.truth(is_kept)
            except (Exception, SystemExit) as error:
                raise StepFailed(index, error, step, argument) from error

            if is_kept:
                rest(record)

        return push

    def _timestamps(self, index: int, step: Step, copy: Freeze | None, rest: Push) -> Push:
        function = self._observer(index)

        def push(record: Any) -> None:
            argument = record if copy is None else copy(record)
            try:
                self._all_times.append(time_ms(function(argument)))
            except (Exception, SystemExit) as error:
                raise StepFailed(index, error, step, argument) from error

            rest(record)

        return push

    def _remembering(self, rest: Push) -> Push:
        encode = self._values.encode_state

        def push(record: Any) -> None:
            self._received = None if type(record) in ATOMS else encode(record)
            rest(record)

        return push

    def _keeping_changes(self, changer: int, end: Push) -> Push:
        """Adds a record to the reply if it differs from the one that ``_remembering`` has seen."""
        encode = self._values.encode_state

        def push(record: Any) -> None:
            try:
                text = None if self._received is None else encode(record)
            except Exception as error:
                raise StepFailed(changer, error, self._steps[changer][1], record) from error

            if text != self._received:
                self._records += [None] * (len(self._origins) - len(self._records))
                self._records.append(self._values.record(record))
            end(record)

        return push

    def _end(self, index: int, freeze: Freeze | None) -> Push:
        """Returns the function that adds a record to the reply, with its key if a selector is at the index."""
        has_key = index < len(self._steps)
        select = self._observer(index) if has_key else None
        copy = self._copier(index, freeze) if has_key else None

        def push(record: Any) -> None:
            self._origins.append(self.origin)
            if freeze is not None:
                self._records.append(freeze(record))
            if self._all_times:
                self._times.append(self._all_times[-1])
            if select is None:
                return

            argument = record if copy is None else copy(record)
            try:
                key = select(argument)
                self._keys.append(key if type(key) is str else self._values.selected_key(key))
            except (Exception, SystemExit) as error:
                raise StepFailed(index, error, self._steps[index][1], argument) from error

        return push


def _with_copy(push: Push, copy: Freeze) -> Push:
    return lambda record: push(copy(record))
