/** Formats bytes that arrive as hexadecimal digits. */

/** Groups the digits by four bytes. */
export function groupHex(hex: string): string {
  return (hex.match(/.{1,8}/g) ?? []).join(" ");
}

/**
 * Returns `printable` if it has at least three readable characters in a row, else null. In `printable`, a dot stands
 * for each unprintable byte.
 */
export function readablePart(printable: string | null | undefined): string | null {
  return printable != null && /[^.\s]{3}/.test(printable) ? printable : null;
}

/** Formats a key: as text if all of it is printable, as a number if it has eight bytes, else as digits. */
export function keyText(hex: string, printable: string | null | undefined): string {
  if (printable != null && printable !== "" && !printable.includes(".")) return printable;
  if (hex.length !== 16) return groupHex(hex);
  const littleEndian = (hex.match(/../g) ?? []).reverse().join("");
  return `${BigInt.asIntN(64, BigInt(`0x${littleEndian}`))}`;
}
