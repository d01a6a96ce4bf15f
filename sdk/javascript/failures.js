// The texts of failures. They have all stack frames: the runtime or the test helper leaves out those that are not the user's.

/** Maximum length of the record that a failure shows. */
const SHOWN_CHARS_MAX = 500;

const RUNTIME_FRAME = /millrace:sdk\/|\(native\)$/;

/** The errors of QuickJS and V8 about a BigInt in place of a number. */
const BIGINT_MISTAKE = /bigint.* to (?:a )?number|mix BigInt|serialize a BigInt|BigInt are forbidden/i;
const BIGINT_ADVICE =
  "JSON integers from 2^53 upwards are read as BigInt, which keeps all their digits. " +
  "Use Number(value) to calculate with one, and String(value) before JSON.stringify";

/** An error that has its final text. */
export class Failure {
  /** @param {string} text */
  constructor(text) {
    this.text = text;
  }
}

/** A replacer for the values that JSON lacks. @param {string} _ @param {unknown} value */
export function readable(_, value) {
  if (value instanceof Map || value instanceof Set || value instanceof Uint8Array) return [...value];
  if (typeof value === "bigint") return `${value}n`;
  return typeof value === "number" && !Number.isFinite(value) ? String(value) : value;
}

/** Returns a value as a message shows it. @param {unknown} value */
export function shown(value) {
  try {
    const text = JSON.stringify(value, readable) ?? String(value);
    return text.length > SHOWN_CHARS_MAX ? `${text.slice(0, SHOWN_CHARS_MAX).replace(/[\ud800-\udbff]$/, "")}…` : text;
  } catch {
    return "(it cannot be shown)";
  }
}

/** Returns the frames of an error's stack, without those that its message quotes. @param {Error} error */
export function framesOf(error) {
  const stack = String(error.stack ?? "");
  const heading = `${error.name}: ${error.message}`;
  const lines = stack.slice(stack.startsWith(heading) ? heading.length : 0).split("\n");
  return lines.filter((line) => /^\s+at /.test(line));
}

/** @param {unknown} error */
export function described(error) {
  if (error instanceof Failure) return error.text;
  if (!(error instanceof Error)) return `the function threw ${shown(error)}`;
  const cause = error.cause instanceof Error ? [`Caused by ${error.cause.name}: ${error.cause.message}`] : [];
  const advice = error instanceof TypeError && BIGINT_MISTAKE.test(error.message) ? [BIGINT_ADVICE] : [];
  return [`${error.name}: ${error.message}`, ...framesOf(error), ...cause, ...advice].join("\n");
}

/** @typedef {(error: unknown, what: string, value: unknown) => Failure} Blame Adds to an error what has caused it. */

/**
 * Notes where the builder adds a step: the error about a result that is refused has no frame of the user's.
 * @returns {Blame}
 */
export function blameHere() {
  const here = new Error();
  return (error, what, value) => {
    if (error instanceof Failure) return error;

    // The steps of a file that is only a function are added by the runtime's own code.
    const frames = framesOf(here);
    const place = frames.every((frame) => RUNTIME_FRAME.test(frame)) ? [] : ["The step was added", ...frames];
    return new Failure([described(error), `The ${what}: ${shown(value)}`, ...place].join("\n"));
  };
}
