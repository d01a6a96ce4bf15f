import { expect, it } from "vitest";
import { NO_WIRING, wiringArgs } from "./wiring";

it("blank fields add no arguments", () => {
  expect(wiringArgs({ ...NO_WIRING, key: "  " })).toEqual([]);
});

it("each field is one argument, even with spaces or quotes", () => {
  expect(wiringArgs({ from: " files://Ada's orders ", to: "stream:totals", key: "user", time: "at", window: "tumbling:1 min", recordSwitch: "--binary" })).toEqual([
    "--from", "files://Ada's orders", "--to", "stream:totals", "--key", "user", "--time", "at", "--window", "tumbling:1 min", "--binary",
  ]);
});
