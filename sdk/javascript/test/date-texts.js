// Seeded texts that are dates, or nearly.

const NUMBERS = [
  "0",
  "1",
  "01",
  "2",
  "07",
  "12",
  "13",
  "24",
  "29",
  "31",
  "32",
  "49",
  "50",
  "59",
  "60",
  "99",
  "100",
  "0530",
  "1969",
  "2024",
  "0001",
];
const WORDS = [
  "Jan",
  "february",
  "SEPT",
  "Dec.",
  "Mon",
  "Tuesday",
  "am",
  "PM",
  "T",
  "t",
  "Z",
  "UTC",
  "GMT",
  "EST",
  "pdt",
  "CET",
  "at",
  "März",
  "(a (b))",
  "(",
];
const MARKS = [..."   --//::.,+)\t\u00a0_"];

export function dateText({ below, pick, some }) {
  const digits = (limit, length = 2) => `${below(limit)}`.padStart(pick([length, length, length, 1]), "0");
  const year = () =>
    pick([`${1900 + below(200)}`, digits(100), digits(10_000, 4), pick(["+275760", "-000001", "-000000", "-271821"])]);
  const month = () => pick(["Jan", "Feb", "march", "Sept", "DEC"]);
  const day = pick([
    () => `${year()}-${digits(14)}-${digits(33)}`,
    () => `${1900 + below(200)}-${digits(13)}-${digits(32)}`,
    () => `${year()}${pick(["", `-${digits(13)}`])}`,
    () => [digits(14), digits(33), year()].join(pick([..."/.- "])),
    () => `${year()}/${digits(13)}/${digits(32)}`,
    () => `${pick(["", "Tue, "])}${digits(32)}${pick([..." -"])}${month()} ${year()}`,
    () => `${pick(["", "Sunday "])}${month()} ${digits(32)}${pick([",", "", "th"])} ${year()}`,
  ])();
  const seconds = pick(["", `:${digits(61)}`, `:${digits(60)}.${digits(1_000, 3)}`, `:00.${digits(1e9, 12)}`]);
  const zone = pick([
    "",
    "",
    "Z",
    "Z",
    " PM",
    " am",
    " GMT",
    " EST",
    "+01:00",
    "-0330",
    "+1",
    " GMT+0100 (CET)",
    " UTC-5",
    " +25:61",
  ]);
  const usual = day + pick(["", `${pick([..."TT ,"])}${pick([digits(25), "24"])}:${pick([digits(61), "00"])}${seconds}${zone}`]);
  const noise = () => pick(pick([NUMBERS, NUMBERS, WORDS, MARKS, MARKS]));
  const at = below(usual.length + 1);
  return pick([usual, usual, usual.slice(0, at) + noise() + usual.slice(at + below(2)), some(9, noise).join("")]);
}
