// Talks to `millrace test-harness` (`sdk/core/src/harness.rs`). It sends one line for each line that it gets, in their order.

import { once } from "node:events";
import { MessageChannel, Worker, receiveMessageOnPort } from "node:worker_threads";

/** @typedef {ReturnType<import("./application.js").application>} Application */
/** @typedef {Pick<Application, "call"> & Partial<Application>} Functions A check of a connector has no builder. */

/** Maximum wait for an answer that blocks the thread. */
const REQUEST_TIMEOUT_MS = 60_000;

const SDK = new URL(".", import.meta.url).href;

/** Leaves out the stack frames of this SDK, of packages and of Node.js. @param {unknown} failure */
function told(failure) {
  const isOurs = (/** @type {string} */ line) => line.includes(SDK) && !line.split(SDK)[1].includes("/");
  const isHidden = (/** @type {string} */ line) =>
    isOurs(line) || /\/node_modules\/|[ (]node:|\((<anonymous>|index \d+)\)$/.test(line);
  const lines = String(failure).split("\n");
  // JSON with half a surrogate pair is no text for the core.
  return Buffer.from(lines.filter((line) => !(/^\s+at /.test(line) && isHidden(line))).join("\n")).toString();
}

class Harness {
  /** Those who wait for a line, the earliest first. @type {((message: any) => void)[]} */
  #waiting = [];
  /** The last message, once it has come. @type {object | undefined} */
  #last;
  /** It may come between two steps. @type {{ failed: string } | undefined} */
  #failure;
  #answered = new Int32Array(new SharedArrayBuffer(4));
  #port;
  #relay;
  #exited;

  /** @param {string[]} command */
  constructor(command) {
    const { port1, port2: port } = new MessageChannel();
    const workerData = { command, port, answered: this.#answered };
    this.#relay = new Worker(new URL("testing-relay.js", SDK), { workerData, transferList: [port], execArgv: [] });
    this.#exited = once(this.#relay, "exit");
    this.#port = port1.on("message", (line) => this.#take(line));
    // If nothing can settle a function's promise, Node.js then says so instead of waiting for ever.
    this.#relay.unref();
  }

  /** @param {string} line */
  #take(line) {
    const message = JSON.parse(line);
    if (message.failed !== undefined) this.#failure ??= message;
    if (message.done || message.failed !== undefined) this.#last ??= message;
    for (const resolve of this.#waiting.splice(0, this.#last ? Infinity : 1)) resolve(this.#last ?? message);
    if (this.#waiting.length === 0) this.#port.unref();
  }

  /** @param {string} line @param {(message: any) => void} resolve */
  #send(line, resolve) {
    if (this.#last) return resolve(this.#last);
    this.#waiting.push(resolve);
    this.#port.ref();
    this.#port.postMessage(line);
  }

  /** @param {string} line @returns {Promise<any>} */
  ask(line) {
    return new Promise((resolve) => this.#send(line, resolve));
  }

  /** Like `ask`, but blocks the thread. @param {string} line @returns {any} */
  askNow(line) {
    let answer;
    this.#send(line, (message) => (answer = message));
    const deadline = Date.now() + REQUEST_TIMEOUT_MS;
    while (!answer) {
      Atomics.store(this.#answered, 0, 0);
      const received = receiveMessageOnPort(this.#port);
      if (received) this.#take(received.message);
      else if (Date.now() < deadline) Atomics.wait(this.#answered, 0, 0, deadline - Date.now());
      else this.#take(JSON.stringify({ failed: "`millrace` does not answer" }));
    }
    return answer;
  }

  /** Lets a run go on after the result of a step. */
  resume() {
    this.#last = this.#failure;
  }

  close() {
    this.#last = this.#failure ??= { failed: "the test has ended" };
    this.#relay.ref();
    this.#port.close();
    return this.#exited;
  }
}

/** @param {{ ok?: string, error?: string, failed?: string }} answer */
function textOf({ ok, error, failed = "the test has ended" }) {
  if (ok === undefined) throw new Error(error ?? failed);
  return ok;
}

/** A process of `millrace`, whose calls the functions answer. */
export class Session {
  #functions;
  #harness;

  /** @param {Functions} functions @param {string[]} [command] */
  constructor(functions, command = (process.env.MILLRACE_HARNESS ?? "millrace test-harness").split(" ")) {
    this.#functions = functions;
    this.#harness = new Harness(command);
  }

  /** Sends a line, and answers calls until `millrace` has its result. A failure ends the session. @param {string} first */
  async serve(first) {
    const [functions, harness] = [this.#functions, this.#harness];
    /** @type {import("./promises.js").Host} */
    const host = {
      isTest: true,
      request: (request) => textOf(harness.askNow(JSON.stringify({ request }))),
      requestLater: async (request) => textOf(await harness.ask(JSON.stringify({ request }))),
    };
    harness.resume();
    for (let line = first; ;) {
      const { build, call, done, failed } = await harness.ask(line);
      if (done) return done;
      if (failed !== undefined) {
        await this.close();
        throw new Error(failed);
      }
      try {
        line = JSON.stringify({ ok: await (call ? functions.call(call[0], call[1], host) : functions.build?.(build, host)) });
      } catch (error) {
        line = JSON.stringify({ error: told(error) });
      }
    }
  }

  close() {
    return this.#harness.close();
  }
}

/**
 * Starts `millrace`, and answers its calls until it is done. Returns its result.
 * @param {string} first @param {Functions} functions @param {string[]} [command]
 */
export async function serve(first, functions, command) {
  const session = new Session(functions, command);
  try {
    return await session.serve(first);
  } finally {
    await session.close();
  }
}
