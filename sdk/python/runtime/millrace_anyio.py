"""Lets ``anyio.to_thread`` run its calls in turn, as ``asyncio.to_thread`` does. AnyIO would start threads of its own."""

import asyncio
from collections.abc import Callable
from typing import Any


def adapt(module: Any) -> None:
    """Adapts ``anyio._backends._asyncio``."""
    # Before version 4, AnyIO had no such class.
    backend: Any = getattr(module, "AsyncIOBackend", None)
    if backend is None:
        return

    async def run(func: Callable[..., Any], args: tuple[Any, ...], abandon_on_cancel: bool = False, limiter: Any = None) -> Any:
        loop = asyncio.get_running_loop()
        scope = module.CancelScope(shield=not abandon_on_cancel)

        def work() -> Any:
            with module.claim_worker_thread(backend, loop):
                module.threadlocals.current_cancel_scope = scope
                return func(*args)

        await backend.checkpoint()
        async with limiter or backend.current_default_thread_limiter():
            with scope:
                return await asyncio.to_thread(work)

    backend.run_sync_in_worker_thread = staticmethod(run)
