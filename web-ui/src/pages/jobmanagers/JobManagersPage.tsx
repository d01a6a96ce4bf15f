/** The group of JobManagers: its leader, the lag of the others, its configuration, metrics and log. */
import { useMembers, usePath } from "../../api/queries";
import { useMay } from "../../api/session";
import type { ConfigEntry, MemberInfo, GroupInfo } from "../../api/types";
import { formatCount, plural } from "../../format/numbers";
import { formatDuration } from "../../format/times";
import { href, navigate, type Route } from "../../router";
import { formatSkew, HealthBadge, HealthProblems } from "../../ui/Health";
import { LogFiles } from "../../ui/LogFiles";
import { MetricCharts } from "../../ui/MetricCharts";
import { KeyValues, Panel, Stat } from "../../ui/parts";
import { RouteTabs, type Tab, tabOf } from "../../ui/RouteTabs";
import { Notice, Shown } from "../../ui/states";
import { usePageTitle } from "../../ui/usePageTitle";
import { listening } from "./address";

const TABS: Tab[] = [{ value: "group", label: "Group" }, { value: "metrics", label: "Metrics" }];
const ADMIN_TABS: Tab[] = [...TABS, { value: "configuration", label: "Configuration" }, { value: "log", label: "Log" }];

/** Metrics shown first. */
const WANTED = ["numRunningJobs", "taskSlotsAvailable", "numRegisteredTaskManagers", "Status.JVM.Memory.Heap.Used", "Status.JVM.CPU.Load", "Status.Millrace.Connections"];

export default function JobManagersPage({ route }: { route: Route }) {
  usePageTitle("JobManagers");
  const members = useMembers();
  const tabs = useMay("admin") ? ADMIN_TABS : TABS;
  const tab = tabOf(tabs, route.path[1]);
  return (
    <>
      <div className="pagehead"><h1>JobManagers</h1></div>
      <RouteTabs label="JobManager sections" tabs={tabs} value={tab} onChange={(value) => navigate(href(["jobmanagers", value]))}>
        {tab === "group" && <Shown of={members} what="The group">{(found) => <Group found={found} />}</Shown>}
        {tab === "metrics" && <Panel title="Metrics of the leader" flush><MetricCharts path="/jobmanager/metrics" wanted={WANTED} what="Metrics" /></Panel>}
        {tab === "configuration" && <Configuration />}
        {tab === "log" && <LogFiles path="/jobmanager" />}
      </RouteTabs>
    </>
  );
}

function Group({ found }: { found: GroupInfo }) {
  const voters = found.members.filter((member) => member.role !== "learner");
  const bears = Math.floor((voters.length - 1) / 2);
  return (
    <div className="stack">
      <dl className="stats" style={{ margin: 0 }}>
        <Stat label="Leader" note={`answered by ${found["answered-by"]}`}>{found.leader === null ? "none" : `member ${found.leader}`}</Stat>
        <Stat label="Members" note={bears > 0 ? `tolerates the loss of ${plural(bears, "member")}` : "tolerates no loss"}>{formatCount(found.members.length)}</Stat>
        <Stat label="Term">{formatCount(found.term)}</Stat>
        <Stat label="Newest log entry">{formatCount(found["last-log-index"])}</Stat>
        <Stat label="Applied">{formatCount(found["applied-index"])}</Stat>
      </dl>
      {found.leader === null && <p className="banner tone-bad" role="alert">There is no leader. Electing one requires a majority of the voters to be reachable. Jobs continue to run.</p>}
      <HealthProblems processes={found.members.map(({ id, health }) => ({ name: `Member ${id}`, health }))} />
      <Panel title="Raft group" flush>
        <div className="scroll-x" tabIndex={0} role="group" aria-label="Raft group (scrollable)">
          <table className="table" aria-label="Members">
            <thead>
              <tr><th scope="col">Member</th><th scope="col">Role</th><th scope="col">REST</th><th scope="col">RPC</th><th scope="col" className="num">Lag, entries</th><th scope="col" className="num">Last response</th><th scope="col">Reachable</th><th scope="col">Health</th><th scope="col" className="num">Clock</th></tr>
            </thead>
            <tbody>
              {found.members.map((member) => <MemberRow key={member.id} member={member} here={member.id === found["answered-by"]} />)}
            </tbody>
          </table>
        </div>
      </Panel>
    </div>
  );
}

const ROLE_TONES: Readonly<Record<string, string>> = { leader: "info", voter: "ok", learner: "mute" };

function MemberRow({ member, here }: { member: MemberInfo; here: boolean }) {
  // A single JobManager reports no address, since no other member has to find it. The address from which this page was
  // loaded is shown instead.
  const rest = listening(member.rest) ?? (here ? window.location.host : "–");
  const reachable = member.reachable === null ? "not known" : member.reachable ? "yes" : "no";
  return (
    <tr data-testid={`member-${member.id}`}>
      <th scope="row">{member.id}</th>
      <td><span className={`badge tone-${ROLE_TONES[member.role] ?? "mute"}`}>{member.role.toUpperCase()}</span></td>
      <td className="mono nowrap">{rest}</td>
      <td className="mono nowrap">{listening(member.rpc) ?? "–"}</td>
      <td className="num">{formatCount(member.lag)}</td>
      <td className="num">{member["last-answer-ms"] === null ? "–" : `${formatDuration(member["last-answer-ms"])} ago`}</td>
      <td><span style={member.reachable === false ? { color: "var(--m-bad)", fontWeight: 600 } : undefined}>{reachable}</span></td>
      <td><HealthBadge health={member.health} /></td>
      <td className="num">{formatSkew(member.health)}</td>
    </tr>
  );
}

function Configuration() {
  const found = usePath<ConfigEntry[]>("/jobmanager/config", { pollMs: false });
  return (
    <Panel title="Configuration of the leader">
      <Shown of={found} what="Configuration">
        {(entries) => entries.length === 0
          ? <Notice title="Nothing is set">All options have their defaults; millrace config --describe lists them.</Notice>
          : <KeyValues entries={[...entries].sort((a, b) => (a.key < b.key ? -1 : 1)).map(({ key, value }) => [key, value === "" ? <span key={key} className="dim">not set</span> : <code key={key}>{value}</code>])} />}
      </Shown>
    </Panel>
  );
}
