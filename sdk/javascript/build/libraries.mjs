// Bundles the npm packages that the runtime evaluates on first use (`runtime/libraries.js`). The lock file pins them, and npm
// verifies its checksums. Each bundle is a function of `module`, `exports` and `require`, followed by its packages' licences.

import { createHash } from "node:crypto";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";

import { run } from "./downloads.mjs";

const MANIFESTS = ["package.json", "package-lock.json"];

// The application may lack or replace these globals.
const BUFFER = 'const { Buffer } = require("buffer");';
const PROCESS = 'const process = require("process");';
// Few users of a Blob need its stream.
const STREAMS = 'function ReadableStream(source) { return new (require("stream/web").ReadableStream)(source); }';

const CONTENTS = 'const { contentsOf } = require("node/contents.js");';
/** Without this, all URLs would be deeply equal, and so would all keys. @type {[RegExp, string]} */
const COMPARE_CONTENTS = [
  /if\(val1Tag!==val2Tag\)return!1;/,
  "$&if(!innerDeepEqual(contentsOf(val1),contentsOf(val2),strict,memos))return!1;",
];

/**
 * Returns a patch that gives an error the `code` that it has in Node.js.
 * @param {RegExp} creation @param {string} code An expression. @returns {[RegExp, string]}
 */
const withCode = (creation, code) => [creation, `Object.assign($&,{code:${code}})`];

/**
 * @typedef {object} Library
 * @property {string} entry A file in `node_modules`.
 * @property {string} [prelude] Declares the globals that the package expects.
 * @property {[RegExp, string][]} [patches] Replacements in the bundle.
 */

/** @type {Record<string, Library>} */
const LIBRARIES = {
  assert: { entry: "assert/build/assert.js", prelude: PROCESS + CONTENTS, patches: [COMPARE_CONTENTS] },
  "assert/comparisons": { entry: "assert/build/internal/util/comparisons.js", prelude: CONTENTS, patches: [COMPARE_CONTENTS] },
  buffer: {
    entry: "buffer/index.js",
    patches: [
      withCode(/new RangeError\("Trying to access beyond[^)]*\)/, 'ext>length?"ERR_BUFFER_OUT_OF_BOUNDS":"ERR_OUT_OF_RANGE"'),
      withCode(/new RangeError\((?:"offset is not uint"|'"value" argument is out of bounds')\)/g, '"ERR_OUT_OF_RANGE"'),
    ],
  },
  events: {
    entry: "events/events.js",
    patches: [
      // The constructor must pass on its options, so that unsupported ones can be refused.
      [/\.init\.call\(this\)/, ".init.apply(this,arguments)"],
      withCode(/new Error\("Unhandled error\.".*?:""\)\)/, '"ERR_UNHANDLED_ERROR"'),
    ],
  },
  "formdata-node": { entry: "formdata-node/lib/form-data.js", prelude: STREAMS },
  "node-inspect-extracted": {
    entry: "node-inspect-extracted/dist/inspect.js",
    patches: [
      // The engine is built without threads.
      [/"Atomics",/, ""],
      // JavaScript cannot look into a promise or an iterator. The package would show them as pending and empty.
      [/"<pending>"/, '"<state unknown>"'],
      [/(previewEntries:\w+=>)\[\[\],/, '$1[[{[Symbol.for("nodejs.util.inspect.custom")]:()=>"<items unknown>"}],'],
      // The stack of a DOMException does not start with its name and message.
      [/try\{(\w+)=(\w+)\.stack\}catch\{\}/, "$&if(/^ +at /.test($1))$1=Error.prototype.toString.call($2)+`\\n`+$1.trimEnd();"],
    ],
  },
  "path-browserify": {
    entry: "path-browserify/index.js",
    prelude: PROCESS,
    patches: [withCode(/new TypeError\("Path must be a string.*?\)\)/, '"ERR_INVALID_ARG_TYPE"')],
  },
  "readable-stream": { entry: "readable-stream/lib/stream.js" },
  "resolve.exports": { entry: "resolve.exports/dist/index.js" },
  string_decoder: { entry: "string_decoder/lib/string_decoder.js" },
  // Only its source maps would use Buffer, but its test for one would evaluate that.
  sucrase: { entry: "sucrase/dist/esm/index.js", prelude: "const Buffer = undefined;" },
  "unenv/querystring": { entry: "unenv/dist/runtime/node/querystring.mjs", prelude: BUFFER },
  "unenv/url": { entry: "unenv/dist/runtime/node/url.mjs" },
  "web-streams-polyfill": { entry: "web-streams-polyfill/dist/ponyfill.mjs" },
};

/** The imports that become calls of `builtin`, with the module's name in the first group. */
const BUILTIN = /^(?:node:|safe-)?(buffer|events|path|process|querystring|stream|string_decoder|util)\/?$/;

/** @param {any} build */
function leaveOutBuiltins(build) {
  build.onResolve({ filter: BUILTIN }, (/** @type {{ path: string }} */ { path }) => ({
    path: path.replace(BUILTIN, "$1"),
    external: true,
  }));
}

/** Returns the licences of the packages that the files belong to. @param {string[]} files @param {string} work */
function licencesOf(files, work) {
  const packages = new Set(files.flatMap((file) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file) ?? []));
  return Array.from(packages, (folder) => {
    const file = readdirSync(join(work, folder)).find((name) => /^licen[cs]e/i.test(name));
    if (!file) throw new Error(`${folder} has no licence file, so it cannot be bundled`);
    return `${folder}\n\n${readFileSync(join(work, folder, file), "utf8")}`;
  }).join("\n");
}

/** @param {any} esbuild @param {Library} library @param {string} work */
async function bundle(esbuild, { entry, prelude = "", patches = [] }, work) {
  const { outputFiles, metafile } = await esbuild.build({
    absWorkingDir: work,
    entryPoints: [`./node_modules/${entry}`],
    bundle: true,
    format: "cjs",
    // Users see the names of classes and functions.
    minifySyntax: true,
    minifyWhitespace: true,
    define: { "globalThis.Buffer": "Buffer" },
    plugins: [{ name: "builtins", setup: leaveOutBuiltins }],
    metafile: true,
    write: false,
  });

  let code = outputFiles[0].text;
  for (const [pattern, replacement] of patches) {
    if (!pattern.test(code)) throw new Error(`the patch ${pattern} no longer applies to ${entry}`);
    code = code.replace(pattern, replacement);
  }

  const licences = licencesOf(Object.keys(metafile.inputs), work).replaceAll("*/", "* /");
  return `(function (module, exports, require) {${prelude}(function () {${code}\n}).call(exports)})\n/*\n${licences}*/`;
}

/** @param {string} work */
async function install(work) {
  for (const name of MANIFESTS) copyFileSync(new URL(`libraries/${name}`, import.meta.url), join(work, name));

  try {
    await run("npm", ["ci", "--ignore-scripts", "--no-audit", "--no-fund"], work);
  } catch (error) {
    throw new Error(
      "cannot download the runtime's libraries: install npm, and check its access to its registry. " +
        `Millrace's packages include the runtime, and need neither.\n${error}`,
      { cause: error },
    );
  }
}

/**
 * Returns the bundles by their names. They are made unless they are cached.
 * @param {string} cache @returns {Promise<Record<string, string>>}
 */
export async function bundledLibraries(cache) {
  const key = createHash("sha256");
  for (const name of ["libraries.mjs", "libraries/package-lock.json"]) key.update(readFileSync(new URL(name, import.meta.url)));

  const cached = join(cache, "libraries", `${key.digest("hex")}.json`);
  if (existsSync(cached)) return JSON.parse(readFileSync(cached, "utf8"));

  mkdirSync(join(cache, "libraries"), { recursive: true });
  const work = mkdtempSync(join(cache, "libraries", "work-"));
  try {
    await install(work);
    const esbuild = createRequire(join(work, "package.json"))("esbuild");

    /** @type {Record<string, string>} */
    const bundles = {};
    for (const [name, library] of Object.entries(LIBRARIES)) bundles[name] = await bundle(esbuild, library, work);

    // Another build may read the file at the same time.
    writeFileSync(join(work, "bundles.json"), JSON.stringify(bundles));
    renameSync(join(work, "bundles.json"), cached);
    return bundles;
  } finally {
    rmSync(work, { recursive: true });
  }
}
