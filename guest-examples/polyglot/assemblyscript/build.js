// Compiles long.ts and renames its functions, because AssemblyScript cannot express the contract's names.

import { mkdirSync, writeFileSync } from "node:fs";

import asc from "assemblyscript/asc";
import binaryen from "binaryen";

const FUNCTIONS = ["open", "process", "poll", "timers", "turn", "watermark", "preBarrier", "flush", "finish"];

let compiled;
const { error, stderr } = await asc.main(
  ["assemblyscript/long.ts", "--outFile", "long.wasm", "-O3", "--runtime", "minimal", "--use", "abort="],
  { writeFile: (_, content) => { compiled = content; } },
);
if (error) throw new Error(stderr.toString() || error.message);

const module = binaryen.readBinary(compiled);
for (const name of FUNCTIONS) {
  const { value } = binaryen.getExportInfo(module.getExport(name));
  module.removeExport(name);
  const contractName = name.replace(/[A-Z]/, (letter) => `-${letter.toLowerCase()}`);
  module.addFunctionExport(value, `millrace:app/operator@0.4.0#${contractName}`);
}
mkdirSync("target", { recursive: true });
writeFileSync("target/long.wasm", module.emitBinary());
