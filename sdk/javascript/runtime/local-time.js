// Makes dates follow the local time zone. The engine knows only UTC, and its hook for other zones is wrong near a change of
// summer time, so these methods shift a date and use the engine's methods for UTC. Without a zone, the engine's own remain.

const EngineDate = Date;
/** @type {any} */
const prototype = EngineDate.prototype;
const { getTime, setTime } = prototype;

const DAY_MS = 86_400_000;
const TIME_MS_MAX = 8.64e15;
/** 400 years, after which the calendar repeats. */
export const CYCLE_MS = 146_097 * DAY_MS;

const SETTABLE = ["FullYear", "Month", "Date", "Hours", "Minutes", "Seconds", "Milliseconds"];

/** Returns how far the local zone is ahead of UTC at a time. Undefined for UTC. @type {((ms: number) => number) | undefined} */
let offsetMsAt;

export let hasLocalZone = false;

/**
 * Returns the time at which local clocks show `localMs`. If they skip it or show it twice, the offset before the change counts.
 * @param {number} localMs
 */
export function fromLocal(localMs) {
  if (!offsetMsAt) return localMs;
  if (!(Math.abs(localMs) <= TIME_MS_MAX + DAY_MS)) return NaN;

  const before = offsetMsAt(localMs - DAY_MS);
  if (offsetMsAt(localMs - before) === before) return localMs - before;

  const after = offsetMsAt(localMs + DAY_MS);
  return localMs - (offsetMsAt(localMs - after) === after ? after : before);
}

/** @param {Date} date */
function offsetMsOf(date) {
  const ms = getTime.call(date);
  return Number.isNaN(ms) ? NaN : (offsetMsAt?.(ms) ?? 0);
}

/** Returns a date whose fields in UTC are the local ones of `date`. @param {Date} date */
const shifted = (date) => new EngineDate(getTime.call(date) + offsetMsOf(date));

/** Returns an offset as `+HHMM`. @param {number} offsetMs */
export function offsetText(offsetMs) {
  const minutes = Math.trunc(Math.abs(offsetMs) / 60_000);
  const digits = String(Math.trunc(minutes / 60) * 100 + (minutes % 60)).padStart(4, "0");
  return (offsetMs < 0 ? "-" : "+") + digits;
}

/** @type {Record<string, (this: Date, ...given: unknown[]) => unknown>} */
const localMethods = {
  getTimezoneOffset() {
    // Adding zero turns -0 into 0.
    return Math.trunc(-offsetMsOf(this) / 60_000) + 0;
  },
};

for (const name of [...SETTABLE.map((field) => `get${field}`), "getDay", "getYear", "toDateString"]) {
  const get = prototype[name];
  localMethods[name] = function () {
    return get.call(shifted(this));
  };
}

for (const field of [...SETTABLE, "Year"]) {
  const set = prototype[`set${field}`];
  localMethods[`set${field}`] = function (...given) {
    return setTime.call(this, fromLocal(set.apply(shifted(this), given)));
  };
}

const engineMethods = Object.fromEntries(Object.keys(localMethods).map((name) => [name, prototype[name]]));

// Other modules build on these, so they are replaced only once.
for (const name of ["toString", "toTimeString", "toLocaleString", "toLocaleDateString", "toLocaleTimeString"]) {
  const inUtc = prototype[name];
  /** @this {Date} */
  prototype[name] = function () {
    if (!offsetMsAt) return inUtc.call(this);
    return inUtc.call(shifted(this)).replace("GMT+0000", `GMT${offsetText(offsetMsOf(this))}`);
  };
}

/** Sets the local zone. @param {((ms: number) => number) | undefined} offsets */
export function followOffsets(offsets) {
  if (offsets || hasLocalZone) Object.assign(prototype, offsets ? localMethods : engineMethods);
  offsetMsAt = offsets;
  hasLocalZone = offsets !== undefined;
}
