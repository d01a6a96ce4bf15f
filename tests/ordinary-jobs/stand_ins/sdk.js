// Lets a job run in Node.js. It stands in for the SDK, and shares no code with it.
//
// It reads input.jsonl and writes output.jsonl. Processing-time timers fire after the last record.

import { readFileSync, writeFileSync } from "node:fs";

class Context {
  now = Date.now();
  timers = new Set();

  constructor(key, results) {
    this.key = key;
    this.emit = (result) => void results.push(result);
  }

  setTimer(at, clock) {
    if (clock !== "processing") throw new Error("only processing-time timers are supported");
    this.timers.add(at);
  }

  deleteTimer(at) {
    this.timers.delete(at);
  }
}

class Stream {
  constructor(load, keyOf) {
    this.load = load;
    this.keyOf = keyOf;
  }

  flatMap(function_) {
    return new Stream(async () => {
      const results = [];
      for (const record of await this.load()) results.push(...(await function_(record)));
      return results;
    });
  }

  map(function_) {
    return this.flatMap(async (record) => [await function_(record)]);
  }

  filter(function_) {
    return this.flatMap(async (record) => ((await function_(record)) ? [record] : []));
  }

  keyBy(keyOf) {
    return new Stream(this.load, keyOf);
  }

  fold(function_) {
    return this.process(async (record, context) => {
      context.state = await function_(context.state, record);
      context.emit([context.key, structuredClone(context.state)]);
    });
  }

  process(function_, { onTimer } = {}) {
    return new Stream(async () => {
      const results = [];
      const contexts = new Map();
      for (const record of await this.load()) {
        const key = this.keyOf(record);
        if (!contexts.has(key)) contexts.set(key, new Context(key, results));
        await function_(record, contexts.get(key));
      }

      for (const context of contexts.values()) {
        for (const at of [...context.timers].sort((a, b) => a - b)) {
          context.now = at;
          await onTimer(context, "processing");
        }
      }
      return results;
    });
  }

  async write() {
    const lines = (await this.load()).map((record) => `${JSON.stringify(record)}\n`);
    writeFileSync("output.jsonl", lines.join(""));
  }
}

function readInput() {
  const lines = readFileSync("input.jsonl", "utf8").split("\n");
  return lines.filter(Boolean).map((line) => JSON.parse(line));
}

export function native() {}

/** The builder runs once the job's module has been evaluated. */
export function application(describe) {
  setImmediate(describe, { read: () => new Stream(readInput) });
}
