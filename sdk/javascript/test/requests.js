// Uses of `fetch`, timers and events, which must give the same in Node.js. They talk to the server of requests-server.js.

const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const failure = (error) => [error.name, error.message];
const bytesOf = (text) => new TextEncoder().encode(text);

async function textOfStream(stream) {
  let text = "";
  for await (const part of stream.pipeThrough(new TextDecoderStream())) text += part;
  return text;
}

function streamOf(...texts) {
  return new ReadableStream({
    pull: (controller) => (texts.length > 0 ? controller.enqueue(bytesOf(texts.shift())) : controller.close()),
  });
}

function randomForm({ pick, some }) {
  const form = new FormData();
  const file = new File(["a,b"], 'é "1".csv', { type: "text/csv" });
  const values = ["", "grüße\n--", new Blob([Uint8Array.of(0, 13, 10, 255)]), file];
  const name = () => pick(["a", "a", 'q"', "größe"]);
  const changes = [
    () => form.append(name(), pick(values)),
    () => form.append(name(), pick(values)),
    () => form.set(name(), file, "renamed.csv"),
    () => form.delete(name()),
  ];
  some(6, () => pick(changes)());
  form.append("last", `${form.has("a")} ${form.getAll("a").length} ${form.get("b")}`);
  return form;
}

async function describeForm(form) {
  const describe = async ([name, value]) =>
    typeof value === "string" ? [name, value] : [name, value.name, value.type, [...new Uint8Array(await value.arrayBuffer())]];
  return Promise.all([...form].map(describe));
}

/** Each reads a whole body. */
const READERS = [
  (message) => message.text(),
  async (message) => new TextDecoder().decode(await message.arrayBuffer()),
  async (message) => (await message.blob()).text(),
  (message) => textOfStream(message.body),
  async (message) => (await Promise.all([message.clone().text(), message.text()])).join(),
];

/** Each takes a generator of random numbers, and the server's origin. */
export const REQUEST_USES = {
  async fetch(random, origin) {
    const body = random.pick([undefined, "grüße", Uint8Array.of(0, 255), new URLSearchParams({ a: "b c" })]);
    // Node.js 20 fails to send bytes a second time.
    const url = `${origin}/echo/${random.pick(["200", "404", "302", body instanceof Uint8Array ? "303" : "307"])}?q=é`;
    const options = { method: body ? "POST" : "GET", body, headers: { "X-Trace": "7" }, signal: AbortSignal.timeout(60_000) };
    const response = await (random.below(2) ? fetch(url, options) : fetch(new Request(url, options)));

    const { ok, status, statusText, redirected, type } = response;
    return [ok, status, statusText, redirected, type, response.url, response.headers.get("Content-Type"), await response.json()];
  },
  async uploads({ pick }, origin) {
    async function* generated() {
      yield bytesOf("a");
      yield bytesOf("é");
    }
    const body = pick([new Blob(["a", "é"], { type: "text/x" }), new File(["b"], "b"), streamOf("c", "ü"), generated()]);
    const request = new Request(`${origin}/echo/200`, { method: "PUT", body, duplex: pick(["half", "half", undefined]) });
    return [await (await fetch(request)).json(), request.bodyUsed];
  },
  async forms(random, origin) {
    const response = await fetch(`${origin}/form`, { method: "POST", body: randomForm(random) });
    return describeForm(await response.formData());
  },
  async downloads({ pick }, origin) {
    const coding = pick(["identity", "gzip", "deflate", "raw", "twice", "unknown"]);
    const response = await fetch(`${origin}/coded/${coding}/${pick([0, 3, 3, 30_000])}`);
    const text = await pick(READERS)(response);
    return [text.length, text.slice(-20), response.bodyUsed, await response.text().catch(({ name }) => name)];
  },
  async messages({ pick }) {
    const body = pick(["é", Uint8Array.of(65), new Blob(["b"], { type: "a/b" }), streamOf("c", "d"), new URLSearchParams("e")]);
    const options = { method: "post", body, duplex: "half", redirect: "manual" };
    const request = () => new Request("https://example.com/a b#c", options);
    const message = pick([() => new Response(body, { status: 201 }), request, () => new Request(request()).clone()])();

    const { url, method, redirect, status, bodyUsed } = message;
    return [url, method, redirect, status, bodyUsed, [...message.headers], await pick(READERS)(message), message.bodyUsed];
  },
  events({ below, pick, some }) {
    const [target, controller, seen] = [new EventTarget(), new AbortController(), []];
    const listeners = [
      (event) => seen.push(["plain", event.type, event.target === target]),
      { handleEvent: (event) => seen.push(["object", event.defaultPrevented]) },
      (event) => event.preventDefault(),
      (event) => event.stopImmediatePropagation(),
    ];
    const steps = [
      () => target.addEventListener("a", pick(listeners), { once: below(2) === 0 }),
      () => target.addEventListener("a", () => seen.push("until aborted"), { signal: controller.signal }),
      () => target.removeEventListener("a", pick(listeners)),
      () => seen.push(target.dispatchEvent(new Event("a", { cancelable: below(2) === 0 }))),
    ];
    some(12, () => pick(steps)());
    controller.abort();
    return [target.dispatchEvent(new CustomEvent("a")), seen];
  },
  signals({ pick, some }) {
    const [controllers, seen] = [[new AbortController(), new AbortController()], []];
    const signals = controllers.map(({ signal }) => signal);
    const steps = [
      () => signals.push(AbortSignal.any([pick(signals), pick(signals)])),
      () => signals.push(AbortSignal.abort("early")),
      (at) => pick(signals).addEventListener("abort", ({ target }) => seen.push(`${at} ${target.reason}`)),
      (at) => (pick(signals).onabort = () => seen.push(`${at}`)),
      (at) => pick(controllers).abort(`reason ${at}`),
    ];
    some(10, () => pick(steps)).forEach((step, at) => step(at));
    return [signals.map(({ aborted, reason }) => [aborted, reason]), seen.sort()];
  },
};

/** Returns a signal that a timer aborts. */
function abortedAfter(ms) {
  const controller = new AbortController();
  setTimeout(() => controller.abort(), ms);
  return controller.signal;
}

/** Far longer than an answer of the server takes. */
const AMPLE_MS = 1_500;

/** Each takes the server's origin. */
export const SCENARIOS = {
  "a timer aborts a request": (origin) => fetch(`${origin}/hang`, { signal: abortedAfter(10) }).catch(failure),

  "a signal's timeout aborts a request, also among other signals": (origin) => {
    const signals = [AbortSignal.timeout(10), AbortSignal.any([new AbortController().signal, AbortSignal.timeout(10)])];
    return Promise.all(signals.map((signal) => fetch(`${origin}/hang`, { signal }).catch(failure)));
  },

  async "a timer aborts a body that is arriving"(origin) {
    const controller = new AbortController();
    const reader = (await fetch(`${origin}/stall`, { signal: controller.signal })).body.getReader();
    const { value } = await reader.read();
    setTimeout(() => controller.abort(), 10);
    return [value, await reader.read().catch(failure)];
  },

  async "cancelling a body makes room for the next request"(origin) {
    await (await fetch(`${origin}/stall`)).body.cancel();
    return (await fetch(`${origin}/echo/200`)).status;
  },

  "a timer wins a race with a request": (origin) =>
    Promise.race([fetch(`${origin}/hang`, { signal: abortedAfter(50) }), sleep(5).then(() => "timer")]),

  async "other timers neither end nor repeat requests"(origin) {
    const interval = setInterval(() => {}, 1);
    const url = `${origin}/count/${crypto.randomUUID()}`;
    const counts = await Promise.all([1, 2, 3].map(async () => (await fetch(url)).json()));
    clearInterval(interval);
    return counts.sort();
  },

  "requests behind one that times out have their own time": (origin) =>
    Promise.all([
      fetch(`${origin}/hang`, { signal: abortedAfter(AMPLE_MS + 1) }).catch(failure),
      fetch(`${origin}/echo/200`, { signal: AbortSignal.timeout(AMPLE_MS) }).then(({ status }) => status),
      fetch(`${origin}/echo/201`, { signal: abortedAfter(AMPLE_MS + 1) }).then(({ status }) => status),
    ]),

  async "failures have a cause"(origin) {
    const describe = (error) => [...failure(error), error.cause instanceof Error];
    return [
      await fetch(`${origin}/reset`).catch(describe),
      await fetch(`${origin}/loop`).catch(describe),
      await fetch(`${origin}/echo/302`, { redirect: "error" }).catch(describe),
      await (await fetch(`${origin}/coded/corrupt/9`)).text().catch(describe),
    ];
  },

  "some responses have no body": async (origin) => [
    (await fetch(`${origin}/echo/204`)).body,
    await (await fetch(`${origin}/coded/gzip/9`, { method: "HEAD" })).text(),
  ],

  "invalid requests and responses are refused": (origin) =>
    Promise.all(
      [
        () => fetch(`${origin.replace("//", "//user:secret@")}/echo/200`).then(({ status }) => status),
        () => new Response("x", { status: 204 }).status,
        () => new Response("", { status: 99 }).status,
        () => new Response("", { statusText: "a\nb" }).status,
        () => Response.error().clone().status,
        ...["patch", "put", "trace", "a b"].map((method) => () => new Request(origin, { method }).method),
      ].map((use) => Promise.resolve().then(use).catch(({ name }) => name)),
    ),

  async "a write to a compression stream finishes before anything reads"() {
    async function convert({ readable, writable }, bytes) {
      const writer = writable.getWriter();
      await writer.write(bytes.subarray(0, 2));
      await writer.write(bytes.subarray(2));
      await writer.close();
      return new Uint8Array(await new Response(readable).arrayBuffer());
    }
    return [...(await convert(new DecompressionStream("gzip"), await convert(new CompressionStream("gzip"), bytesOf("abc"))))];
  },

  "a data URL needs no server": async () => [
    await (await fetch("data:,a%20%C3%A9")).text(),
    await (await fetch("data:text/csv;base64,YSxi")).text(),
  ],

  async "timers are objects that pass for numbers"() {
    const seen = [];
    clearTimeout(Number(setTimeout(() => seen.push("cleared by number"), 1)));
    clearImmediate(setImmediate(() => seen.push("cleared immediate")));
    const timer = setTimeout((...given) => seen.push(given), 1, "a", "b").unref();
    await sleep(5);
    timer.refresh();
    await sleep(5);
    return [seen, timer.hasRef(), timer.ref().hasRef()];
  },

  async "immediates follow microtasks, and let timers fire"() {
    const seen = [];
    setImmediate(() => seen.push("immediate"));
    queueMicrotask(() => seen.push("microtask"));
    await new Promise(setImmediate);

    setTimeout(() => seen.push("timer"), 3);
    while (!seen.includes("timer")) await new Promise(setImmediate);
    return seen;
  },
};

/** Returns the order in which the server has begun and ended requests that were made together. */
export async function overlapOf(origin) {
  const id = crypto.randomUUID();
  // Nobody awaits them.
  for (let count = 0; count < 3; count++) fetch(`${origin}/count/${id}`);
  return (await fetch(`${origin}/history/${id}`)).json();
}
