/** The user's session: the tenant, and what the user may do. */
import { useQuery } from "@tanstack/react-query";
import { getJson, sendJson } from "./client";
import { hasStatus } from "./errors";
import { keys } from "./keys";
import { bindPageTo } from "./tenant";
import type { Role, SessionInfo } from "./types";

/** Roles in ascending order: each role includes the permissions of the roles before it. */
export const ROLES: readonly Role[] = ["viewer", "operator", "developer", "admin"];

async function loadSession(): Promise<SessionInfo> {
  const session = await getJson<SessionInfo>("/session");
  if (bindPageTo(session)) return session;

  // Nothing that the page shows or has cached may carry over to another tenant or role.
  location.reload();
  return await new Promise(() => {});
}

export function useSession() {
  return useQuery({ queryKey: keys.session, queryFn: loadSession, staleTime: Infinity });
}

/** Returns whether a request failed because it had no valid token. */
export function isUnknown(error: Error | null): boolean {
  return hasStatus(error, 401);
}

/** Returns whether the session's error says that the tenant is suspended, or that there is no such tenant. */
export function isRefused(error: Error | null): error is Error {
  return [400, 403, 404].some((status) => hasStatus(error, status));
}

/**
 * Returns the reason for a refusal if the user's role is below `least`, or else null. Servers without roles allow
 * everything.
 */
export function whyNot(session: SessionInfo | undefined, least: Role): string | null {
  if (session === undefined || ROLES.indexOf(session.role) >= ROLES.indexOf(least)) return null;
  return `This requires the role ${least}, but your role is ${session.role}.`;
}

/** Returns whether the user has at least this role. */
export function useMay(least: Role): boolean {
  return whyNot(useSession().data, least) === null;
}

export async function signIn(token: string): Promise<void> {
  await sendJson("POST", "/session", { token });
}

export async function signOut(): Promise<void> {
  await sendJson("DELETE", "/session");
}
