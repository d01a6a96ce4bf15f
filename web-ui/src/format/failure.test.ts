import { expect, it } from "vitest";
import { parseFailure } from "./failure";

it("a failure is split into its cause, details, frames and remedy", () => {
  const lines = [
    "MR-TRAP: the guest panicked: at record 1000",
    "The record: 1000",
    "Location: operator \"breaks\", call `process`",
    "\tat faulty.wasm!faulty[6b359784557da149]::fail",
    "\tat faulty.wasm!millrace:app/operator@0.3.0#process",
    "What to do: look at the innermost frames",
  ];
  expect(parseFailure(lines.join("\n"), "MR-TRAP")).toEqual({
    cause: "the guest panicked: at record 1000",
    details: ["The record: 1000", "Location: operator \"breaks\", call `process`"],
    frames: [
      { place: "faulty.wasm", name: "faulty::fail" },
      { place: "faulty.wasm", name: "millrace:app/operator@0.3.0#process" },
    ],
    remedy: "look at the innermost frames",
  });
});

it("the cause keeps its code unless the page already shows it", () => {
  const text = "MR-TASKMANAGER-LOST: the TaskManager at noon is gone";
  expect(parseFailure(text)).toEqual({ cause: text, details: [], frames: [], remedy: null });
});

it("a remedy may span several lines", () => {
  expect(parseFailure("no access\nWhat to do: run\n  GRANT SELECT").remedy).toBe("run\n  GRANT SELECT");
});
