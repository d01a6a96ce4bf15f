// Uses of events, timers and both kinds of streams.

import { Buffer } from "node:buffer";
import { EventEmitter, errorMonitor, on, once } from "node:events";
import { Duplex, PassThrough, Readable, Transform, Writable, pipeline as pipelineWithCallback } from "node:stream";
import * as consumers from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { TransformStream } from "node:stream/web";
import * as timers from "node:timers/promises";
import { inherits, promisify } from "node:util";

import { attempt, bytes, settled, split, text } from "./inputs.js";

function Emitter() {
  EventEmitter.call(this);
}
inherits(Emitter, EventEmitter);

export const USES = {
  emitters({ below, pick }) {
    const emitter = new Emitter();
    const heard = [];
    const listeners = [0, 1, 2].map((number) => (value) => heard.push([number, value]));
    emitter.on(errorMonitor, () => heard.push("monitor"));

    for (let step = 0; step < 12; step++) {
      const name = pick(["a", "error"]);
      if (below(3) === 0) heard.push(attempt(() => emitter.emit(name, step)));
      else emitter[pick(["on", "once", "prependListener", "off"])](name, pick(listeners));
    }
    return [heard, emitter.listenerCount("a"), emitter.eventNames().map(String)];
  },

  async awaitedEvents({ below, pick }) {
    const [emitter, controller] = [new EventEmitter(), new AbortController()];
    const first = settled(once(emitter, "a", { signal: controller.signal }));
    const events = on(emitter, "a", { signal: controller.signal });
    for (let count = below(3); count > 0; count--) emitter.emit("a", count, "more");
    pick([() => controller.abort(), () => emitter.emit("error", new RangeError("broken"))])();

    const received = [];
    const reading = async () => {
      for await (const event of events) received.push(event);
    };
    return [await first, await settled(reading()), received, emitter.listenerCount("a")];
  },

  async promisedTimers({ below }) {
    const controller = new AbortController();
    const aborted = settled(timers.setTimeout(60_000, "late", { signal: controller.signal }));
    const values = [await timers.setTimeout(below(3), "due"), await timers.setImmediate(1), await promisify(setTimeout)(1, 2)];
    for await (const tick of timers.setInterval(1, "tick")) if (values.push(tick) === 5) break;
    controller.abort();
    return [values, await aborted];
  },

  async pipelines(random) {
    const failsAt = random.below(12);
    const numbering = new Transform({
      objectMode: true,
      transform: (number, _, done) => done(number === failsAt ? new RangeError("broken") : null, `${number};`),
    });
    let written = "";
    const sink = new Writable({
      highWaterMark: 2,
      write(chunk, _, done) {
        written += chunk;
        setImmediate(done);
      },
    });
    async function* doubled(numbers) {
      for await (const number of numbers) yield 2 * number;
    }

    const run = random.pick([pipeline, promisify(pipelineWithCallback)]);
    const failure = await settled(run(Readable.from(random.some(5, () => random.below(6))), doubled, numbering, sink));
    return failure ?? written;
  },

  async consuming(random) {
    const parts = split(random, Buffer.from(JSON.stringify(text(random))));
    const source = () => random.pick([() => Readable.from(parts).pipe(new PassThrough()), () => new Blob(parts).stream()])();
    const lengths = await Readable.from(parts)
      .map((part) => part.length)
      .toArray();
    return [
      [await consumers.json(source()), await consumers.text(source()), await consumers.buffer(source())],
      [await consumers.arrayBuffer(source()), (await consumers.blob(source())).size, lengths],
    ];
  },

  async webStreams(random) {
    const upper = new TransformStream({ transform: (chunk, controller) => controller.enqueue(chunk.toUpperCase()) });
    const [one, other] = new Blob(split(random, Buffer.from(text(random, 30)))).stream().tee();
    const converted = one.pipeThrough(new TextDecoderStream()).pipeThrough(upper).pipeThrough(new TextEncoderStream());
    const halves = ReadableStream.from(text(random).split("")).pipeThrough(new TextEncoderStream());
    return Promise.all([converted, other, halves].map(consumers.buffer));
  },

  async conversions(random) {
    const parts = split(random, bytes(random)).filter((part) => part.length > 0);
    const written = [];
    const webSink = new WritableStream({ write: (chunk) => void written.push(...chunk) });
    await pipeline(Readable.fromWeb(new Blob(parts).stream()), Duplex.fromWeb(new TransformStream()), Writable.fromWeb(webSink));

    const sink = new PassThrough();
    const source = Readable.toWeb(Readable.from(parts)).pipeThrough(Duplex.toWeb(new PassThrough()));
    const [received] = await Promise.all([consumers.buffer(sink), source.pipeTo(Writable.toWeb(sink))]);
    return [written, received];
  },
};
