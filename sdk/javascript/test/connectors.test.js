// The application's own sources and sinks, their test kit, and look-ups in tables.

import assert from "node:assert/strict";
import { appendFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

import { application, customSink, customSource, files } from "../index.js";
import { checkSink, checkSource, run } from "../testing.js";

const RECORDS = [{ id: 1 }, { id: 2, tags: ["süß"] }, "three", 4, [5]];

/** Returns a folder that is removed after the test, and the check of a sink that writes its `.jsonl` files. */
function target(t) {
  const folder = mkdtempSync(join(tmpdir(), "millrace-sink-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const named = (suffix) => readdirSync(folder).filter((name) => name.endsWith(suffix));
  const linesOf = (name) => readFileSync(join(folder, name), "utf8").split("\n").filter(Boolean);
  const output = () => named(".jsonl").flatMap((name) => linesOf(name).map((line) => JSON.parse(line)));
  const reset = () => {
    rmSync(folder, { recursive: true });
    mkdirSync(folder);
  };
  return { folder, named, check: { records: RECORDS, output, reset } };
}

class FileWriter {
  constructor({ folder, named }) {
    this.path = (transaction, suffix) => join(folder, transaction + suffix);
    this.named = named;
  }

  write(transaction, records) {
    appendFileSync(this.path(transaction, ".staged"), records.map((record) => `${JSON.stringify(record)}\n`).join(""));
  }

  async prepare(transaction) {
    return this.path(transaction, ".staged");
  }

  async commit(transaction, staged) {
    if (existsSync(staged)) renameSync(staged, this.path(transaction, ".jsonl"));
  }

  recover() {
    return this.named(".staged").map((name) => name.slice(0, -".staged".length));
  }

  abort(transaction) {
    rmSync(this.path(transaction, ".staged"), { force: true });
  }
}

test("the kit passes a sink that stages files and renames them", async (t) => {
  const place = target(t);
  await checkSink(async () => new FileWriter(place), place.check);
});

test("the kit fails a sink whose commit appends again", async (t) => {
  class Appending extends FileWriter {
    commit(transaction, staged) {
      if (existsSync(staged)) appendFileSync(this.path(transaction, ".jsonl"), readFileSync(staged));
    }
  }
  const place = target(t);
  const open = () => new Appending(place);
  await assert.rejects(checkSink(open, place.check), /repeated/);
});

test("the kit passes a sink that delivers at least once, and gives it bytes", async () => {
  const [records, written] = [[Uint8Array.of(0, 255), 2, 3, 4], []];
  const open = () => ({ write: (_, given) => written.push(...given) });
  await checkSink(open, { records, output: () => written, reset: () => (written.length = 0), atLeastOnce: true });
  assert.deepEqual(written[0], records[0]);
});

const SPLITS = { a: RECORDS.slice(0, 3), b: RECORDS.slice(3) };

function polled(split, at) {
  return {
    records: SPLITS[split].slice(at, at + 1),
    offset: `${at + 1}`,
    status: at + 1 < SPLITS[split].length ? "more" : "finished",
  };
}

test("the kit passes a source that resumes at its offset", async () => {
  const reader = {
    splits: () => Object.keys(SPLITS),
    poll: async (split, offset) => polled(split, Number(offset)),
    backlog: (split, offset) => SPLITS[split].length - Number(offset),
  };
  await checkSource(() => reader, { expected: RECORDS });
});

test("the kit fails a source that ignores its offset", async () => {
  const open = () => {
    const next = { a: 0, b: 0 };
    return { splits: () => Object.keys(SPLITS), poll: (split) => polled(split, next[split]++) };
  };
  await assert.rejects(checkSource(open, { expected: RECORDS }), /killed/);
});

test("an error of a connector names its line and the call", async () => {
  const poll = async () => {
    throw new Error("no luck");
  };
  await assert.rejects(
    checkSource(() => ({ poll }), { expected: [1] }),
    ({ message }) => {
      assert.match(message, /no luck\n\s+at .*poll .*connectors\.test\.js:\d+[^]*The call: \["poll","",""\]/);
      assert.doesNotMatch(message, /custom-calls\.js/);
      return true;
    },
  );
});

/** Builds an application without `millrace`. Returns its plan, and a function that calls its first connector. */
function built(describe) {
  const functions = application(describe);
  const plan = JSON.parse(functions.build(JSON.stringify({ args: {}, parallelism: 1, hasExactValues: true, takesLines: true })));
  return { plan, call: (...input) => JSON.parse(functions.call(0, JSON.stringify(input))) };
}

function opened(connector) {
  const open = () => connector;
  const { call } = built((env) =>
    connector.write ? env.read(files.json("in")).write(customSink(open)) : env.read(customSource(open)),
  );
  call("open", {});
  return call;
}

test("the plan has the options of a connector, which the builder does not open", () => {
  const source = customSource(assert.fail, { bounded: true, discoveryInterval: "30 s", records: "text" });
  const { plan } = built((env) => env.read(source).write(customSink(assert.fail, { secrets: ["pw"] })));
  assert.deepEqual(
    plan.steps.map(({ does }) => does),
    [
      { source: { connector: "guest", function: 0, records: "text", options: { bounded: true, "discovery-interval": 30_000 } } },
      { sink: { of: 0, connector: "guest", function: 1, records: "json", options: { secrets: ["pw"] } } },
    ],
  );
});

test("absent methods and fields have defaults", () => {
  const source = opened({ poll: (_, offset) => ({ records: offset ? [] : [1], offset: "1", wait: "2 s" }) });
  assert.deepEqual([source("splits"), source("backlog", "", ""), source("tick")], [[""], null, null]);
  assert.deepEqual(source("poll", "", ""), { records: [1], offset: "1", status: "more" });
  assert.deepEqual(source("poll", "", "1"), { records: [], offset: "1", status: "idle", waitMs: 2_000 });
  const sink = opened({ write: () => 1 });
  assert.deepEqual(
    [sink("write", "t", []), sink("prepare", "t"), sink("commit", "t", ""), sink("recover")],
    [null, "", null, []],
  );
});

test("records keep their exact values", () => {
  const records = [2n ** 60n, Uint8Array.of(255), new Date(0)];
  const frozen = opened({ poll: () => ({ records, offset: "" }) })("poll", "", "").records;
  let written;
  opened({ write: (_, given) => (written = given) })("write", "t", frozen);
  assert.deepEqual(written, records);
});

test("a mistake in a connector is explained", () => {
  const giving = (verb, result, required = "poll") => opened({ [required]() {}, [verb]: () => result })(verb);
  for (const [mistake, message] of [
    [() => giving("poll", [1]), /poll\(\) has to return \{ records, offset \}/],
    [() => giving("poll", { records: [], offset: 7 }), /offset 7, not a string: use String/],
    [() => giving("poll", { records: [], offset: "", status: "done" }), /"finished", but returned "done"/],
    [() => giving("poll", { records: [], offset: "", finished: true }), /no field 'finished'/],
    [() => giving("splits", [0]), /splits\(\) has to return a list of strings/],
    [() => giving("backlog", -1), /non-negative integer/],
    [() => giving("prepare", {}, "write"), /prepare\(\) returned \{\}, not a string/],
    [() => giving("recover", undefined, "write"), /recover\(\) has to return a list/],
    [() => opened({}), /an object with the method poll/],
    [() => customSink({ write() {} }), /needs a function that returns an object with write/],
    [() => customSink(assert.fail, { bounded: true }), /no option 'bounded'/],
    [() => customSink(assert.fail, { secrets: "pw" }), /list of the names/],
    [() => built((env) => env.read(customSink(assert.fail))), /needs a source, but got a custom sink/],
  ]) {
    assert.throws(mistake, message);
  }
});

test("a run replaces the application's own connectors, and looks up rows in the test's tables", async () => {
  const job = application((env) =>
    env
      .read(customSource(assert.fail), { name: "orders" })
      .lookupPostgres("postgres://app@127.0.0.1/shop", "customers", "id", { fields: "customer", name: "customers" })
      .map(({ input, rows }) => [input.customer, rows.map((row) => row.name)])
      .write(customSink(assert.fail), { name: "out" }),
  );
  const { out } = await run(job, {
    inputs: { orders: { json: [{ customer: 1 }, { customer: 3 }] } },
    tables: {
      customers: [
        { id: 1, name: "ann" },
        { id: 2, name: "bob" },
      ],
    },
    sinks: ["out"],
  });
  assert.deepEqual(out, ['[1,["ann"]]', "[3,[]]"]);
});
