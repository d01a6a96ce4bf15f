"""Kafka, and an argument

Copies a topic, with each record's user as its new key. The value `None` is a tombstone. The JSON value `null` is also read
as `None`, so it becomes a tombstone if you write it back.

    millrace tenant allow default kafka=kafka:9092
    millrace deploy rekeyed rekeyed.py -- --brokers kafka:9092
"""

from millrace import application, kafka


def by_user(record):
    return {"key": record["value"]["user"], "value": record["value"], "headers": record["headers"]}


@application
def rekeyed(env, args):
    brokers = args.get("brokers")
    (
        env.read(kafka.records(brokers, "orders", "json"), uid="orders")
        .filter(lambda record: record["value"] is not None)
        .map(by_user)
        .write(kafka.write_records(brokers, "by-user", "json"), uid="by-user")
    )
