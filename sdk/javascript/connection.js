// TCP connections of connectors, through the services. In the component a request blocks, like `fetch`. In a test it does not, so
// that the test's own thread can run the server.

import { fromBase64, toBase64 } from "./base64.js";
import { shown } from "./failures.js";
import { after, isPromise } from "./promises.js";
import { milliseconds } from "./windows.js";

/** @typedef {import("./promises.js").Host} Host */
/** @typedef {{ timeout?: import("./index.js").Duration, maxBytes?: number }} Limits */

/** Maximum number of bytes that one request sends or receives. */
const CHUNK_BYTES = 64 * 1_024;
/** Maximum length of a line, unless a call gives another. */
const LINE_BYTES_MAX = 1_024 * 1_024;
/** Maximum wait for bytes, unless a call gives another. */
const TIMEOUT_MS = 30_000;
const U32_MAX = 2 ** 32 - 1;
const [LF, CR] = [10, 13];

/** Returns the answer, or in a test its promise. @param {Host} host @param {object} request */
const ask = (host, request) => after((host.requestLater ?? host.request)(JSON.stringify(request)), host, JSON.parse);

/** Runs a function at once, and turns its error into a rejection. @param {() => any} run @returns {Promise<any>} */
const promised = (run) => new Promise((resolve) => resolve(run()));

/** @param {string} name @param {any} found @param {number} min @param {number} max @returns {number} */
function whole(name, found, min, max = U32_MAX) {
  if (Number.isInteger(found) && found >= min && found <= max) return found;
  throw new TypeError(`${name} has to be a whole number from ${min} to ${max}, but is ${shown(found)}`);
}

/** @param {unknown} data */
function bytesOf(data) {
  if (typeof data === "string") return new TextEncoder().encode(data);
  if (data instanceof Uint8Array) return data;
  throw new TypeError(`send() takes a string or a Uint8Array, but got a value of the type ${typeof data}`);
}

/** @param {Host} host @param {string} name @param {number} port */
export function connect(host, name, port) {
  return promised(() => {
    if (typeof name !== "string") throw new TypeError(`connect() needs a host and a port, but the host is ${shown(name)}`);
    const handle = ask(host, { connect: [name, whole("a port", port, 1, 65_535)] });
    return after(handle, host, (number) => new Connection(host, number, `${name}:${port}`));
  });
}

class Connection {
  #host;
  /** `undefined` once the connection is closed. @type {number | undefined} */
  #handle;
  #peer;
  /** Bytes that have arrived, and that no call has returned yet. Their buffer may have room after them. */
  #held = new Uint8Array();
  #isReceiving = false;

  /** @param {Host} host @param {number} handle @param {string} peer */
  constructor(host, handle, peer) {
    this.#host = host;
    this.#handle = handle;
    this.#peer = peer;
  }

  /** @param {string} verb @param {unknown[]} given */
  #ask(verb, ...given) {
    if (this.#handle === undefined) throw new Error(`the connection to ${this.#peer} was used after close()`);
    return ask(this.#host, { [verb]: [this.#handle, ...given] });
  }

  /** @param {object} [options] */
  startTls(options = {}) {
    return promised(() => {
      // They would pass for bytes that TLS has protected.
      if (this.#held.length > 0) throw new Error(`${this.#peer} has sent bytes before TLS that were not received`);
      return after(this.#ask("startTls", options), this.#host, () => {});
    });
  }

  /** @param {string | Uint8Array} data */
  send(data) {
    return promised(() => after(this.#ask("send", toBase64(bytesOf(data))), this.#host, () => {}));
  }

  /** @param {Limits} [limits] */
  receive({ maxBytes = CHUNK_BYTES, timeout } = {}) {
    const take = () => (this.#held.length > 0 ? this.#take(maxBytes) : undefined);
    return promised(() => {
      whole("maxBytes", maxBytes, 1);
      return this.#receive(take, timeout, (isClosed) => (isClosed ? new Uint8Array() : null));
    });
  }

  /** @param {number} count @param {Limits} [limits] */
  receiveExactly(count, { timeout } = {}) {
    const take = () => (this.#held.length >= count ? this.#take(count) : undefined);
    return promised(() => this.#receive(take, timeout, this.#failing(`${whole("a count of bytes", count, 0)} bytes`)));
  }

  /** @param {Limits} [limits] */
  receiveLine({ maxBytes = LINE_BYTES_MAX, timeout } = {}) {
    let searched = 0;
    const take = () => {
      const end = this.#held.indexOf(LF, searched);
      searched = this.#held.length;
      if ((end < 0 ? searched : end) >= maxBytes) {
        throw new RangeError(`${this.#peer} has sent a line of more than ${maxBytes} bytes: raise maxBytes`);
      }
      if (end < 0) return undefined;
      const line = this.#take(end + 1);
      return new TextDecoder().decode(line.subarray(0, line[end - 1] === CR ? end - 1 : end));
    };
    return promised(() => {
      whole("maxBytes", maxBytes, 1);
      return this.#receive(take, timeout, this.#failing("a whole line"));
    });
  }

  close() {
    const handle = this.#handle;
    [this.#handle, this.#held] = [undefined, new Uint8Array()];
    return promised(() => (handle === undefined ? undefined : after(ask(this.#host, { close: handle }), this.#host, () => {})));
  }

  /** @param {string} expected */
  #failing(expected) {
    return (/** @type {boolean} */ isClosed) => {
      if (isClosed) throw new Error(`${this.#peer} closed the connection before it had sent ${expected}`);
      throw Object.assign(new Error(`${this.#peer} did not send ${expected} in time`), { name: "TimeoutError" });
    };
  }

  /**
   * Receives until `take` returns something, the time is over or the peer has closed the connection.
   * @param {() => unknown} take @param {Limits["timeout"]} timeout @param {(isClosed: boolean) => unknown} otherwise
   */
  #receive(take, timeout = TIMEOUT_MS, otherwise) {
    if (this.#isReceiving) throw new Error(`another call is receiving from ${this.#peer}: await it first`);
    const deadline = Date.now() + milliseconds(timeout);
    /** @param {string | null} [answer] To the previous request, if there was one. @returns {unknown} */
    const from = (answer) => {
      for (;;) {
        if (answer === null || answer === "") return otherwise(answer === "");
        if (answer !== undefined) this.#hold(fromBase64(answer));
        const taken = take();
        if (taken !== undefined) return taken;
        const next = this.#ask("receive", CHUNK_BYTES, Math.min(Math.max(deadline - Date.now(), 0), U32_MAX));
        if (isPromise(next)) return next.then(from);
        answer = next;
      }
    };
    this.#isReceiving = true;
    return promised(from).finally(() => (this.#isReceiving = false));
  }

  /** @param {Uint8Array} bytes */
  #hold(bytes) {
    const held = this.#held;
    const length = held.length + bytes.length;
    if (held.byteOffset + length <= held.buffer.byteLength) this.#held = new Uint8Array(held.buffer, held.byteOffset, length);
    else {
      // Doubling keeps the time for a long answer linear.
      this.#held = new Uint8Array(length + held.length).subarray(0, length);
      this.#held.set(held);
    }
    this.#held.set(bytes, held.length);
  }

  /** @param {number} count */
  #take(count) {
    const taken = this.#held.slice(0, count);
    this.#held = this.#held.subarray(taken.length);
    return taken;
  }
}
