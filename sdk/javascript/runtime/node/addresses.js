// The functions of `node:net` that need no network.

import { URL } from "../url.js";

const IPV4 = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/;
/** The address is in the first group. A zone may follow it. */
const IPV6_CHARACTERS = /^([\da-f:.]+)(?:%[\da-z.:-]+)?$/i;

/** @param {string} text */
export const isIPv4 = (text) => IPV4.test(text);

/** @param {string} text */
export function isIPv6(text) {
  const address = IPV6_CHARACTERS.exec(text)?.[1];
  return address !== undefined && URL.canParse(`http://[${address}]/`);
}

/** @param {string} text */
export function isIP(text) {
  if (isIPv4(text)) return 4;
  return isIPv6(text) ? 6 : 0;
}
