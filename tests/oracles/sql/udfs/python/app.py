"""The functions of `user_functions.py` in Python."""

from millrace import Args, Environment, application


@application
def functions(env: Environment, _args: Args) -> None:
    env.scalar_function("step", lambda sample: sample and {**sample, "big": sample["big"] + 1})
    env.scalar_function("parse", int)
    env.table_function("words", lambda line: ((word, place) for place, word in enumerate(line.split())))
