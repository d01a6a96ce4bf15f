"""A timer

Reports a sensor that has sent nothing for a minute of wall-clock time. A process function and its callbacks `yield` their
records, or return a list of them. `context.set_timer(at)` would use event time, which needs `timestamps`.
"""

from datetime import timedelta

from millrace import application, streams


def on_reading(reading, context):
    if context.state is not None:
        context.delete_timer(context.state, "processing")
    context.state = context.set_timer_after(timedelta(minutes=1))


def on_timer(context, clock):
    context.state = None
    yield {"silent": context.key}


@application
def silent(env, args):
    (
        env.read(streams.json("readings"), uid="readings")
        .key_by(lambda reading: reading["sensor"])
        .process(on_reading, on_timer=on_timer, uid="watch")
        .write(streams.json("alerts"), uid="alerts")
    )
