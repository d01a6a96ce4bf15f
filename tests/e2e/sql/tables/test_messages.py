"""Streams, brokers, HTTP and generated rows."""

import json
import socket

from clients import BINARY, Sql, table
from services import PASSWORD, Site, run, server, until


def test_streams(sql: Sql) -> None:
    sql.rest("streams/in", b'{"n":1}\n\n{"n":2}\nbroken\n')
    options = "connector=stream stream=in scan.bounded.mode=latest-offset json.ignore-parse-errors=true"
    sql.run(
        table("t", "n INT, sent TIMESTAMP_LTZ(3) METADATA FROM 'timestamp'", options)
        + table("o", "n INT, recent BOOLEAN", "connector=stream stream=out format=csv")
        + "INSERT INTO o SELECT n, sent > NOW() - INTERVAL '1' HOUR FROM t"
    )
    assert sorted(sql.rest("streams/out").split()) == ["1,true", "2,true"]


def test_mqtt(sql: Sql) -> None:
    with server("mosquitto") as address:
        port = address["port"]
        client = ["-h", "127.0.0.1", "-p", str(port), "-q", "1", "-t"]
        run("mosquitto_pub", *client, "in/attic", "-r", "-m", '{"n": 7}')
        broker = f"connector=mqtt url=mqtt://127.0.0.1:{port} "
        sql.start(
            table("t", "n INT, topic STRING METADATA", broker + "topic=in/# client-id=test")
            + table("o", "n INT, room STRING", broker + "topic=out sink.retain=true")
            + "INSERT INTO o SELECT * FROM t"
        )
        assert json.loads(run("mosquitto_sub", *client, "out", "-C", "1")) == {"n": 7, "room": "in/attic"}


def test_nats(sql: Sql) -> None:
    with server("nats") as address:
        port = address["port"]
        with socket.create_connection(("127.0.0.1", port)) as client:
            stream = b'{"name":"s","subjects":["a.*"]}'
            client.sendall(b"CONNECT {}\r\nSUB r 1\r\nPUB $JS.API.STREAM.CREATE.s r %d\r\n%s\r\n" % (len(stream), stream))
            assert any("created" in line for line in client.makefile())
        options = f"connector=nats url=nats://127.0.0.1:{port} stream=s subject=a.b format=raw scan.bounded.mode=latest-offset"
        declared = table("t", "v BYTES, subject STRING METADATA VIRTUAL, sequence BIGINT METADATA VIRTUAL", options)
        sql.run(declared + "INSERT INTO t VALUES (x'ff00')")
        assert sql.rows(declared + "SELECT * FROM t") == [["x'ff00'", "a.b", 1]]


def test_poll_lookup_and_webhook(sql: Sql, site: str) -> None:
    Site.documents |= {"/ids": [{"id": 1}, {"id": 2}, {}], "/names/1": {"name": "Ada"}, "/names/null": {"name": "wrong"}}
    Site.documents["/tags?id=2"] = [{"id": 2, "tag": "new"}, {"id": 22, "tag": "wrong"}]
    sql.start(
        table("ids", "id INT, seen AS PROCTIME()", f"connector=http-poll url={site}/ids interval=1s")
        + table("names", "id INT, name STRING", f"connector=http url={site}/names/{{id}}")
        + table("tags", "id INT, tag STRING", f"connector=http url={site}/tags")
        + table("o", "id INT, s STRING", f"connector=webhook url={site}/hook headers.Authorization=${{secret:shop}}")
        + """INSERT INTO o SELECT i.id, COALESCE(name, tag) FROM ids i
             LEFT JOIN names FOR SYSTEM_TIME AS OF i.seen n ON i.id = n.id
             LEFT JOIN tags FOR SYSTEM_TIME AS OF i.seen t ON i.id = t.id"""
    )
    until(
        lambda: sorted(Site.posted, key=str), [[PASSWORD, {"id": n, "s": s}] for n, s in [(1, "Ada"), (2, "new"), (None, None)]]
    )


def test_datagen_and_print(sql: Sql) -> None:
    columns = "n INT, s STRING, a ARRAY<DECIMAL(3, 1)>, t TIMESTAMP(3)"
    options = "connector=datagen fields.n.min=-2 fields.n.max=2 fields.s.length=4 fields.s.null-rate=0.5 fields.a.element.max=0.3"
    query = """SELECT MIN(n), MAX(n), MAX(CHAR_LENGTH(s)), COUNT(s) BETWEEN 400 AND 600, MAX(a[3]), COUNT(*)
               FROM g WHERE t > LOCALTIMESTAMP - INTERVAL '1' HOUR"""
    assert sql.rows(table("g", columns, options + " number-of-rows=1000") + query) == [[-2, 2, 4, True, "0.3", 1000]]
    sql.start(
        table("g", columns, options + " rows-per-second=20")
        + table("p", "n INT, s STRING", "connector=print print-identifier=seen")
        + table("b", columns, "connector=blackhole")
        + "EXECUTE STATEMENT SET BEGIN INSERT INTO p SELECT n, s FROM g; INSERT INTO b SELECT * FROM g; END;"
    )
    until(lambda: "seen> +I[2, null]" in run(BINARY, "logs", "-m", sql.address, *sql.jobs()))
