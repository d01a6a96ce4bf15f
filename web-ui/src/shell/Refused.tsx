/** Shown instead of all pages if the token is known but refused, or the route's tenant is not the user's to see. */
import { CHOSEN_TENANT } from "../api/tenant";
import { Link } from "../router";
import { Panel } from "../ui/parts";
import { usePageTitle } from "../ui/usePageTitle";
import { SignOut } from "./Account";

export function Refused({ error }: { error: Error }) {
  usePageTitle("No access");
  return (
    <main className="signin">
      <h1><img src="./icon.svg" alt="" /> Millrace</h1>
      <Panel title="No access">
        <div className="stack">
          <p className="wrap-anywhere" role="alert">{error.message}</p>
          <div className="rowactions">
            {CHOSEN_TENANT !== null && <Link to={["overview"]} query={{ tenant: null }}>Go to your own tenant</Link>}
            <SignOut />
          </div>
        </div>
      </Panel>
    </main>
  );
}
