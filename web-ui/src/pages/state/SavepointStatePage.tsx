/** The state in a savepoint. */
import { pathOf } from "../../api/urls";
import type { Route } from "../../router";
import { usePageTitle } from "../../ui/usePageTitle";
import { StateBrowser } from "./StateBrowser";

export default function SavepointStatePage({ id, route }: { id: string; route: Route }) {
  usePageTitle(id);
  return (
    <>
      <div className="pagehead"><h1 className="wrap-anywhere">{id}</h1></div>
      <StateBrowser of={pathOf("savepoints", id)} route={route} />
    </>
  );
}
