"""Raises an alert when a device has sent nothing for five seconds."""

from datetime import timedelta

from millrace import application, streams


def on_heartbeat(heartbeat, context):
    # Each heartbeat replaces the device's timer with a later one.
    if context.state is not None:
        context.delete_timer(context.state, "processing")
    context.state = context.set_timer_after(timedelta(seconds=5))


def on_silence(context, clock):
    context.state = None
    yield {"device": context.key, "alert": "silent"}


@application
def silence(env, args):
    (
        env.read(streams.json("starter-in"), uid="input")
        .key_by(lambda heartbeat: heartbeat["device"])
        .process(on_heartbeat, on_timer=on_silence, uid="watch")
        .write(streams.json("starter-out"), uid="output")
    )
