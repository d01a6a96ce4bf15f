/** Says in one sentence what a preview has found. */
import type { PreviewVerdict, VersionPreview } from "../../api/types";

interface Verdict {
  tone: "ok" | "info" | "warn" | "bad";
  text: string;
}

const VERDICTS: Record<PreviewVerdict, Verdict> = {
  same: { tone: "ok", text: "Both versions have the same output on the sample." },
  different: { tone: "info", text: "The output differs on the sample." },
  fails: { tone: "bad", text: "The new version fails on the sample." },
  unchecked: { tone: "warn", text: "The versions could not be compared." },
};

/** The cluster's verdict compares only the output. For a repair, what counts is whether the failure is gone. */
export function verdictOf({ verdict, running, new: fresh }: Pick<VersionPreview, "verdict" | "running" | "new">, isRepair: boolean): Verdict {
  if (verdict === "fails") return VERDICTS.fails;
  if (!running.passed && !fresh.passed) return { tone: "bad", text: "The new version also fails on the sample." };
  if (!running.passed && verdict !== "unchecked") return { tone: "ok", text: "The new version gets past the failure." };
  if (isRepair && running.passed) return { tone: "warn", text: "The running version does not fail on this sample, so the fix is unchecked." };
  return VERDICTS[verdict];
}
