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

let bound: { tenant: string; role: string } | null = null;

/** Returns the tenant for which this page has been loaded, or null before the user has signed in. */
export function pageTenant(): string | null {
  return CHOSEN_TENANT ?? bound?.tenant ?? null;
}

/** Binds the page to the tenant and role of its session. Returns false if it is bound to others. */
export function bindPageTo({ tenant, role }: { tenant: string; role: string }): boolean {
  bound ??= { tenant, role };
  return bound.tenant === tenant && bound.role === role;
}
