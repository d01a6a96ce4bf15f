// Sorts as Node.js does, also with a comparator such as `(a, b) => (a > b ? 1 : -1)`, which never returns 0. Node.js asks only
// whether a later item is less than an earlier one, or in a typed array whether the earlier one is greater.

const { sort: engineSort } = Array.prototype;

/** @param {unknown[]} items @param {Function} compare */
function sorted(items, compare) {
  const places = items.map((_, at) => at);
  engineSort.call(places, (one, other) =>
    one > other ? (compare(items[one], items[other]) < 0 ? -1 : 1) : compare(items[other], items[one]) < 0 ? 1 : -1,
  );
  return places.map((at) => items[at]);
}

/** Returns the methods `sort` and `toSorted` for a kind of arrays. @param {any} prototype */
export function sortMethods({ sort, toSorted, slice }) {
  const methods = {
    /** @this {any} @param {unknown} compare */
    sort(compare) {
      if (typeof compare !== "function") return sort.call(this, compare);
      const { length } = this;
      const items = [];
      for (let at = 0; at < length; at++) if (this[at] !== undefined) items.push(this[at]);
      const reversed = (/** @type {unknown} */ later, /** @type {unknown} */ earlier) => -compare(earlier, later);
      const ordered = sorted(items, ArrayBuffer.isView(this) ? reversed : compare);
      // The engine puts `undefined` and holes last.
      if (items.length < length) sort.call(this, () => 0);
      for (let at = 0; at < ordered.length; at++) this[at] = ordered[at];
      return this;
    },
    /** @this {any} @param {unknown} compare */
    toSorted(compare) {
      if (typeof compare !== "function") return toSorted.call(this, compare);
      return methods.sort.call(ArrayBuffer.isView(this) ? slice.call(this) : Array.from(this), compare);
    },
  };
  return methods;
}
