"""The entry point of a builder: its sources, and what it offers to other components."""

from collections.abc import Callable, Iterable
from typing import Any, TypeVar, Unpack, get_args

from millrace import sql
from millrace.connectors import Crossing, Source, one_of
from millrace.plan import About, Plan
from millrace.streams import Stream

T = TypeVar("T")


class Environment:
    """The entry point for building an application."""

    def __init__(self, parallelism: int, plan: Plan) -> None:
        self.parallelism = parallelism
        """The default parallelism of operators."""
        self.name: str | None = None
        """The application's name."""
        self._plan = plan
        self._operators: list[dict[str, Any]] = []

    def read(self, source: Source[T], **about: Unpack[About]) -> Stream[T]:
        """Adds a source and returns the stream of its records."""
        return Stream(self._plan, self._plan.add({"source": self._plan.connector(source)}, about))

    def operator(self, name: str, build: Callable[[Stream[Any]], Stream[Any]], *, records: Crossing = "json") -> None:
        """Offers an operator to the other components of a bundle, which send records through it by ``via``.

        ``build`` gets their records and returns the stream that is sent back. A component that offers operators cannot
        read sources.
        """
        plan = Plan(self._plan.functions, self._plan.values, self._plan.caches, self._plan.watcher)
        # Step 0 stands for the incoming records.
        plan.steps.append({})
        output = build(Stream(plan, 0))._input()
        crossing = one_of(records, get_args(Crossing))
        self._operators.append({"name": name, "records": crossing, "steps": plan.steps[1:], "output": output})

    def scalar_function(self, name: str, function: Callable[..., object]) -> None:
        """Offers a function to SQL, which declares it by ``CREATE FUNCTION … AS 'component.name'``.

        It must be deterministic. ``NULL`` is ``None``, a decimal a ``Decimal``, a timestamp a ``datetime``, a row a ``dict``.
        """
        self._sql_function(name, sql.SqlFunction(name, function, self._plan.values, is_table=False))

    def table_function(self, name: str, function: Callable[..., Iterable[object] | None]) -> None:
        """Like ``scalar_function``, for ``RETURNS TABLE(…)``. Each row is a tuple, a ``dict`` or a dataclass."""
        self._sql_function(name, sql.SqlFunction(name, function, self._plan.values, is_table=True))

    def _sql_function(self, name: str, function: sql.SqlFunction) -> None:
        self._operators.append({"name": name, "sqlFunction": self._plan.register(function)})
