// The host's clocks stand still while an application loads, but its timers must work.

import assert from "node:assert/strict";
import { test } from "node:test";

import { REPORTING, folderWith, resultInRuntime } from "./source.js";

test("while source loads, only waiting makes time pass for timers and performance.now()", (context) => {
  const probe = `
    const [began, date, signal] = [performance.now(), Date.now(), AbortSignal.timeout(15)];
    const seen = [];
    for (let round = 0; round < 2; round++) {
      await new Promise((resolve) => setTimeout(resolve, 10));
      seen.push([Math.round(performance.now() - began), Date.now() - date, signal.aborted]);
    }
    export default seen;`;

  const seen = resultInRuntime(folderWith(context, { ...REPORTING, "probe.mjs": probe }));
  assert.deepEqual(seen, [
    [10, 0, false],
    [20, 0, true],
  ]);
});
