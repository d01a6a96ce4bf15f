/** The header: navigation, connection status and colour scheme. */
import { ActionIcon, useComputedColorScheme, useMantineColorScheme } from "@mantine/core";
import { useConfig, useOverview } from "../api/queries";
import { useSession } from "../api/session";
import type { ClusterConfig } from "../api/types";
import { formatTime } from "../format/times";
import { useConnection } from "../live/status";
import { Link } from "../router";
import { Icon } from "../ui/Icon";
import { Account } from "./Account";
import { PAGES, PARENTS } from "./pages";

export function Header({ current }: { current: string }) {
  const active = PARENTS[current] ?? current;
  const config = useConfig().data;
  const session = useSession().data;
  const submissions = config?.features["web-submit"] ?? true;
  const pages = PAGES.filter(({ path, isFor }) => (path !== "submit" || submissions) && (session === undefined || (isFor?.(session) ?? true)));
  return (
    <>
      <header className="topbar">
        <Link className="brand" to={["overview"]}>
          <img src="./icon.svg" alt="" /> Millrace <span className="version">{versionOf(config)}</span>
        </Link>
        <nav className="mainnav" aria-label="Main">
          {pages.map(({ path, label, icon }) => (
            <Link key={path} to={[path]} aria-current={path === active ? "page" : undefined}>
              <Icon name={icon} /> {label}
            </Link>
          ))}
        </nav>
        <span className="spread" />
        {session !== undefined && <Account session={session} />}
        <Connection />
        <SchemeToggle />
      </header>
      <LostBar />
    </>
  );
}

/** Returns Millrace's version. The server sends it as `flink-revision`: "millrace 0.4.0". */
function versionOf(config: ClusterConfig | undefined): string {
  return /^millrace (\S+)$/.exec(config?.["flink-revision"] ?? "")?.[1] ?? "";
}

function Connection() {
  // Without a stream, every page polls, to notice when the connection to the cluster is lost or restored.
  useOverview();
  const { reachable, streaming } = useConnection();
  const [tone, label, meaning] = !reachable
    ? ["tone-bad", "Disconnected", "The cluster cannot be reached."]
    : streaming
      ? ["tone-ok", "Live", "Changes arrive as they happen."]
      : ["tone-info", "Polling", "The page polls the cluster every two seconds."];
  return (
    <span className="connection" data-testid="connection" data-state={label.toLowerCase()} title={meaning} role="status">
      <span className={`dot ${tone}`} aria-hidden="true" /> {label}
    </span>
  );
}

function LostBar() {
  const { reachable, lastSeenAt } = useConnection();
  if (reachable) return null;
  return (
    <div className="lostbar" role="alert" data-testid="disconnected">
      <strong>Disconnected.</strong>{" "}
      {lastSeenAt > 0 ? `The page shows data from ${formatTime(lastSeenAt)}.` : "The cluster has not answered yet."} The
      page reconnects automatically; jobs continue to run.
    </div>
  );
}

function SchemeToggle() {
  const { setColorScheme } = useMantineColorScheme();
  const dark = useComputedColorScheme("light", { getInitialValueInEffect: false }) === "dark";
  const label = dark ? "Use light colours" : "Use dark colours";
  return (
    <ActionIcon variant="subtle" color="gray" aria-label={label} title={label} onClick={() => setColorScheme(dark ? "light" : "dark")}>
      <Icon name={dark ? "sun" : "moon"} />
    </ActionIcon>
  );
}
