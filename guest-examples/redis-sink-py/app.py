"""Appends the lines of files to a Redis list, exactly once."""

import re
from collections import Counter

from millrace import Args, Environment, SinkWriter, application, custom_sink, native

COMMIT = """
local staged, committed, list = unpack(KEYS)
if redis.call('EXISTS', committed) == 1 then return end
if redis.call('EXISTS', staged) == 0 then return redis.error_reply(staged .. ' is neither staged nor committed') end
while redis.call('EXISTS', staged) == 1 do
    redis.call('RPUSH', list, unpack(redis.call('LRANGE', staged, 0, 999)))
    redis.call('LTRIM', staged, 1000, -1)
end
redis.call('SET', committed, '', 'EX', 30 * 24 * 3600)
"""
"""Redis runs a script atomically. It moves the lines in parts, because Lua limits the number of a call's arguments."""


class RedisList(SinkWriter[str]):
    """Stages each transaction in a list of its own, and moves it to the target at the commit."""

    def __init__(self, host: str, port: int, name: str) -> None:
        from redis import Redis  # Here, so that only the sink's instances spend time on compiling it.

        self.redis, self.name = Redis(host, port, decode_responses=True), name
        self.staged = f"{name}:staged:"
        self.lengths: Counter[str] = Counter()

    def write(self, transaction: str, records: list[str]) -> None:
        self.lengths[transaction] += len(records)
        # The client reconnects and retries silently, which could lose or repeat lines.
        if self.redis.rpush(self.staged + transaction, *records) != self.lengths[transaction]:
            raise RuntimeError(f"Redis has lost or repeated lines of {transaction}")

    def prepare(self, transaction: str) -> None:
        del self.lengths[transaction]

    def commit(self, transaction: str, prepared: str) -> None:
        self.redis.eval(COMMIT, 3, self.staged + transaction, f"{self.name}:committed:{transaction}", self.name)

    def recover(self) -> list[str]:
        keys = self.redis.scan_iter(re.escape(self.staged) + "*", count=1000)
        return [key.removeprefix(self.staged) for key in keys]

    def abort(self, transaction: str) -> None:
        self.redis.delete(self.staged + transaction)


@application
def lines_to_redis(env: Environment, args: Args) -> None:
    env.name = "lines to Redis"
    host, port, name = args.get("host", "127.0.0.1"), int(args.get("port", 6379)), args.get("list", "lines")
    monitored = {} if args.has("bounded") else {"monitor_interval": "1 s"}
    lines = env.read(native("file", paths=args.inputs, **monitored), name="lines", uid="lines")
    lines.write(custom_sink(lambda _context: RedisList(host, port, name), "text"), name="redis", uid="redis")
