import { expect, test } from "vitest";
import type { PreviewVerdict } from "../../api/types";
import { verdictOf } from "./verdict";

function toneOf(verdict: PreviewVerdict, runningPasses: boolean, newPasses: boolean, isRepair = true): string {
  const result = (passed: boolean) => ({ passed, errors: [], output: [], log: [], cpuMs: 0, notes: [] });
  return verdictOf({ verdict, running: result(runningPasses), new: result(newPasses) }, isRepair).tone;
}

test("a fix is a success only if the sample has made the running version fail", () => {
  expect(toneOf("different", false, true)).toBe("ok");
  expect(toneOf("same", false, true)).toBe("ok");
  expect(toneOf("same", false, false)).toBe("bad");
  expect(toneOf("same", true, true)).toBe("warn");
  expect(toneOf("unchecked", false, true)).toBe("warn");
  expect(toneOf("same", true, true, false)).toBe("ok");
});
