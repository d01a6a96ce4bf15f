/** The tenant's account: what it uses and may use, its tokens, secrets and alerts. */
import { useMay, useSession } from "../../api/session";
import { href, navigate, type Route } from "../../router";
import { RouteTabs, type Tab, tabOf } from "../../ui/RouteTabs";
import { usePageTitle } from "../../ui/usePageTitle";
import { AlertsTab } from "./AlertsTab";
import { QuotasTab } from "./QuotasTab";
import { SecretsTab } from "./SecretsTab";
import { TokensTab } from "./TokensTab";
import { UsageTab } from "./UsageTab";

const TABS: Tab[] = [
  { value: "usage", label: "Usage" }, { value: "quotas", label: "Quotas" }, { value: "tokens", label: "Tokens" },
  { value: "secrets", label: "Secrets" }, { value: "alerts", label: "Alerts" },
];

export default function AccountPage({ route }: { route: Route }) {
  usePageTitle("Account");
  const tenant = useSession().data?.tenant ?? "default";
  const isDeveloper = useMay("developer");
  const tabs = TABS.filter(({ value }) => value !== "tokens" || isDeveloper);
  const tab = tabOf(tabs, route.path[1]);
  return (
    <>
      <div className="pagehead"><h1>Account of {tenant}</h1></div>
      <RouteTabs label="Account sections" tabs={tabs} value={tab} onChange={(value) => navigate(href(["account", value]))}>
        {tab === "usage" && <UsageTab tenant={tenant} />}
        {tab === "quotas" && <QuotasTab tenant={tenant} />}
        {tab === "tokens" && <TokensTab />}
        {tab === "secrets" && <SecretsTab />}
        {tab === "alerts" && <AlertsTab />}
      </RouteTabs>
    </>
  );
}
