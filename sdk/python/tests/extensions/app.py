import uses

from millrace import application, files, windows


@application
def extensions(env, _args):
    made = env.read(files.lines("in"), name="seeds").map(lambda seed: (seed, uses.make(int(seed))))
    stored = made.key_by(lambda pair: pair[0]).window(windows.end_of_input()).fold(lambda _, pair: pair[1])
    stored.map(lambda window: uses.row(*window[1])).write(files.write_lines("out"), name="rows")
