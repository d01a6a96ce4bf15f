import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { zip } from "./zip";

test("Python reads the archive, and finds its checksum right", () => {
  const text = "näme = 1\n".repeat(10_000);
  const read = "import io, sys, zipfile; sys.stdout.buffer.write(zipfile.ZipFile(io.BytesIO(sys.stdin.buffer.read())).read('a.toml'))";
  expect(execFileSync("python3", ["-c", read], { input: zip("a.toml", text), encoding: "utf8" })).toBe(text);
});
