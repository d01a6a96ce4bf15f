// Makes async functions fail if the script has an SDK from before they were supported. It would take a promise for a result.

const ADVICE = "this project's SDK does not support promises and async functions: run `millrace update-sdk`";

/** How that SDK calls a filter. */
const OLDER_FILTER = "Boolean(function_(record))";

/** The comments with which esbuild begins a module of a package or of the SDK, and any module. */
const OF_OTHERS = /^ {2}\/\/ \S*(?:node_modules|sdk\/javascript)\/\S+\.[cm]?js$/;
const MODULE = /^ {2}\/\/ \S+\.[cm]?[jt]sx?$/;

/** @returns {never} */
function refuse() {
  throw new TypeError(ADVICE);
}

/** Replaces an `await`. The async function would swallow an exception, so the event loop throws it too. */
function refuseLater() {
  const error = new TypeError(ADVICE);
  queueMicrotask(() => {
    throw error;
  });
  throw error;
}

/** @param {any} result */
const isKept = (result) => (typeof result?.then === "function" ? refuse() : Boolean(result));

/**
 * Returns a script in which each such mistake fails when it is reached. Positions stay as they are.
 * @param {string} script @param {import("./source-map.js").SourceMap} map
 */
export function guardOlderScript(script, map) {
  // In QuickJS, `split` searches much faster than `includes`.
  const has = (/** @type {string} */ text) => script.split(text, 2).length === 2;
  if (!has(OLDER_FILTER)) return script;

  Object.defineProperty(Promise.prototype, "toJSON", { value: refuse, configurable: true });
  Object.defineProperties(globalThis, { $aw: { value: refuseLater }, $refuse: { value: refuse }, $isKept: { value: isKept } });

  let isOwn = true;
  const guarded = (/** @type {string} */ line, /** @type {number} */ number) => {
    if (MODULE.test(line)) isOwn = !OF_OTHERS.test(line);
    if (!isOwn) return line;
    // The source map tells the keyword from the same word in a string.
    const awaited = line.replace(/(?<!for )\bawait /g, (word, column) => (map.ownTokenAt(number, column) ? "$aw()+" : word));
    return awaited.replaceAll("__async(", () => "$refuse(");
  };
  const filtered = script.replace(OLDER_FILTER, () => "$isKept(function_(record))");
  return has("await ") || has("__async(") ? filtered.split("\n").map(guarded).join("\n") : filtered;
}
