// The server that requests.js talks to. The first part of a path selects what it does.

import { once } from "node:events";
import { createServer } from "node:http";
import { buffer } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { deflateRawSync, deflateSync, gzipSync } from "node:zlib";

/** The value of `Content-Encoding`, and how to encode a body. */
const CODINGS = {
  identity: ["identity", (text) => text],
  unknown: ["gzip, other", (text) => text],
  corrupt: ["gzip", (text) => text],
  gzip: ["GZIP", gzipSync],
  deflate: ["deflate", deflateSync],
  raw: ["deflate", deflateRawSync],
  twice: ["deflate, gzip", (text) => gzipSync(deflateSync(text))],
};

/** What has happened to the requests with an id. */
const histories = new Map();

const ROUTES = {
  /** Answers with a status, and with what it has got. */
  async echo(request, response, status) {
    const { method, url, headers } = request;
    const shown = ["x-trace", "content-type", "accept", "accept-encoding", "user-agent"].map((name) => headers[name]);
    const got = [method, url, ...shown, (await buffer(request)).toString("hex")];
    response.writeHead(Number(status), { "content-type": "application/json", location: "/echo/201" }).end(JSON.stringify(got));
  },
  /** Has Node.js decode a form, and encode it again. */
  async form(request, response) {
    const form = await new Response(await buffer(request), { headers: request.headers }).formData();
    const encoded = new Response(form);
    response.writeHead(200, Object.fromEntries(encoded.headers)).end(Buffer.from(await encoded.arrayBuffer()));
  },
  coded(_, response, name, lines) {
    const [coding, encode] = CODINGS[name];
    const text = Array.from({ length: Number(lines) }, (_, line) => `é${line}\n`).join("");
    response.writeHead(200, { "content-encoding": coding }).end(encode(text));
  },
  /** Answers slowly with the number of requests that have had this id. */
  async count(_, response, id) {
    const history = histories.get(id) ?? [];
    histories.set(id, history);
    history.push("begun");
    const count = history.filter((event) => event === "begun").length;

    await sleep(20);
    history.push("ended");
    response.end(`${count}`);
  },
  history: (_, response, id) => response.end(JSON.stringify(histories.get(id) ?? [])),
  hang() {},
  stall: (_, response) => response.write("a"),
  reset: (request) => request.socket.destroy(),
  loop: (_, response) => response.writeHead(302, { location: "/loop" }).end(),
};

/** Starts the server until a test ends, and returns its origin. */
export async function serveRequests(context) {
  const server = createServer((request, response) => {
    const [, route, ...given] = request.url.split("?")[0].split("/");
    ROUTES[route](request, response, ...given);
  });
  context.after(() => server.close().closeAllConnections());

  await once(server.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${server.address().port}`;
}
