/** The operator's page: all tenants, their jobs and their usage. */
import { useMay } from "../../api/session";
import { href, navigate, type Route } from "../../router";
import { RouteTabs, type Tab, tabOf } from "../../ui/RouteTabs";
import { Notice } from "../../ui/states";
import { usePageTitle } from "../../ui/usePageTitle";
import { AllJobs } from "./AllJobs";
import { AllUsage } from "./AllUsage";
import { TenantsTab } from "./TenantsTab";

const TABS: Tab[] = [{ value: "list", label: "Tenants" }, { value: "jobs", label: "All jobs" }, { value: "usage", label: "All usage" }];

export default function TenantsPage({ route }: { route: Route }) {
  usePageTitle("Tenants");
  const isAdmin = useMay("admin");
  const tab = tabOf(TABS, route.path[1]);
  return (
    <>
      <div className="pagehead"><h1>Tenants</h1></div>
      {!isAdmin ? <Notice title="This page is for the cluster's operator">Requires the admin role.</Notice> : (
        <RouteTabs label="Tenant sections" tabs={TABS} value={tab} onChange={(value) => navigate(href(["tenants", value]))}>
          {tab === "list" && <TenantsTab />}
          {tab === "jobs" && <AllJobs />}
          {tab === "usage" && <AllUsage />}
        </RouteTabs>
      )}
    </>
  );
}
