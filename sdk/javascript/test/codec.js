// Seeded uses of the native codec. `platform.test.js` compares their results with those of Node.js, which has no such codec.

import { exactValues } from "../exact.js";
import { thaw, thawedCopy } from "../tags.js";
import { jsonValues } from "../values.js";
import { randomValue } from "./samples.js";

const LETTERS = [...'ab "\\/\n\t\b\f\r\0\x1f\x7f\x80éÿ€\u2028😀', "Ã©", "\ud83d", "\ude00", "a longer run of letters"];
const NAMES = ["a", "b", "id", "", "é", "Ã©", "0", "7", "07", "-1", "4294967294", "4294967295", "__proto__", "toJSON", "\ufdd0"];
const NOISE = [...'"\\,:[]{}-+.e0 \n\t\0é', "", "\\u00E9", "\\ud83d\\ude00", "\\u12", "\\/", "null", '"a":1,', "1E+2"];

function randomNumber({ below, pick, some }) {
  const digits = () => below(10) + some(pick([2, 18]), () => below(10)).join("");
  const edge = pick([0, 2 ** 31, 2 ** 32, 2 ** 53, 1e15, 1e21]) - below(2);
  return pick([1, -1]) * Number(pick([edge, digits(), `${digits()}.${digits()}`, `${digits()}e${below(640) - 330}`]));
}

/** Mostly plain data. */
function randomData(random, depth = 3) {
  const { below, pick, some } = random;
  const inner = () => randomData(random, depth - 1);
  const text = () => some(6, () => pick(LETTERS)).join("");
  const object = () => Object.fromEntries(some(5, () => [pick(below(3) ? ["a", "b", "c"] : NAMES), inner()]));
  if (depth === 0) return pick([text, () => randomNumber(random), () => pick([true, false, null])])();
  if (below(8) > 0) return pick([object, object, () => some(4, inner), () => randomData(random, 0)])();

  return pick([
    () => randomValue(random, 1),
    () => ({ ...object(), b: undefined }),
    () => Array(2).fill(object()),
    () => Object.freeze(object()),
    () => Object.defineProperty(object(), "hidden", { value: 1 }),
    () => Object.assign([1], { length: 3 }),
    // The engine keeps a long concatenation in parts.
    () => text().repeat(100) + text().repeat(100),
    () => Array.from({ length: 96 + below(8) }).reduce((nested) => [nested], 1),
    () => {
      const shortened = object();
      delete shortened.a;
      return shortened;
    },
  ])();
}

export const CODEC_USES = {
  jsonWriting: (random) => JSON.stringify(randomData(random)),

  jsonReading(random) {
    const text = JSON.stringify([randomData(random)], null, random.pick([0, 0, "\t"]));
    if (random.below(2)) return JSON.parse(text);

    const at = random.below(text.length + 1);
    return JSON.parse(text.slice(0, at) + random.pick(NOISE) + text.slice(at + random.below(2)));
  },

  copying(random) {
    const values = random.pick([exactValues, exactValues, jsonValues])();
    const value = randomData(random);
    const frozen = values.record(value);
    const copies = [thawedCopy(frozen), thaw(values.record(value)), values.kept(value)];
    return [frozen, values.key(value), values.state(value), copies, copies.map((copy) => copy === value)];
  },

  isoTimes({ below, pick, some }) {
    const field = (limit) => String(below(limit)).padStart(2, "0");
    const day = `${pick(["00", "19", "20", "21", "99"])}${pick(["00", field(100)])}-${field(14)}-${field(33)}`;
    const fraction = pick(["", `.${some(11, () => below(10)).join("")}`]);
    const zone = pick(["", "Z", `${pick(["+", "-"])}${field(25)}:${field(61)}`]);
    const text = below(8) ? `${day}${pick(["T", "T", " "])}${field(25)}:${field(61)}:${field(61)}${fraction}${zone}` : day;
    return [text, Date.parse(text)];
  },
};
