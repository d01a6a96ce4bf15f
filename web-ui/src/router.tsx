/**
 * Routes are in the URL's hash, so that the server needs only one page: `#/job/ID/checkpoints?vertex=V`. A route also
 * holds the page's selection, so that a link leads to the same view.
 */
import { type AnchorHTMLAttributes, type ReactNode, useMemo, useSyncExternalStore } from "react";
import { CHOSEN_TENANT } from "./api/tenant";

export interface Route {
  path: string[];
  query: URLSearchParams;
}

export function parseHash(hash: string): Route {
  const [path = "", query = ""] = hash.replace(/^#/, "").split("?", 2);
  return { path: path.split("/").filter((part) => part !== "").map(decode), query: new URLSearchParams(query) };
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

/**
 * `href(["job", id], { vertex })` → `#/job/…?vertex=…`; values that are null are left out. The chosen tenant is kept,
 * unless `query` has a `tenant`.
 */
export function href(path: string[], query: Record<string, string | null | undefined> = {}): string {
  const search = new URLSearchParams();
  for (const [key, value] of Object.entries({ tenant: CHOSEN_TENANT, ...query })) {
    if (value !== null && value !== undefined && value !== "") search.set(key, value);
  }
  const text = search.toString();
  return `#/${path.map(encodeURIComponent).join("/")}${text === "" ? "" : `?${text}`}`;
}

export function navigate(to: string, replace = false): void {
  if (replace) {
    window.history.replaceState(null, "", to);
    window.dispatchEvent(new HashChangeEvent("hashchange"));
  } else {
    window.location.hash = to;
  }
}

function subscribe(changed: () => void): () => void {
  window.addEventListener("hashchange", changed);
  return () => window.removeEventListener("hashchange", changed);
}

export function useRoute(): Route {
  const hash = useSyncExternalStore(subscribe, () => window.location.hash);
  return useMemo(() => parseHash(hash), [hash]);
}

interface LinkProps extends Omit<AnchorHTMLAttributes<HTMLAnchorElement>, "href"> {
  to: string[];
  query?: Record<string, string | null | undefined>;
  children: ReactNode;
}

export function Link({ to, query, children, ...rest }: LinkProps) {
  return <a href={href(to, query)} {...rest}>{children}</a>;
}
