/** The aggregate of one hour's flights. */
export interface Totals {
  flights: number;
  /** The flights whose delay is known. */
  delays: number;
  minutes: number;
}

/** Adds a flight. Its delay may be missing. */
export function add(totals: Totals = { flights: 0, delays: 0, minutes: 0 }, flight: { dep_delay: string }): Totals {
  const isKnown = flight.dep_delay !== "" && flight.dep_delay !== "NA";
  const minutes = isKnown ? Number(flight.dep_delay) : 0;
  if (!Number.isInteger(minutes)) throw new RangeError(`dep_delay is '${flight.dep_delay}', which is not a number`);
  return { flights: totals.flights + 1, delays: totals.delays + Number(isKnown), minutes: totals.minutes + minutes };
}

/** The exact quotient with three decimals, halves rounded away from zero; empty if there is nothing to divide by. */
export function mean({ delays, minutes }: Totals): string {
  if (delays === 0) return "";
  const dividend = 2_000 * Math.abs(minutes) + delays;
  const thousandths = (dividend - (dividend % (2 * delays))) / (2 * delays);
  const digits = String(thousandths).padStart(4, "0");
  return `${minutes < 0 && thousandths > 0 ? "-" : ""}${digits.slice(0, -3)}.${digits.slice(-3)}`;
}
