"""Makes ``ThreadPoolExecutor`` run each call as soon as it is submitted, since the runtime has no threads."""

import sys
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from typing import Any

from millrace_threads import DeadlockError


@contextmanager
def outside_event_loop() -> Iterator[None]:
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


def _submit(executor: Any, function: Callable[..., object], /, *args: object, **named: object) -> Future[object]:
    if executor._shutdown:
        raise RuntimeError("cannot schedule new futures after shutdown")

    future: Future[object] = Future()
    try:
        with outside_event_loop():
            _initialize(executor)
            future.set_result(function(*args, **named))
    except DeadlockError:
        # With threads, the call would have succeeded. Nobody may look at its future.
        raise
    except BaseException as error:  # noqa: BLE001 - the future raises it
        future.set_exception(error)
    return future


def _initialize(executor: Any) -> None:
    """Runs the executor's initializer before its first call."""
    if hasattr(executor, "_is_initialized"):
        return

    try:
        executor._create_worker_context().initialize()
    except Exception as error:
        raise executor.BROKEN("the initializer of the thread pool has failed") from error
    executor._is_initialized = True


def adapt(module: Any) -> None:
    """Adapts ``concurrent.futures.thread``."""
    module.ThreadPoolExecutor.submit = _submit
