// Uses of `node:util`, `assert`, `path`, `querystring` and `url`.

import assert from "node:assert";
import { Buffer } from "node:buffer";
import path from "node:path";
import querystring from "node:querystring";
import url from "node:url";
import util from "node:util";

import { attempt, settled, text } from "./inputs.js";

class Order {
  id = 7;
}

const ATOMS = [0, -0, 1.5, NaN, 2n, "", "it's", "a\nb", null, undefined, true];

function value(random, depth = 3) {
  const { below, pick, some } = random;
  const inner = () => value(random, depth - 1);
  if (depth === 0) return pick(ATOMS);
  return pick([
    () => pick(ATOMS),
    () => some(3, inner),
    () => Object.fromEntries(some(3, () => [pick(["a", "b-c", "7"]), inner()])),
    () => new Map(some(2, () => [inner(), inner()])),
    () => new Set(some(2, inner)),
    () => new Date(below(2)),
    () => Buffer.from([below(2)]),
    () => Float64Array.of(below(2)),
    () => pick([new Order(), /a/g, Object(1), Object.create(null), new ArrayBuffer(1), Order, value]),
  ])();
}

const pathText = ({ pick, some }) => some(5, () => pick(["/", "/", "a", "b.txt", "..", ".", ".x", "\\", "c.tar.gz"])).join("");

/** The tests that every supported Node.js has. */
const TYPE_TESTS = Object.keys(util.types).filter((name) => !/Proxy|Float16|EventTarget/.test(name));

export const USES = {
  inspecting(random) {
    const options = random.pick([
      undefined,
      { depth: null },
      { depth: 0 },
      { breakLength: Infinity, sorted: true },
      { compact: false },
    ]);
    const inspected = value(random);
    const custom = { [util.inspect.custom]: () => "custom" };
    const error = util.inspect(new RangeError("too far")).split("\n")[0];
    return [util.inspect([inspected, custom], options).replace(/\[?byteLength\]?/g, ""), error];
  },

  formatting({ pick, some }) {
    const format = some(4, () => pick(["%s", "%d", "%i", "%f", "%O", "%%", "%c", " x"])).join("");
    return [util.format(format, ...some(4, () => pick([...ATOMS, [1], { a: "b" }]))), util.format("%j", { a: [1] })];
  },

  equality(random) {
    const [one, other] = [value(random, 1), value(random, 1)];
    const methods = ["equal", "strictEqual", "deepStrictEqual", "notDeepStrictEqual"];
    return [
      [util.isDeepStrictEqual(one, other), util.isDeepStrictEqual([new Map([[1, one]])], [new Map([[1, one]])])],
      methods.map((name) => attempt(() => assert[name](one, other))),
      [attempt(() => assert(one)), attempt(() => assert.throws(() => assert.match("a", /b/), { code: "ERR_ASSERTION" }))],
    ];
  },

  types(random) {
    const others = [
      new Error("a"),
      Promise.resolve(),
      async () => {},
      new WeakMap(),
      new Map().keys(),
      new DataView(new ArrayBuffer(1)),
    ];
    const tested = random.pick([value(random, 1), random.pick(others)]);
    return TYPE_TESTS.filter((name) => util.types[name](tested)).sort();
  },

  promisifying({ pick }) {
    const double = async (number) => (number ? 2 * number : Promise.reject(pick([null, new RangeError("zero")])));
    return settled(util.promisify(util.callbackify(double))(pick([0, 4])));
  },

  paths(random) {
    const [one, other] = [pathText(random), pathText(random)];
    return [
      ["normalize", "dirname", "basename", "extname", "isAbsolute", "parse"].map((name) => path[name](one)),
      [path.join(one, other), path.resolve("/base", one, other), path.posix.relative(`/${one}`, `/${other}`)],
      [
        path.basename(one, ".txt"),
        path.format(path.parse(one)),
        path.format({ name: "a", ext: "txt" }),
        attempt(() => path.join(1)),
      ],
    ];
  },

  queries(random) {
    const { pick, some } = random;
    const query = some(9, () => pick(["a", "b", "=", "&", "+", "%20", "%C3%A9", "%C3", "%", ";", "é", "__proto__"])).join("");
    const fields = { [text(random)]: text(random), list: some(2, () => pick(ATOMS)), object: {} };
    return [
      [querystring.parse(query), querystring.parse(query, ";", "+", { maxKeys: 2 }), querystring.unescape(query)],
      attempt(() => querystring.stringify(fields)),
    ];
  },

  urls({ pick }) {
    const address =
      pick(["http://u:p@Example.com:81", "https://bücher.de", "", "file://"]) + pick(["/a/b c", "/"]) + pick(["?x=1&x=2#h", ""]);
    const parsed = url.parse(address, true);
    return [
      [
        Object.keys(parsed)
          .sort()
          .map((name) => parsed[name]),
        url.format(parsed),
        url.resolve(address, "../d"),
        url.format(new url.URL("http://a/b?c#d")),
      ],
      [url.fileURLToPath("file:///a%20b/c"), url.pathToFileURL("/a b/#c").href, url.domainToASCII("bücher.de")],
    ];
  },
};
