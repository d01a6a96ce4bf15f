"""Reads the lists of Redis whose names begin with `in:`, and acknowledges in `acknowledged` what checkpoints cover."""

from datetime import timedelta

from millrace import Polled, SourceReader, application, custom_source, native


class Lists(SourceReader):
    def __init__(self, context, port, secret):
        self.connection = context.connect("127.0.0.1", port)
        self.received = b""
        self.ask("AUTH", context.secret(secret))

    def line(self):
        while b"\r\n" not in self.received:
            self.received += self.connection.receive()
        line, _, self.received = self.received.partition(b"\r\n")
        return line.decode()

    def reply(self):
        line = self.line()
        if line[0] == "-":
            raise RuntimeError(line)
        if line[0] == "*":
            return [self.reply() for _ in range(int(line[1:]))]
        return self.line() if line[0] == "$" else line[1:]

    def ask(self, *words):
        self.connection.send(" ".join(map(str, words)).encode() + b"\r\n")
        return self.reply()

    def splits(self):
        return self.ask("KEYS", "in:*")

    def poll(self, split, offset):
        start = int(offset or 0)
        # This list is held back, so that it has a backlog.
        records = [] if split == "in:held" else self.ask("LRANGE", split, start, start + 1)
        return Polled(records, str(start + len(records)), "more" if records else "idle")

    def checkpointed(self, split, offset):
        self.ask("HSET", "acknowledged", split, offset)

    def backlog(self, split, offset):
        return int(self.ask("LLEN", split)) - int(offset)


@application
def lists(env, args):
    port, secret = int(args.get("port")), args.get("secret")
    source = custom_source(
        lambda context: Lists(context, port, secret), "text", ["listed"], discovery_interval=timedelta(milliseconds=500)
    )
    env.read(source, name="lists").write(native("file", path=args.get("output")))
