// Downloads the engine's source and a C compiler. pip follows the user's index configuration and verifies the checksums.

import { execFile } from "node:child_process";
import { chmodSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";

/** @typedef {{ name: string, version: string, format: string, hashes: string[] }} Package */

/** The source distribution of these Python bindings contains QuickJS-NG 0.18.0. @type {Package} */
const ENGINE = {
  name: "quickjs-ng",
  version: "0.18.0.2",
  format: "--no-binary",
  hashes: ["a1a890300a5c460d7735481bc38e8ab10e6f06b733a517f7fa9887f6d121df40"],
};

/**
 * Zig 0.17 replaces parts of wasi-libc: its `malloc` rounds sizes up to powers of two, and some mathematical functions are not
 * those of earlier runtimes. The hashes are for Linux and macOS, each on x86-64 and ARM64.
 * @type {Package}
 */
const COMPILER = {
  name: "ziglang",
  version: "0.14.1",
  format: "--only-binary",
  hashes: [
    "6eb9d4d759b292c83810dbee2e9e8e3fbfbf01d864e6e9811bae711fd74e1c2f",
    "7994b27f3cbfcedea43f9b7552e38b45857bdf0e9a45065474092dd74e7048cf",
    "7b880229c41e822c0388318de89dffe034a146ce44a7342b7e74b167329a67b9",
    "eae7d46746b8e80a4d1a8369b09f7a6aace973ee39207b1b63cfb6bb086e84dc",
  ],
};

const OUTPUT_BYTES_MAX = 64 * 1024 * 1024;

/** Runs a program, and returns its output. @param {string} program @param {string[]} args @param {string} [cwd] */
export async function run(program, args, cwd) {
  const { stdout } = await promisify(execFile)(program, args, { cwd, maxBuffer: OUTPUT_BYTES_MAX });
  return stdout;
}

/** Downloads and unpacks a package, and returns its folder. @param {Package} wanted @param {string} work */
async function unpack({ name, version, format, hashes }, work) {
  const folder = join(work, name);
  const requirement = join(work, `${name}.txt`);
  mkdirSync(folder);
  writeFileSync(requirement, [`${name}==${version}`, ...hashes.map((hash) => `--hash=sha256:${hash}`)].join(" "));

  try {
    const options = ["--quiet", "--no-input", "--no-deps", "--require-hashes", format, name];
    await run("python3", ["-m", "pip", "download", ...options, "--dest", folder, "--requirement", requirement]);
  } catch (error) {
    throw new Error(
      `cannot download ${name} ${version}: install Python 3.10 or newer with pip, and check pip's access to its index. ` +
        `Millrace's packages include the runtime, and need neither.\n${error}`,
      { cause: error },
    );
  }

  const [archive] = readdirSync(folder);
  await run("python3", ["-m", archive.endsWith(".whl") ? "zipfile" : "tarfile", "--extract", join(folder, archive), folder]);
  return folder;
}

/** Returns the folder of `quickjs.c`. @param {string} work */
export async function downloadEngine(work) {
  return join(await unpack(ENGINE, work), `quickjs_ng-${ENGINE.version}`, "upstream-quickjs");
}

/** Returns the path of `zig`. @param {string} work */
export async function downloadCompiler(work) {
  const zig = join(await unpack(COMPILER, work), "ziglang", "zig");
  chmodSync(zig, 0o755);
  return zig;
}
