// Source that no bundler has seen: its modules, its packages, its files and its globals.

import assert from "node:assert/strict";
import { test } from "node:test";

import { REPORTING, folderWith, infoOf, resultInNode, resultInRuntime } from "./source.js";

const SEED = Number(process.env.MILLRACE_SEED ?? 1);

/** Returns an application whose source has a name, which `millrace info` shows. */
const named = (name) =>
  `application((env, args) => { env.read(files.lines("in"), { name: ${name} }).write(files.writeLines(args.output)); })`;

const resultOf = (context, files) => resultInRuntime(folderWith(context, { ...REPORTING, ...files }));

function assertLikeNode(context, files) {
  const folder = folderWith(context, { ...REPORTING, ...files });
  assert.deepEqual(resultInRuntime(folder), resultInNode(folder));
}

test("source can import the SDK and its own files, await, and use time zones", (context) => {
  const folder = folderWith(context, {
    "app.js": `
      import { application, files } from "millrace";
      const { time } = await import("./lib/clock");
      export const functions = ${named('"at " + time')};`,
    "lib/clock.js": `
      import options from "../options.json" with { type: "json" };
      export const time = new Date(0).toLocaleTimeString("de-DE", options);`,
    "options.json": { timeZone: "Asia/Tokyo" },
    "app.ts": "throw new Error('app.js comes first');",
    "index.js": "throw new Error('app.js comes first');",
    "node_modules/millrace/index.js": "throw new Error('this copy must not be used');",
  });
  assert.match(infoOf(folder), /at 09:00:00/);
});

test("the application can be CommonJS", (context) => {
  const folder = folderWith(context, {
    "app.js": `
      const { application, files } = require("millrace");
      if (require.main === module) throw new Error("this is no script");
      exports.functions = ${named('"in " + __filename')};`,
  });
  assert.match(infoOf(folder), /in \/app\.js/);
});

test("the application can be TypeScript", (context) => {
  const folder = folderWith(context, {
    "app.ts": `
      import { application, files, Stream } from "millrace";
      import { Speed, Parcel } from "./parcel.js";
      import { label } from "./lib";
      import unit from "compiled";
      export const functions = ${named("[new Parcel(Speed.Express).speed, label, unit].join('-') as string")};`,
    "parcel.ts": `
      export enum Speed { Standard, Express }
      export namespace Parcel { export type Id = string; }
      export class Parcel { constructor(readonly speed: Speed) {} }`,
    "lib/index.ts": 'import path = require("node:path"); export const label: string = path.basename(__dirname);',
    "node_modules/compiled/index.js": 'exports.__esModule = true; exports.default = "kg";',
  });
  assert.match(infoOf(folder), /1-lib-kg/);
});

test("modules and packages are found and evaluated as in Node.js", (context) => {
  assertLikeNode(context, {
    "package.json": { name: "own", exports: { "./rules": "./lib/rules.cjs" }, imports: { "#lib/*": "./lib/*.cjs" } },
    "probe.mjs": `
      import "./lib/first.mjs";
      import second, { name } from "#lib/second";
      import * as rules from "own/rules";
      import { createRequire } from "module";
      import { relative } from "node:path";
      import mapped from "@scope/mapped";
      import plugin from "@scope/mapped/plugins/a";
      import outer from "outer";
      import inner from "inner";
      export { name as passedOn } from "#lib/second";

      const require = createRequire(import.meta.url);
      const codeOf = async (load) => { try { await load(); } catch (error) { return error.code ?? error.message; } };
      export default {
        order, second, name, limit: rules.limit, mapped, plugin, outer, inner,
        required: [require("@scope/mapped"), require("./lib/data"), require("./lib/folder"), require("modern").default],
        isShared: require("./lib/second.cjs") === second && require("fs") === (await import("node:fs")).default,
        cycle: require("./lib/a.cjs"),
        later: await require("./lib/later.cjs"),
        paths: [require.resolve("outer"), import.meta.filename, require("./lib/rules.cjs").folder]
          .map((path) => relative(import.meta.dirname, path)),
        url: import.meta.resolve("inner").replace(new URL(".", import.meta.url), ""),
        failures: [
          await codeOf(() => require("absent")),
          await codeOf(() => import("./absent.js")),
          await codeOf(() => require("./lib/throws.mjs")),
          await codeOf(() => import("./lib/broken-a.mjs")),
          await codeOf(() => import("./lib/broken-b.mjs")),
        ],
      };`,
    "lib/first.mjs": 'globalThis.order = ["first"];',
    "lib/second.cjs": '#!/usr/bin/env node\norder.push("second"); exports.name = this === exports; return;',
    "lib/rules.cjs": "exports.limit = 3; exports.folder = __dirname;",
    "lib/data.json": { a: [1] },
    "lib/folder/package.json": { main: "start" },
    "lib/folder/start.js": "module.exports = sloppy = 5;",
    "lib/a.cjs": 'exports.early = 1; exports.seen = require("./b.cjs"); exports.late = 2;',
    "lib/b.cjs": 'module.exports = Object.keys(require("./a.cjs"));',
    "lib/later.cjs": 'module.exports = import("../node_modules/modern/index.js").then((module) => module.default);',
    "lib/throws.mjs": 'throw new Error("thrown");',
    "lib/broken-a.mjs": 'import "./broken-b.mjs"; import "./absent.js";',
    "lib/broken-b.mjs": 'import "./broken-a.mjs";',
    "node_modules/@scope/mapped/package.json": {
      main: "absent.js",
      exports: { ".": { types: "./x.d.ts", import: "./esm.mjs", require: "./cjs.js" }, "./plugins/*": { node: "./dist/*.js" } },
    },
    "node_modules/@scope/mapped/esm.mjs": 'export default "esm";',
    "node_modules/@scope/mapped/cjs.js": 'module.exports = "cjs";',
    "node_modules/@scope/mapped/dist/a.js": 'module.exports = "plugin";',
    "node_modules/outer/package.json": { main: "./lib/", module: "absent.js" },
    "node_modules/outer/lib/index.js": 'module.exports = require("inner");',
    "node_modules/outer/node_modules/inner/index.js": 'module.exports = "nested";',
    "node_modules/inner/index.js": 'module.exports = "top";',
    "node_modules/modern/package.json": { type: "module", exports: "./index.js" },
    "node_modules/modern/index.js": 'export default "modern";',
  });
});

test("a package's variant for browsers is preferred, but keeps the modules that the runtime has", (context) => {
  const result = resultOf(context, {
    "probe.mjs": 'import mapped from "mapped"; import replaced from "replaced"; export default [mapped, replaced];',
    "node_modules/mapped/package.json": { exports: { node: "./sockets.js", browser: "./fetch.js" } },
    "node_modules/mapped/fetch.js": 'module.exports = "fetch";',
    "node_modules/replaced/package.json": { browser: { "./sockets": "./fetch.js", fs: false, ws: false } },
    "node_modules/replaced/index.js": 'module.exports = [require("./sockets.js"), typeof require("fs").readFile, require("ws")];',
    "node_modules/replaced/sockets.js": 'module.exports = "sockets";',
    "node_modules/replaced/fetch.js": 'module.exports = "fetch";',
  });
  assert.deepEqual(result, ["fetch", ["fetch", "function", {}]]);
});

test("a package may import a missing module of Node.js, and fails when it uses it", (context) => {
  const [connecting, spawning, hasThreads] = resultOf(context, {
    "probe.mjs": `
      import { connect, spawn, hasThreads } from "client";
      const messageOf = (use) => { try { use(); } catch (error) { return error.message; } };
      export default [messageOf(connect), messageOf(spawn), hasThreads];`,
    "node_modules/client/index.js": `
      import { Socket } from "node:net";
      import * as https from "https";
      export * from "./older.js";
      class Connection extends Socket {}
      const agent = new https.Agent({ keepAlive: true });
      export const connect = () => new Connection(agent);`,
    "node_modules/client/older.js": `
      const { spawn } = require("child_process");
      try { exports.hasThreads = Boolean(require("worker_threads")); } catch { exports.hasThreads = false; }
      exports.spawn = () => spawn("ls");`,
  });
  assert.match(connecting, /cannot use net\.Socket: .*node:net is not available/);
  assert.match(spawning, /cannot use child_process\.spawn/);
  assert.equal(hasThreads, false);
});

test("attached files are read as in Node.js", (context) => {
  // Several parts long, with characters across their borders, and with invalid UTF-8.
  const pieces = [[0x61], [0xc3, 0xa9], [0xe2, 0x82, 0xac], [0xf0, 0x9f, 0x98, 0x80], [0x0a], [0xe2, 0x82], [0xff]];
  let state = SEED;
  const bytes = Array.from({ length: 150_000 }, () => pieces[(state = (state * 48_271) % 2_147_483_647) % pieces.length]);

  assertLikeNode(context, {
    "data/large.bin": Uint8Array.from(bytes.flat()),
    "data/more/a b.txt": "\uFEFFgrüße\n",
    "data/empty": "",
    "probe.mjs": `
      import { createHash } from "node:crypto";
      import fs from "node:fs";
      import { open, readFile, readdir, stat } from "node:fs/promises";

      const digest = (content) => createHash("sha1").update(content).digest("hex");
      const failure = async (use) => {
        try { await use(); } catch ({ code, errno, syscall, message }) { return [code, errno, syscall, message]; }
      };
      const chunks = async (stream) => { const all = []; for await (const chunk of stream) all.push(digest(chunk)); return all; };
      const small = new URL("data/more/a b.txt", import.meta.url);
      const handle = await open("data/large.bin");

      export default {
        contents: [undefined, "utf8", "latin1", { encoding: "base64" }]
          .map((options) => digest(fs.readFileSync("data/large.bin", options))),
        small: [await readFile(small, "utf-8"), await readFile("./data/../data/empty")],
        empty: fs.readFileSync(import.meta.dirname + "/data/empty", "utf8"),
        callback: await new Promise((resolve) => fs.readFile(small, "hex", (...outcome) => resolve(outcome))),
        exists: ["data", "data/empty", "data/empty/", "absent", ""].map(fs.existsSync),
        stats: [(await stat(small)).size, fs.statSync("data").isDirectory(), fs.lstatSync(small).isFile()],
        absent: fs.statSync("absent", { throwIfNoEntry: false }) === undefined,
        folders: [fs.readdirSync("."), (await readdir("data", { recursive: true })).sort()],
        entries: fs.readdirSync("data", { withFileTypes: true }).map((entry) => [entry.name, entry.parentPath, entry.isFile()]),
        streams: [
          await chunks(fs.createReadStream("data/large.bin")),
          (await fs.createReadStream("data/large.bin", { start: 5, end: 2_500, highWaterMark: 99, encoding: "hex" }).toArray()).join(""),
        ],
        handle: [await handle.read(Buffer.alloc(4), 1, 3, 7), await handle.read({ buffer: Buffer.alloc(2) })],
        rest: [digest(await handle.readFile()), await handle.close()],
        failures: [
          await failure(() => readFile("absent")),
          await failure(() => fs.readFileSync("data")),
          await failure(() => fs.readdirSync("data/empty")),
          await failure(() => fs.statSync("data/empty/below")),
          await failure(() => fs.accessSync("absent")),
          await failure(() => chunks(fs.createReadStream("absent"))),
        ],
      };`,
  });
});

test("variables and the time zone are set before the application loads", (context) => {
  const probe = `
    import { env } from "node:process";
    const { REGION } = process.env;
    env.LIMIT = 5;
    export default [REGION, typeof process, process.env.LIMIT, new Date(0).getHours()];`;
  const folder = folderWith(context, { ...REPORTING, "probe.mjs": probe });
  assert.deepEqual(resultInRuntime(folder, ["--env", "REGION=east", "--env", "TZ=Asia/Tokyo"]), ["east", "object", "5", 9]);
});

const TESTS_FOR_GLOBALS = '[typeof process, typeof Buffer, typeof global, Buffer.from("a").length].join("-")';

test("an application that an earlier release could run finds no global of Node.js, but can use them", (context) => {
  const source = `import { application, files } from "millrace"; export const functions = ${named(TESTS_FOR_GLOBALS)};`;
  const infoOfApplication = (text) => infoOf(folderWith(context, { "app.js": text }));

  const info = infoOfApplication(source);
  assert.match(info, /undefined-undefined-undefined-1/);
  assert.match(info, /a test for process or Buffer or global finds nothing.*import "node:process"/);
  assert.match(infoOfApplication(`import "node:process"; ${source}`), /object-function-object-1/);
});

test("any other source finds the globals of Node.js", (context) => {
  assert.match(infoOf(folderWith(context, { "app.js": `throw ${TESTS_FOR_GLOBALS};` })), /object-function-object-1/);
});

test("only the application's own use of randomness while it loads gets a warning", (context) => {
  const warningsOf = (code) => {
    const folder = folderWith(context, {
      "app.js": `const { application, files } = require("millrace"); ${code}; exports.functions = ${named('"in"')};`,
      "node_modules/ids/index.js": 'exports.next = () => require("crypto").randomBytes(8); exports.seed = exports.next();',
    });
    return infoOf(folder).match(/the same for everybody/g)?.length ?? 0;
  };
  const codes = ['require("ids")', "Math.random()", 'require("ids").next()', "crypto.randomUUID(); crypto.randomUUID()"];
  assert.deepEqual(codes.map(warningsOf), [0, 1, 1, 1]);
});

test("errors, comparisons and descriptions of the runtime's objects are those of Node.js", (context) => {
  assertLikeNode(context, {
    "probe.mjs": `
      import assert from "node:assert";
      import { Console } from "node:console";
      import { createSecretKey } from "node:crypto";
      import { EventEmitter } from "node:events";
      import { isIP } from "node:net";
      import { join } from "node:path";
      import { Writable } from "node:stream";
      import { inspect, isDeepStrictEqual } from "node:util";

      const caught = (use) => { try { use(); } catch (error) { return error; } return {}; };
      class Declined extends Error { constructor() { super("card"); Error.captureStackTrace(this, Declined); } }
      const makers = [
        (text) => new URL("http://" + text),
        (text) => createSecretKey(Buffer.from(text)),
        (text) => new Blob([text]),
      ];
      const lines = [];
      new Console({ stdout: new Writable({ write: (line) => lines.push(String(line)) }) })
        .error(Buffer.from("a"), new Headers({ a: "1" }), new URLSearchParams("a=1"));

      export default {
        stacks: [new TypeError("a\\nb"), new Error(), new Declined()].map(({ stack }) => stack.split("\\n    at ")[0]),
        equal: makers.flatMap((make) => ["a", "bc"].map((text) => [
          isDeepStrictEqual([make("a")], [make(text)]),
          caught(() => assert.deepStrictEqual(make("a"), make(text))).code,
        ])),
        shown: [lines, Buffer.name, Blob.name, File.name, inspect([new Headers({ a: "1" }), new URLSearchParams("a=1")])],
        codes: [
          () => Buffer.alloc(1).readInt32LE(0),
          () => Buffer.alloc(4).readInt32LE(1),
          () => Buffer.alloc(1).writeUInt8(256),
          () => new TextDecoder("utf-8", { fatal: true }).decode(Uint8Array.of(255)),
          () => join(undefined),
          () => new EventEmitter().emit("error", "x"),
        ].map((use) => caught(use).code),
        addresses: ["1.2.3.4", "1.2.3.", "01.2.3.4", "1.2.3.256", "::", "fe80::1%eth0", "::ffff:1.2.3.4", "1::2::3", "1:2", "a"]
          .map((text) => isIP(text)),
        chinese: ["zh-Hans-CN", "zh-Hant"]
          .map((tag) => new Date(0).toLocaleDateString(tag, { dateStyle: "full", timeZone: "UTC" })),
      };`,
  });
});

test("packages find the globals of Node.js", (context) => {
  const result = resultOf(context, {
    "probe.mjs": 'import found from "testing"; export default [typeof Buffer, ...found];',
    "node_modules/testing/index.js":
      "module.exports = [typeof Buffer, typeof process.nextTick, global === globalThis, process.versions];",
  });
  assert.deepEqual(result, ["function", "function", "function", true, {}]);
});

test("a library that tests for CommonJS still sets its global if it is imported for that", (context) => {
  const result = resultOf(context, {
    "probe.mjs": 'import "./library.js"; export default library;',
    "library.js": 'if (typeof module === "object") module.exports = 1; else globalThis.library = 2;',
  });
  assert.equal(result, 2);
});

test("the engine keeps count of its memory while long strings come and go", (context) => {
  // A wrong count loses a few bytes in each round, and aborts when it reaches zero.
  const probe = `
    const details = "x".repeat(1_000);
    let length = 0;
    for (let round = 0; round < 400_000; round++) length += JSON.stringify({ details }, (_, value) => value).length;
    export default length;`;
  assert.equal(resultOf(context, { "probe.mjs": probe }), 400_000 * 1_014);
});

const MISTAKES = {
  "a syntax error": ["js", "const total = ;", /SyntaxError/],
  "a missing package": ["js", 'import { z } from "zod";', /cannot import 'zod'.*`npm install`/],
  "a missing export": ["js", 'import { window } from "millrace";', /'millrace' has no export named 'window'/],
  "a missing export of CommonJS": ["js", 'import { absent } from "addon/plain.js";', /has no export named 'absent'/],
  "a missing locale": ["js", 'new Intl.NumberFormat("sw-KE");', /'sw-KE'.*`millrace build`/],
  "an import of a missing module of Node.js": ["js", 'import http from "http";', /node:http is not available.*`fetch`/],
  "a require of a missing module of Node.js": ["cjs", 'require("node:net");', /node:net is not available/],
  "a native addon": ["js", 'import "addon";', /addon\/build\/fast\.node is a native addon/],
  "writing a file": ["cjs", 'require("fs").writeFileSync("out", "");', /EROFS.*can only read/],
  "an exception in TypeScript": ["ts", "throw new Error('no ' + ('rules' as string));", /no rules/],
  "a syntax error in TypeScript": ["ts", "const total: = 1;", /SyntaxError/],
  "a namespace with values": ["ts", "namespace Rules { export const limit = 1; }", /namespace that exports values/],
};

for (const [name, [ending, line, message]] of Object.entries(MISTAKES)) {
  test(`${name} in source is reported with its file and line`, (context) => {
    const before = ending === "ts" ? "interface Rule {\n  limit: number;\n}" : `\n// ${line}\n`;
    const folder = folderWith(context, {
      "app.js": `import "./lib/rules.${ending}";`,
      [`lib/rules.${ending}`]: `${before}\n${line}`,
      "node_modules/addon/package.json": { main: "build/fast" },
      "node_modules/addon/build/fast.node": "\x7fELF",
      "node_modules/addon/plain.js": "exports.present = 1;",
    });

    const info = infoOf(folder);
    assert.match(info, message);
    assert.match(info, new RegExp(`lib/rules\\.${ending}:4\\b`));
    assert.doesNotMatch(info, /millrace:sdk/);
  });
}
