// Connections of connectors, against servers in the test's own thread.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";

import { checkSource } from "../testing.js";

/** Starts a server, and runs `talk` once in a connector, with the context and the server's port. */
async function talking(t, serve, talk) {
  const server = createServer({ noDelay: true }, (socket) => serve(socket.on("error", () => {})));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  let talked;
  const open = async (context) => {
    await (talked ??= talk(context, server.address().port));
    return { poll: () => ({ records: [1], offset: "1", status: "finished" }) };
  };
  await checkSource(open, { expected: [1], secrets: { pw: "süß" } });
  assert.ok(talked);
}

const echo = (socket) => socket.pipe(socket);

test("a connection sends and receives lines and bytes", async (t) => {
  await talking(t, echo, async (context, port) => {
    const connection = await context.connect("127.0.0.1", port);
    // The blocking request for the secret must not get the answer of the one that is under way.
    const sent = connection.send("AUTH ");
    await Promise.all([sent, connection.send(`${context.secret("pw")}\r\n\nab`)]);
    assert.deepEqual([await connection.receiveLine(), await connection.receiveLine()], ["AUTH süß", ""]);
    await assert.rejects(connection.receiveLine({ timeout: 10 }), { name: "TimeoutError" });
    assert.deepEqual(await connection.receive({ maxBytes: 1 }), Uint8Array.of(97));
    assert.deepEqual(await connection.receiveExactly(1), Uint8Array.of(98));
    assert.equal(await connection.receive({ timeout: 0 }), null);
    const long = Uint8Array.from({ length: 200_000 }, (_, at) => at % 251);
    await connection.send(long);
    assert.deepEqual(await connection.receiveExactly(long.length), long);
    await connection.close();
    await connection.close();
    await assert.rejects(connection.send("a"), /used after close/);
  });
});

test("a connection explains what goes wrong", async (t) => {
  const serve = (socket) => socket.end("hello\nunfinished");
  await talking(t, serve, async (context, port) => {
    assert.throws(() => context.secret("other"), /other/);
    await assert.rejects(context.connect("127.0.0.1", `${port}`), /a port has to be a whole number/);
    const connection = await context.connect("127.0.0.1", port);
    await assert.rejects(connection.send({}), /a string or a Uint8Array/);
    await assert.rejects(connection.receiveLine({ maxBytes: 3 }), /more than 3 bytes/);
    await assert.rejects(Promise.all([connection.receiveLine(), connection.receiveLine()]), /await it first/);
    await assert.rejects(connection.receiveLine(), /closed the connection before it had sent a whole line/);
    await assert.rejects(connection.startTls(), /bytes before TLS/);
    assert.equal(new TextDecoder().decode(await connection.receive()), "unfinished");
    assert.deepEqual(await connection.receive(), new Uint8Array());
  });
});
