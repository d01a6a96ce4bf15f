/** Amounts that users also type: sizes, counts and spans of time. What is written here reads back as the same number. */

type Units = readonly (readonly [name: string, size: number])[];

const SIZES: Units = [["TiB", 2 ** 40], ["GiB", 2 ** 30], ["MiB", 2 ** 20], ["KiB", 2 ** 10], ["B", 1]];
const SPANS: Units = [["d", 86_400_000], ["h", 3_600_000], ["min", 60_000], ["s", 1_000], ["ms", 1]];

function write(value: number, units: Units): string {
  const [name, size] = units.find(([, size]) => value >= size && value % size === 0) ?? units.at(-1) ?? ["", 1];
  return `${value / size} ${name}`;
}

function read(text: string, sizeOf: (unit: string) => number | undefined): number | null {
  const [, digits, unit = ""] = /^(\d+(?:\.\d+)?)\s*([a-z]*)$/.exec(text.trim().toLowerCase()) ?? [];
  const value = Math.round(Number(digits) * (sizeOf(unit) ?? Number.NaN));
  return Number.isSafeInteger(value) ? value : null;
}

/** 4294967296 → "4 GiB". */
export const writeSize = (bytes: number) => write(bytes, SIZES);

/** 604800000 → "7 d". */
export const writeSpan = (ms: number) => write(ms, SPANS);

/** Reads "4 GiB", "4gb", "4g" or a number of bytes. All units are powers of 1024, as on the command line. */
export function readSize(text: string): number | null {
  return read(text, (unit) => (/^(b?|[kmgt](i?b)?)$/.test(unit) ? 1024 ** "bkmgt".indexOf(unit[0] ?? "b") : undefined));
}

/** Reads "7 d" or "90min" as milliseconds. The unit is required. */
export function readSpan(text: string): number | null {
  return read(text, (unit) => SPANS.find(([name]) => name === unit)?.[1]);
}

export function readCount(text: string): number | null {
  return /^\s*\d+\s*$/.test(text) ? read(text, () => 1) : null;
}

const metered = new Intl.NumberFormat("en", { minimumFractionDigits: 2, maximumFractionDigits: 2 });

/** A metered amount: 1234.5 → "1,234.50". A little is not shown as nothing. */
export function formatMetered(value: number): string {
  if (value === 0) return "0";
  return value < 0.005 ? "<0.01" : metered.format(value);
}
