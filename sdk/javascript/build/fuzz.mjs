// Compiles and runs `native/fuzz.c`. Needs Clang with its sanitizers, as `clang` or in CC: node fuzz.mjs [LIBFUZZER_ARGUMENT…]

import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { downloadEngine, run } from "./downloads.mjs";
import { NATIVE, engineArguments } from "./engine.mjs";

const SEED = {
  text: 'a "long" line\n\u0001 é € 😀 \ud83d',
  7: [0, -1.25, 1e21, 2 ** 53, true, false, null, {}, []],
  tagged: { "\ufdd0": ["object", { a: { "\ufdd0": ["date", null] } }, ["a", "b"], true] },
};

const work = mkdtempSync(join(tmpdir(), "millrace-fuzz-"));
try {
  const program = join(work, "fuzz");
  const sources = ["engine.c", "regexp.c", "reader.c", "writer.c", "copier.c", "fuzz.c"].map((name) => join(NATIVE, name));
  const engine = engineArguments(await downloadEngine(work));
  await run(process.env.CC ?? "clang", ["-g", "-fsanitize=fuzzer,address", ...sources, ...engine, "-o", program]);

  const seed = join(work, "seed.json");
  writeFileSync(seed, JSON.stringify(SEED));
  execFileSync(program, [`-seed_inputs=${seed}`, ...process.argv.slice(2)], { stdio: "inherit" });
} finally {
  rmSync(work, { recursive: true });
}
