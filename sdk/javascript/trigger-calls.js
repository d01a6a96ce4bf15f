// Passes the events of a window to a trigger of the application, one in each call.

import { check, stateOf, windowOf } from "./calls.js";
import { blameHere, shown } from "./failures.js";
import { awaited } from "./promises.js";
import { isProcessingTime, timeMs } from "./windows.js";

const METHODS = {
  element: "onElement",
  eventTime: "onEventTime",
  processingTime: "onProcessingTime",
  merge: "onMerge",
  clear: "clear",
};
const RESULTS = ["continue", "fire", "purge", "fireAndPurge"];

/** The end of the input. The core's last millisecond is rounded to it. */
const END_MS = 2 ** 63;

/** @param {number | null} time */
const fromCore = (time) => (time !== null && time >= END_MS ? Infinity : time);

/** @param {any} event @param {unknown} state @param {unknown[][]} timers Gets the changes. */
function contextOf({ window, time, watermark, now }, state, timers) {
  const changing =
    (/** @type {boolean} */ isSet) =>
    (/** @type {unknown} */ at, clock = "event") =>
      void timers.push([isProcessingTime(clock) ? "processing" : "event", at === Infinity ? END_MS : timeMs(at), isSet]);
  const times = { timestamp: fromCore(time ?? null), watermark: fromCore(watermark), now };
  return { window: windowOf(window), ...times, state, setTimer: changing(true), deleteTimer: changing(false) };
}

/**
 * @param {any} trigger @param {import("./values.js").Values} values @param {boolean} isMerged Whether its windows are.
 * @returns {import("./calls.js").Wrapped}
 */
export function triggering(trigger, values, isMerged) {
  if (typeof trigger?.onElement !== "function")
    throw new TypeError("triggers.custom() needs an object with the method onElement");
  if (isMerged && !trigger.onMerge) throw new TypeError("a trigger of session windows needs the method onMerge");
  check(...Object.values(METHODS).flatMap((name) => trigger[name] ?? []));
  const blame = blameHere();
  return (event, call) => {
    const name = METHODS[/** @type {keyof typeof METHODS} */ (event.on)];
    const [record, states] = [call.thaw(event.record), event.states.map((/** @type {unknown} */ state) => stateOf(state, call))];
    /** @type {unknown[][]} */
    const timers = [];
    const context = contextOf(event, name === "onMerge" ? undefined : states[0], timers);
    const given = { onElement: [record], onMerge: [states], clear: [] }[name] ?? [context.timestamp];
    const reply = (/** @type {unknown} */ found) => {
      const result = name === "onMerge" || name === "clear" ? "continue" : (found ?? "continue");
      if (!RESULTS.some((known) => known === result)) {
        throw new TypeError(`${name}() has to return one of ${RESULTS.join(", ")} or nothing, but returned ${shown(found)}`);
      }
      return { result, state: context.state === undefined || name === "clear" ? null : values.state(context.state), timers };
    };
    const blamed = (/** @type {unknown} */ error) =>
      name === "onElement" ? blame(error, "record", record) : blame(error, "window", context.window);
    return awaited(() => trigger[name]?.(...given, context), call, reply, blamed);
  };
}
