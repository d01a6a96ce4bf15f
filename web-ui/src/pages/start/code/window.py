"""Counts the views of each page in windows of five seconds."""

from datetime import timedelta

from millrace import application, streams, windows


@application
def views(env, args):
    (
        env.read(streams.json("starter-in"), uid="input")
        .key_by(lambda view: view["page"])
        # The wall clock closes a window even if no further event arrives.
        .window(windows.tumbling(timedelta(seconds=5), clock="processing"))
        .fold(lambda count, view: (count or 0) + 1, uid="count")
        .map(lambda result: {"page": result[0], "views": result[1]})
        .write(streams.json("starter-out"), uid="output")
    )
