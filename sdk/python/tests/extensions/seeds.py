"""An application that draws a number from each generator that a record names. They are all made while it loads."""

import numpy as np

from millrace import application, files

reseeded = np.random.RandomState(7)
reseeded.seed()

GENERATORS = {
    "global": np.random,
    "generator": np.random.default_rng(),
    "legacy": reseeded,
    "chosen": np.random.default_rng(7),
    "chosen legacy": np.random.RandomState(7),
}


@application
def seeds(env, _args):
    names = env.read(files.lines("in"), name="seeds")
    names.map(lambda name: f"{name}: {GENERATORS[name].random()}").write(files.write_lines("out"), name="rows")
