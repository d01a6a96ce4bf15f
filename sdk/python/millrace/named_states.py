"""Chooses the stores of an operator's named states for a call, and writes their changes when the bridge needs them."""

from collections.abc import Sequence
from datetime import timedelta
from typing import Any

from millrace.cached_stores import CachedListStore, CachedMapStore, Collections
from millrace.chains import Chain
from millrace.entries import Cache
from millrace.states import ListState, State
from millrace.stores import ListStore, MapStore
from millrace.values import Values

_CACHED_TTL_MIN = timedelta(minutes=1)
"""Items with a time to live are cached only during a call, and do not expire in it. That has to be short in comparison."""


def begin_call(states: Sequence[State], given: dict[str, Any], values: Values, cache: Cache, chain: Chain) -> dict[str, Any]:
    """Returns the store of each state, by its name."""
    bytes_max = given.get("collectionBytes")
    if bytes_max is None:
        cache.collections.write()
        cache.collections = Collections()

    collections = cache.collections
    stores: dict[str, Any] = {}
    for state, handle in zip(states, given["states"], strict=True):
        cached = collections.stores.get(state.name)
        if cached is not None:
            cached.misses = 0
            stores[state.name] = cached
            continue

        host = ListStore(values, handle) if isinstance(state, ListState) else MapStore(values, handle)
        if bytes_max is None or (state.ttl is not None and state.ttl < _CACHED_TTL_MIN):
            stores[state.name] = host
        elif isinstance(host, ListStore):
            stores[state.name] = collections.stores[state.name] = CachedListStore(host, collections)
        else:
            stores[state.name] = collections.stores[state.name] = CachedMapStore(host, collections)

    if bytes_max is not None:
        collections.bytes_max = bytes_max
        collections.count_events = lambda: chain.origin + 1
    if any(state.is_keyed for state in states):
        events = given["events"] = list(given["events"])
        entries = cache.entries
        collections.list_keys = lambda: [entries[place].key_text for place in {event[0] for event in events}]
    return stores


def end_call(states: Sequence[State], given: dict[str, Any], cache: Cache) -> None:
    """Writes the changes that a checkpoint would otherwise miss, and those that start a time to live."""
    collections = cache.collections
    for state in states:
        store = collections.stores.get(state.name)
        if store is None:
            continue

        # The bridge asks for a save only after events that have keys.
        if given["save"] is not None or not state.is_keyed or state.ttl is not None:
            store.write()
        if state.ttl is not None:
            store.forget_expiring()

    # These functions would keep the call's records in memory.
    collections.count_events, collections.list_keys = int, tuple
