/**
 * The tenant that an admin acts for. The route names it (`#/files?tenant=acme`), so each tab has its own.
 *
 * Invariant: a loaded page acts for one tenant. If the route names another one, the page loads again (`app.tsx`), so no
 * cached answer, form or unfinished operation carries over.
 */
export function tenantOf(hash: string): string | null {
  return new URLSearchParams(hash.split("?", 2)[1]).get("tenant") || null;
}

/** Null: the user's own tenant. */
export const CHOSEN_TENANT = typeof location === "undefined" ? null : tenantOf(location.hash);
