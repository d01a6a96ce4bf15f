/** URLs of the API. They are relative, so that the page works below a path prefix. */
import { ApiError } from "./errors";
import { CHOSEN_TENANT, pageTenant } from "./tenant";

const API = "v1";

/** A browser resolves these before it sends a request, even if they are escaped. */
const DOT_SEGMENT = /(^|[/\\])(\.|%2e){1,2}([/\\]|$)/i;

/** `pathOf("files", "a b", "c?")` → `/files/a%20b/c%3F`. */
export function pathOf(...names: string[]): string {
  return `/${names.map(encodeURIComponent).join("/")}`;
}

/** Returns the URL of a request. Throws if a name in the path would lead it to another route. */
export function requestUrl(path: string): string {
  if (DOT_SEGMENT.test(path.split("?", 1)[0] ?? "")) throw new ApiError(400, 'A name cannot be "." or "..".');
  return `${API}${path}`;
}

/**
 * Returns the headers that name a tenant. All tabs share one cookie, so a sign-in elsewhere may have replaced this page's
 * token. With the page's tenant in each request, the cluster then refuses it instead of acting for the other tenant.
 */
export function tenantHeaders(tenant = pageTenant()): Record<string, string> {
  return tenant === null ? {} : { "millrace-tenant": encodeURIComponent(tenant) };
}

/** Returns the URL for a link or an EventSource, which cannot have headers. */
export function linkUrl(path: string, tenant = CHOSEN_TENANT): string {
  return tenant === null ? `${API}${path}` : `${API}${path}${path.includes("?") ? "&" : "?"}tenant=${encodeURIComponent(tenant)}`;
}

/** Returns the whole URL, for use in other programs. */
export function publicUrl(path: string): string {
  return new URL(`${API}${path}`, location.href).href;
}
