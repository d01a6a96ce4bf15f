"""An event loop that needs neither sockets nor threads.

Blocking calls, such as those of ``to_thread`` and the requests of httpx, run in turn. Timeouts still expire as if they
ran concurrently: the loop's clock stops during a call, and the result arrives when that clock has advanced by the call's
duration. The loop does not wait for that time again.
"""

import asyncio
import selectors
import time
from collections.abc import Callable
from concurrent.futures import Executor, Future
from functools import cached_property, partial
from typing import Any

from millrace_executors import Worker
from millrace_threads import DeadlockError

_run_threadsafe = asyncio.run_coroutine_threadsafe


class _Selector(selectors.SelectSelector):
    """Does the loop's waiting, and keeps its clock. Only connectors can register sockets."""

    def __init__(self) -> None:
        super().__init__()
        self.lag_seconds = 0.0
        """How far the loop's clock is behind the real one."""
        self.undelivered: set[asyncio.Future[Any]] = set()
        """The futures of blocking calls that have ended, but not yet on the loop's clock."""

    def now(self) -> float:
        return time.monotonic() - self.lag_seconds

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        if self.get_map():
            events = super().select(0 if self.undelivered else timeout)
            if events or not self.undelivered:
                return events

        if timeout is None:
            raise DeadlockError("the event loop would wait forever: all of its tasks wait, and no timer is set")

        if timeout > 0:
            end = self.now() + timeout
            if not self.undelivered:
                time.sleep(timeout)
            # This also advances the clock while the application loads, when the real one stands still.
            self.lag_seconds -= max(0, end - self.now())
        return []


class EventLoop(asyncio.SelectorEventLoop):
    """The default event loop. It always uses its own selector."""

    def __init__(self, selector: object = None) -> None:
        self._waiting = _Selector()
        super().__init__(self._waiting)

    def _do_nothing(self) -> None:
        """A loop's pair of sockets lets other threads wake it up, and there are none."""

    _make_self_pipe = _close_self_pipe = _write_to_self = _do_nothing

    def time(self) -> float:
        """Returns the time on the loop's clock."""
        return self._waiting.now()

    def run_in_executor(self, executor: Executor | None, func: Callable[..., Any], *args: Any) -> asyncio.Future[Any]:  # type: ignore[override]
        """Schedules a blocking call. An executor matters only for its initializer and its workers' own values."""
        future = self.create_future()
        self.call_soon(self._run_blocking, future, executor or vars(self)["_default_executor"], partial(func, *args))
        return future

    @cached_property
    def _worker(self) -> Worker:
        return Worker()

    def _run_blocking(self, future: asyncio.Future[Any], executor: Executor | None, call: Callable[[], object]) -> None:
        if future.cancelled():
            return

        start = time.monotonic()
        try:
            result = self._worker.run(call) if executor is None else executor.submit(call).result()
            deliver = partial(future.set_result, result)
        except (Exception, asyncio.CancelledError) as error:  # noqa: BLE001 - the future raises it
            deliver = partial(future.set_exception, error)

        duration = time.monotonic() - start
        self._waiting.lag_seconds += duration
        self._waiting.undelivered.add(future)
        future.add_done_callback(self._waiting.undelivered.discard)
        self.call_later(duration, lambda: future.done() or deliver())

    async def shutdown_default_executor(self, timeout: float | None = None) -> None:
        """An executor has no threads to wait for."""


def _get_event_loop(policy: Any) -> Any:
    """Creates a loop if there is none, as Python did before 3.14. Much code relies on that."""
    if policy._local._loop is None:
        policy.set_event_loop(policy.new_event_loop())
    return policy._local._loop


def _run_coroutine_threadsafe(coro: Any, loop: asyncio.AbstractEventLoop) -> Future[Any]:
    """Schedules a coroutine. Waiting for its result is an error, because the loop stands still meanwhile."""
    future = _run_threadsafe(coro, loop)

    def result(timeout: float | None = None) -> Any:
        if not future.done() and timeout != 0:
            raise DeadlockError(
                "the event loop cannot run the coroutine while this call waits for it, because Millrace's Python has no "
                "threads: await the coroutine, or pass it to asyncio.run"
            )
        return Future.result(future, timeout)

    vars(future)["result"] = result
    return future


def seconds_until_timeout() -> float | None:
    """Returns when ``wait_for`` or ``timeout`` will cancel the current task, or ``None``."""
    loop, task = asyncio.get_running_loop(), asyncio.current_task()

    deadlines = []
    for timer in vars(loop)["_scheduled"]:
        owner = getattr(timer._callback, "__self__", None)
        if isinstance(owner, asyncio.Timeout) and vars(owner)["_task"] is task:
            deadlines.append(timer.when())
    return min(deadlines) - loop.time() if deadlines else None


def adapt(module: Any) -> None:
    """Adapts ``asyncio``."""
    module.EventLoop = module.SelectorEventLoop = EventLoop
    module.run_coroutine_threadsafe = _run_coroutine_threadsafe

    policy = module.unix_events._DefaultEventLoopPolicy
    policy._loop_factory = EventLoop
    policy.get_event_loop = _get_event_loop
