// The arguments of a run, given after `--` on the command line.

export class Args {
  /** @type {Set<string>} */
  asked = new Set();
  #given;

  /** @param {Record<string, (string | null)[]>} given */
  constructor(given) {
    this.#given = given;
  }

  /** @param {string} name @returns {string[]} */
  all(name) {
    this.asked.add(name);
    return (this.#given[name] ?? []).map((value) => {
      if (value === null) throw new Error(`argument --${name} needs a value`);
      return value;
    });
  }

  /** @param {string} name @param {string} [otherwise] @returns {string} */
  get(name, otherwise) {
    const values = this.all(name);
    if (values.length > 1) throw new Error(`argument --${name} is given more than once`);
    const value = values[0] ?? otherwise;
    if (value === undefined) throw new Error(`argument --${name} is missing`);
    return value;
  }

  /** @param {string} name @param {number} [otherwise] @returns {number} */
  number(name, otherwise) {
    const value = this.get(name, otherwise === undefined ? undefined : String(otherwise));
    const number = Number(value);
    if (value.trim() === "" || Number.isNaN(number)) throw new Error(`argument --${name} is '${value}', which is not a number`);
    return number;
  }

  /** @param {string} name */
  has(name) {
    this.asked.add(name);
    return name in this.#given;
  }

  /** The names of the arguments that were given, and that the application has not read so far. */
  get unasked() {
    return Object.keys(this.#given).filter((name) => !this.asked.has(name));
  }

  get inputs() {
    const inputs = this.all("input");
    if (inputs.length === 0) throw new Error("argument --input is missing; give it once for each path");
    return inputs;
  }

  get output() {
    return this.get("output");
  }
}
