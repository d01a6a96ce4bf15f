"""Runs the application of sdk/vectors/application.json natively."""

import json
from datetime import timedelta
from pathlib import Path

import pytest

from millrace import application, files, windows
from millrace.testing import run

VECTOR = json.loads(Path(__file__).parents[2].joinpath("vectors/application.json").read_text(encoding="utf-8"))


def count(total, _record):
    return (total or 0) + 1


def remember(word, context):
    context.count("words")
    state = context.state or {"last": ""}
    state["last"] = max(state["last"], word)
    context.state = state
    if word == "whale":
        context.output("whales", word)
    context.set_timer(1_000)
    return []


def at_timer(context, _clock):
    yield [context.key, context.state["last"]]


def row(_key, words, _context, window):
    yield " ".join([str(window.start), *sorted(words)])


def both(one, other):
    return f"{one} {other}"


def sizes(_key, found, noes, _context, window):
    yield f"{window.start} {len(found)} {len(noes)}"


@application
def words(env, args):
    split = env.read(files.lines(args.inputs), name="lines").flat_map(str.split, uid="split")
    counted = split.key_by().window(windows.end_of_input()).fold(count, uid="count")
    counted.map(lambda counted: f"{counted[0]},{counted[1]}").write(files.write_lines(args.output), name="counts")
    seen = split.key_by(len).process(remember, on_timer=at_timer, uid="last")
    seen.write(files.write_csv(args.output), name="last")
    seen.side_output("whales").write(files.write_lines(args.output), name="whales")
    running = split.key_by().fold(lambda seen, word: [*(seen or []), len(word)], uid="running")
    running.filter(lambda pair: len(pair[1]) > 1).write(files.write_json(args.output), name="running")
    timed = split.timestamps(len, out_of_order=timedelta(seconds=1))
    every, noes = timed.key_by(lambda _: "all"), timed.filter(lambda word: word == "no").key_by(lambda _: "all")
    short = every.window(windows.tumbling(timedelta(milliseconds=3)))
    short.process(row, uid="windows").write(files.write_lines(args.output), name="windows")
    short.join(noes, both, uid="joined").write(files.write_lines(args.output), name="joined")
    short.co_group(noes, sizes, uid="groups").write(files.write_lines(args.output), name="groups")
    near = every.interval_join(noes, timedelta(milliseconds=-1), timedelta(), both, uid="near")
    near.write(files.write_lines(args.output), name="near")
    values = env.read(files.json("values"), name="values").key_by().window(windows.end_of_input())
    values.fold(count, uid="keys").write(files.write_json(args.output), name="keys")


@pytest.mark.parametrize("how", VECTOR["runs"])
@pytest.mark.parametrize("values", ["json", "exact"])
def test_rows_are_those_of_every_language(how, values):
    options = {"values": values, "parallelism": how.get("parallelism", 1), "discard_instances": how.get("discardInstances")}
    rows = run(words, args=VECTOR["args"], inputs=VECTOR["inputs"], sinks=list(VECTOR["rows"]), **options)
    assert {sink: sorted(found) for sink, found in rows.items()} == VECTOR["rows"]


def test_what_is_wrong_is_said_as_python_says_it():
    with pytest.raises(RuntimeError, match="--input is missing"):
        run(words, args=["--output", "x"], inputs=VECTOR["inputs"], sinks=[])

    @application
    def faulty(env, args):
        env.read(files.lines("in"), name="lines").map(lambda line: line.index("fish")).write(files.write_json("out"))

    lines = {"lines": VECTOR["inputs"]["lines"]}
    with pytest.raises(RuntimeError, match=r"(?s)operator 'Map': Traceback.*test_pipelines.py.*ValueError: substring not found"):
        run(faulty, inputs=lines, sinks=[])
