// One request on its way, from the loop's queue to the last byte of its response.
//
// The body is received whether or not the program reads it, so that the next request can start. The host limits its size.

import { expire, follow, timeLeftMs } from "./abort.js";
import { Headers } from "./headers.js";
import { dequeue, enqueue, wholeClockMs } from "./loop.js";
import { ask } from "./services.js";

/** @typedef {{ method: string, url: import("./url.js").URL, headers: Headers, body: Uint8Array }} Outgoing */
/** @typedef {{ status: number, headers: Headers }} Head */

/** The codes that Node.js gives the failures that the services describe. @type {[text: string, code: string][]} */
const CODES = [
  ["ConnectionRefused", "ECONNREFUSED"],
  ["timed out", "ETIMEDOUT"],
];

/** Returns the error of a failed request. Packages that retry recognise it by its exact message. @param {any} cause */
export function networkError(cause, message = "fetch failed") {
  const reason = String(cause?.message);
  // This is no failure of the network, and the message says what to do.
  if (reason.includes("may not send requests")) return new TypeError(`${message}: ${reason}`);

  const [, code] = CODES.find(([text]) => reason.endsWith(text)) ?? [];
  return new TypeError(message, { cause: code ? Object.assign(cause, { code }) : cause });
}

/** @param {Outgoing} request */
function start({ method, url, headers, body }) {
  const all = [...headers].filter(([name]) => name !== "content-length");
  if (body.length > 0 || /^(POST|PUT|PATCH)$/.test(method)) all.push(["content-length", `${body.length}`]);
  ask("exchange", { start: { method, url: url.href, headers: all, body: body.toBase64() } });
}

export class Transfer {
  /** Undefined while it is in flight. @type {Outgoing | undefined} */
  #unsent;
  #redirect;
  #signal;
  #unfollow;
  /** Until the signal's timeout. It does not run in the queue. */
  #leftMs;
  #isInFlight = false;

  /** @type {Head | undefined} */
  #head;
  /** Those that are not read yet. @type {Uint8Array[]} */
  #chunks = [];
  /** @type {{ error?: unknown } | undefined} */
  #end;
  /** Resumes the reader. @type {((value?: unknown) => void) | undefined} */
  #wake;

  /**
   * @param {Outgoing} request
   * @param {import("./abort.js").AbortSignal} signal
   * @param {(head: Head) => Outgoing | undefined} redirect Returns the request that replaces a response.
   */
  constructor(request, signal, redirect) {
    enqueue(this);
    this.#unsent = request;
    this.#redirect = redirect;
    this.#signal = signal;
    this.#leftMs = Math.max(timeLeftMs(signal), 1);
    this.#unfollow = follow(signal, (error) => this.#finish({ error }));
  }

  /** @param {{ error?: unknown }} end */
  #finish(end) {
    if (this.#end) return;
    this.#end = end;
    if (this.#isInFlight) ask("exchange", { cancel: null });

    dequeue(this);
    this.#unfollow();
    this.#wake?.();
  }

  /** @param {number} timeoutMs @returns {boolean} Whether anything has come. */
  #receive(timeoutMs) {
    this.#isInFlight = true;
    if (this.#unsent) start(this.#unsent);
    this.#unsent = undefined;

    const part = ask("exchange", { wait: timeoutMs < Infinity ? timeoutMs : null });
    if (!part) return false;

    if (part.isComplete) {
      this.#finish({});
    } else if (part.body) {
      this.#chunks.push(Uint8Array.fromBase64(part.body));
    } else {
      const head = { status: part.status, headers: new Headers(part.headers) };
      this.#unsent = this.#redirect(head);
      if (!this.#unsent) this.#head = head;
    }
    this.#wake?.();
    return true;
  }

  /** For the loop. @param {number} timeoutMs */
  advance(timeoutMs) {
    const limitMs = Math.min(timeoutMs, this.#leftMs);
    const beganMs = wholeClockMs();
    let isOver = false;
    try {
      isOver = !this.#receive(limitMs);
    } catch (error) {
      this.#finish({ error: networkError(error, this.#head && "terminated") });
    }

    const waitedMs = isOver ? limitMs : Math.min(wholeClockMs() - beganMs, limitMs);
    this.#leftMs -= waitedMs;
    if (this.#leftMs <= 0 && !this.#end) {
      expire(this.#signal);
      this.#finish({ error: this.#signal.reason });
    }
    return waitedMs;
  }

  /** @param {() => unknown} hasCome */
  async #until(hasCome) {
    while (!this.#end && !hasCome()) await new Promise((resolve) => (this.#wake = resolve));
    if (this.#end && "error" in this.#end) throw this.#end.error;
  }

  async head() {
    await this.#until(() => this.#head);
    return /** @type {Head} */ (this.#head);
  }

  /** @returns {Promise<IteratorResult<Uint8Array>>} */
  async next() {
    await this.#until(() => this.#chunks.length > 0);
    const value = this.#chunks.shift();
    return value ? { done: false, value } : { done: true, value };
  }

  /** Drops the rest of the body. @returns {Promise<IteratorResult<Uint8Array>>} */
  async return() {
    this.#chunks = [];
    this.#finish({});
    return { done: true, value: undefined };
  }

  [Symbol.asyncIterator]() {
    return this;
  }
}
