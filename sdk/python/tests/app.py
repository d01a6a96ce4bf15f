"""The applications that also run as the built component. ``--case`` selects one."""

import importlib

from millrace import application


@application
def tests(env, args):
    importlib.import_module(args.get("case")).describe(env, args)
