"""Uses a stream of JetStream with nats-py: jetstream.py PORT CA COMMAND [ARGUMENT]."""

import asyncio
import ssl
import sys

import nats


async def main(port, authority, command, argument=None):
    tls = ssl.create_default_context(cafile=authority)
    client = await nats.connect(f"tls://localhost:{port}", tls=tls, user="me", password="open-sesame")
    streams = client.jetstream(timeout=60)
    if command == "create":
        await streams.add_stream(name="events", subjects=["events.>"])
    elif command == "delete":
        await streams.delete_stream("events")
    elif command == "update":
        await streams.update_stream(name="events", subjects=["events.>", "more"])
    elif command == "publish":
        for line in sys.stdin.buffer.read().splitlines():
            # Messages of another subject leave gaps in the sequence.
            await client.publish("events.other", b"other")
            await client.publish("events.wanted", line)
        await streams.publish("events.other", b"other")
    elif command == "purge":
        await streams.purge_stream("events", subject=argument)
    elif command == "consumers":
        print(*(consumer.name for consumer in await streams.consumers_info("events")))
    elif command == "read":
        count = (await streams.stream_info("events")).state.messages
        subscription = await streams.subscribe(argument, ordered_consumer=True)
        for _ in range(count):
            sys.stdout.buffer.write((await subscription.next_msg(timeout=60)).data + b"\n")
    await client.close()


asyncio.run(main(*sys.argv[1:]))
