"""The application of guest-examples/poison."""

import os
from datetime import timedelta

from millrace import application, native, windows


def check(place, line):
    how, kept = line.partition(place + "!")[2], []
    if how == "error":
        raise ValueError("a bad record")
    if how == "trap":
        os.abort()
    while how:
        if how == "memory":
            kept.append(bytes(8 << 20))
    return line


def number(line, at):
    return int(line.split(",")[at])


def total(line, context):
    context.state = (context.state or 0) + number(line, 2)
    context.set_timer(number(line, 3))
    yield line
    check("total", line)


def timer(context, _clock):
    yield f"timer,{context.key},{context.timestamp}"


def add(state, line):
    return (state or 0) + number(check("window", line), 2)


@application
def poison(env, _args):
    out = native("stream", "text", name="out")
    lines = env.read(native("stream", "text", name="in")).map(lambda line: check("parse", line), uid="parse")
    keyed = lines.timestamps(lambda line: number(line, 0)).key_by(lambda line: line.split(",")[1])
    keyed.process(total, on_timer=timer, uid="total").map(lambda line: check("format", line), uid="format").write(out)
    sums = keyed.window(windows.tumbling(timedelta(seconds=1))).fold(add, uid="window")
    sums.map(lambda row: f"window,{row[0]},{row[2].start},{row[1]}").write(out)
