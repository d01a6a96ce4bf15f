// The result of a builder: steps for the core (`sdk/core/src/plan.rs`), which refer to the functions by their numbers.

import { check, opening } from "./calls.js";
import { Link } from "./chains.js";
import { checking } from "./checks.js";
import { shown } from "./failures.js";
import { checkCreated, checkedOptions } from "./options.js";

const STATEFUL = ["fold", "processKeyed", "coProcess", "window", "coGroup", "intervalJoin"];
/** A fold is not among them: it encodes its state for every record anyway, and the bridge adds the key's exact text. */
const STARTING_CHAINS = ["process", "processKeyed", "coProcess", "window", "coGroup"];

/** Returns a format, if it is among these. @param {string} given @param {string[]} formats */
export function oneOf(given, formats) {
  if (formats.includes(given)) return given;
  throw new TypeError(`there is no format ${shown(given)} here: use one of ${formats.join(", ")}`);
}

export class Plan {
  /** @type {object[]} */
  steps = [];
  /** @type {string | undefined} */
  name;

  /** @param {import("./values.js").Values} values @param {Plan} [outer] Has the functions of an operator's plan. */
  constructor(values, outer) {
    this.values = values;
    /** @type {import("./calls.js").Functions} */
    this.functions = outer?.functions ?? [];
    /** The steps that have keys or states. @type {{ does: object, check?: number }[]} */
    this.checked = outer?.checked ?? [];
  }

  /** Returns all functions. The checks come last, since the host knows a custom connector by its function's number. */
  finish() {
    for (const step of this.checked) {
      const [{ of, with: other }] = Object.values(step.does);
      const hasOwnKeys = [of, other].some((keyed) => typeof keyed === "object" && keyed.by === undefined);
      step.check = this.register(checking(this.values, hasOwnKeys));
    }
    return this.functions;
  }

  /** @param {import("./calls.js").Wrapped | Link} function_ */
  register(function_) {
    return this.functions.push(function_) - 1;
  }

  /** Registers a function that runs in chains. @param {import("./calls.js").User} function_ @param {Link["convert"]} [convert] */
  link(function_, convert) {
    check(function_);
    return this.register(new Link(function_, this.values.edition, convert));
  }

  /** @param {object} does @param {any} [about] */
  add(does, about, hasEnd = false) {
    const { uid, name, parallelism, open, ...others } = checkedOptions(about, this.values);
    if (![uid, name].every((text) => typeof (text ?? "") === "string"))
      throw new TypeError("a uid and a name have to be strings");
    if (!Number.isInteger(parallelism ?? 1) || parallelism < 0 || parallelism >= 2 ** 32) {
      throw new TypeError(`a parallelism has to be a positive integer, but is ${shown(parallelism)}`);
    }
    // Older programs may have such options, which never did anything.
    const [unknown] = this.values.isExact || this.values.edition >= 2027 ? Object.keys(others) : [];
    if (unknown) throw new TypeError(`this operator has no option '${unknown}'`);
    const isOpened = this.values.isExact ? open !== undefined : typeof open === "function";
    const opener = isOpened ? this.register(opening(open)) : undefined;
    const startsChain = STARTING_CHAINS.some((kind) => kind in does);
    const step = { does, uid, name, parallelism, open: opener, startsChain, hasEnd };
    if (STATEFUL.some((kind) => kind in does)) this.checked.push(step);
    return this.steps.push(step) - 1;
  }

  /** Returns the fields of a source or sink. @param {any} given @param {"source" | "sink"} kind */
  connector(given, kind) {
    if (typeof given?.connector !== "string") {
      throw new TypeError(`${shown(given)} is not a source or sink: use streams, files, kafka, native, customSource or customSink`);
    }
    checkCreated(given, this.values);
    const { connector, records, options } = given;
    if (!records?.kafka) oneOf(records, ["text", "json", "csv", "bytes", "fields"]);
    if (records === "bytes" || records.kafka) this.values.keepsBytes = true;
    if (!given.calls) return { connector, records, options };
    if (given.kind !== kind) throw new TypeError(`this needs a ${kind}, but got a custom ${given.kind}`);
    return { connector, records, options, function: this.register(given.calls(this.values)) };
  }
}
