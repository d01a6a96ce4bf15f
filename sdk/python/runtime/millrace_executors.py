"""Makes ``ThreadPoolExecutor`` run each call as soon as it is submitted, since the runtime has no threads."""

import sys
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from contextvars import Context
from functools import partial
from typing import Any

import millrace_locals
from millrace_threads import DeadlockError


@contextmanager
def _outside_event_loop() -> Iterator[None]:
    """Hides the running event loop, which another thread would not see. The call may then run a loop of its own."""
    asyncio = sys.modules.get("asyncio")
    if asyncio is None or (loop := asyncio._get_running_loop()) is None:
        yield
        return

    task = asyncio.current_task()
    if task is not None:
        asyncio._leave_task(loop, task)
    asyncio._set_running_loop(None)
    try:
        yield
    finally:
        asyncio._set_running_loop(loop)
        if task is not None:
            asyncio._enter_task(loop, task)


class Worker:
    """Stands in for a thread. It has its own context variables, such as the context of ``decimal``, and thread-local values."""

    def __init__(self) -> None:
        self._context = Context()

    def run(self, call: Callable[[], object]) -> object:
        """Makes a call at once, and returns its result."""
        caller = millrace_locals.owner()
        with _outside_event_loop():
            try:
                self._context.run(millrace_locals.switch_to, self)
                return self._context.run(call)
            finally:
                millrace_locals.switch_to(caller)


def _submit(executor: Any, function: Callable[..., object], /, *args: object, **named: object) -> Future[object]:
    if executor._shutdown:
        raise RuntimeError("cannot schedule new futures after shutdown")

    future: Future[object] = Future()
    try:
        with _idle_worker(executor) as worker:
            future.set_result(worker.run(partial(function, *args, **named)))
    except DeadlockError:
        # With threads, the call would have succeeded. Nobody may look at its future.
        raise
    except BaseException as error:  # noqa: BLE001 - the future raises it
        future.set_exception(error)
    return future


@contextmanager
def _idle_worker(executor: Any) -> Iterator[Worker]:
    """Lends one of an executor's workers. It needs a second one only if a call submits another."""
    idle = vars(executor).setdefault("_idle_workers", [])
    worker = idle.pop() if idle else _new_worker(executor)
    try:
        yield worker
    finally:
        idle.append(worker)


def _new_worker(executor: Any) -> Worker:
    worker = Worker()
    try:
        worker.run(executor._create_worker_context().initialize)
    except Exception as error:
        raise executor.BROKEN("the initializer of the thread pool has failed") from error
    return worker


def adapt(module: Any) -> None:
    """Adapts ``concurrent.futures.thread``."""
    module.ThreadPoolExecutor.submit = _submit
