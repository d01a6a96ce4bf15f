"""Windows whose bad records are hard to tell from the others. The key of a line is its first letter."""

from datetime import timedelta

from millrace import application, files, native, windows

FUNCTIONS = {
    "each": lambda lines: not any("!" in line for line in lines),
    "compares": lambda lines: len({"!" in line for line in lines}) == 1,
    "several": lambda lines: len(lines) > 1 and FUNCTIONS["each"](lines),
    "timed": lambda _: True,
    "ended": lambda lines: any("4" in line for line in lines),
    "few": lambda lines: len(lines) < 4,
}
NO_TIMESTAMP = -(2**63)


@application
def joined(env, args):
    function = args.get("function")

    def join(_key, lines, *_):
        if not FUNCTIONS[function](lines):
            raise ValueError("a bad window" + "." * (function == "each" and len(lines) == 1))
        yield " ".join(lines)

    is_timed = function in ("timed", "ended")
    source = files.json("files://in") if is_timed else native("stream", "json", name="in")
    lines = env.read(source).timestamps(lambda line: NO_TIMESTAMP if "!" in line else 0)
    kind = windows.tumbling(timedelta(milliseconds=1)) if is_timed else windows.count(4)
    lines.key_by(lambda line: line[0]).window(kind).process(join).write(native("stream", "text", name="out"))
