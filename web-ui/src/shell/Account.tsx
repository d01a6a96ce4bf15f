/** In the header: who is signed in, and an admin's switch between tenants. */
import { NativeSelect } from "@mantine/core";
import { forgetUserInAllTabs } from "../api/drafts";
import { usePath } from "../api/queries";
import { signOut } from "../api/session";
import type { SessionInfo, TenantList } from "../api/types";
import { href, navigate, useRoute } from "../router";
import { runOperation } from "../ui/operation";
import { PAGE_ROWS } from "../ui/paged";
import { listOf } from "./pages";

export function Account({ session }: { session: SessionInfo }) {
  const isAdmin = session.role === "admin";
  const listed = usePath<TenantList>(`/tenants?limit=${PAGE_ROWS}`, { pollMs: false, enabled: isAdmin }).data;
  const tenants = listed?.tenants ?? [];
  const route = useRoute();
  // With more tenants than a menu can hold, an admin switches through the search on the Tenants page.
  const switches = tenants.length > 1 && tenants.length < PAGE_ROWS;
  if (tenants.length <= 1 && !session.authentication) return null;
  return (
    <span className="connection account" data-testid="account">
      {switches
        ? <NativeSelect aria-label="Tenant" data={tenants.map(({ name }) => name)} value={session.tenant}
          onChange={(event) => navigate(href(listOf(route.path), { tenant: event.currentTarget.value }))} />
        : <span className="ellipsis">{session.tenant} · {session.role}</span>}
      {session.authentication && <SignOut />}
    </span>
  );
}

export function SignOut() {
  const leave = () => runOperation({ going: "Signing out", done: "You are signed out", failed: "You are still signed in" }, async () => {
    await signOut();
    forgetUserInAllTabs();
  });
  return <button type="button" className="plainbutton" onClick={() => void leave()}>Sign out</button>;
}
