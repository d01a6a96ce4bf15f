/** Who made a token, and what it has made. */
import type { TokenInfo } from "../../api/types";

/** The maker may be revoked by now, or belong to another tenant: then only its id is known. */
export function makerOf(token: TokenInfo, tokens: readonly TokenInfo[]): string {
  const maker = token["created-by"];
  if (maker == null) return "–";
  const name = tokens.find(({ id }) => maker === `token:${id}`)?.name;
  return name ? `token ${name}` : maker.replace(":", " ");
}

/** Returns the listed tokens that this one made, and theirs. */
export function madeBy(token: TokenInfo, tokens: readonly TokenInfo[]): TokenInfo[] {
  const found = new Set([token]);
  // A set's iterator also visits what is added meanwhile.
  for (const { id } of found) tokens.filter((other) => other["created-by"] === `token:${id}`).forEach((made) => found.add(made));
  return [...found].slice(1);
}
