// Compiles QuickJS and `native/` to a WebAssembly module. The module contains no JavaScript and no bridge, so it stays in the
// cache when those change.

import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { downloadCompiler, downloadEngine, run } from "./downloads.mjs";

export const NATIVE = fileURLToPath(new URL("../native", import.meta.url));

/** It must exceed the engine's own limit in `native/component.c`. */
const STACK_BYTES = 1280 * 1024;

const WASM_FLAGS = ["--target=wasm32-wasi", "-mexec-model=reactor", "-mbulk-memory", "-mnontrapping-fptoint"];

/** Returns the compiler's arguments for the engine. `native/engine.c` includes its main file. @param {string} folder */
export function engineArguments(folder) {
  const libraries = ["dtoa.c", "libregexp.c", "libunicode.c"].map((name) => join(folder, name));
  return ["-D_GNU_SOURCE", "-fno-strict-aliasing", "-funsigned-char", "-isystem", folder, ...libraries];
}

/** @param {string[]} sources @param {string} work @returns {Promise<string>} The module's path. */
async function compile(sources, work) {
  const engine = await downloadEngine(work);
  const zig = await downloadCompiler(work);

  const output = join(work, "engine.wasm");
  const flags = [...WASM_FLAGS, "-O2", "-g0", "-DNDEBUG", `-Wl,-z,stack-size=${STACK_BYTES}`];
  await run(zig, ["cc", ...flags, ...sources, ...engineArguments(engine), "-o", output]);
  return output;
}

/** Returns the module, which is compiled unless it is cached. @param {string} cache */
export async function engineModule(cache) {
  const names = readdirSync(NATIVE).filter((name) => name !== "fuzz.c");
  const files = names.sort().map((name) => join(NATIVE, name));
  const recipes = ["engine.mjs", "downloads.mjs"].map((name) => new URL(name, import.meta.url));
  const key = createHash("sha256");
  for (const file of [...files, ...recipes]) key.update(readFileSync(file));

  const cached = join(cache, "engines", `${key.digest("hex")}.wasm`);
  if (existsSync(cached)) return readFileSync(cached);

  // The compiler takes 350 MB, which may be too much for a temporary file system.
  mkdirSync(join(cache, "engines"), { recursive: true });
  const work = mkdtempSync(join(cache, "engines", "work-"));
  try {
    const sources = files.filter((file) => file.endsWith(".c"));
    renameSync(await compile(sources, work), cached);
  } finally {
    rmSync(work, { recursive: true });
  }
  return readFileSync(cached);
}
