/** Writes a ZIP archive of one uncompressed file: all that a bundle without code needs. */

function crc32(bytes: Uint8Array): number {
  let crc = ~0;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit += 1) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb88320 : 0);
  }
  return ~crc >>> 0;
}

const u16 = (value: number) => [value & 0xff, (value >>> 8) & 0xff];
const u32 = (value: number) => [...u16(value), ...u16(value >>> 16)];
const zeros = (count: number) => Array.from({ length: count }, () => 0);

const VERSION = 20;
const FIRST_OF_1980 = 0x21;

export function zip(name: string, text: string): Uint8Array<ArrayBuffer> {
  const [path, data] = [new TextEncoder().encode(name), new TextEncoder().encode(text)];
  // The zeros are flags, method and time, and then the length of the extra field.
  const fields = [...u16(VERSION), ...zeros(6), ...u16(FIRST_OF_1980), ...u32(crc32(data)), ...u32(data.length), ...u32(data.length), ...u16(path.length), ...zeros(2)];
  const local = [...u32(0x04034b50), ...fields, ...path, ...data];
  const central = [...u32(0x02014b50), ...u16(VERSION), ...fields, ...zeros(14), ...path];
  const end = [...u32(0x06054b50), ...zeros(4), ...u16(1), ...u16(1), ...u32(central.length), ...u32(local.length), ...zeros(2)];
  return Uint8Array.from([...local, ...central, ...end]);
}
