/** The shell: skip link, header, and the page that the route names. Pages load when they are first visited. */
import { lazy, Suspense, useEffect, useRef } from "react";
import { isRefused, isUnknown, useSession } from "./api/session";
import { CHOSEN_TENANT } from "./api/tenant";
import { ClusterLive, useClusterStream } from "./live/useStreams";
import { Overview } from "./pages/overview/Overview";
import { Link, type Route, useRoute } from "./router";
import { Header } from "./shell/Header";
import { Refused } from "./shell/Refused";
import { SignIn } from "./shell/SignIn";
import { Loading, Notice } from "./ui/states";

const JobPage = lazy(() => import("./pages/job/JobPage"));
const DeploymentsPage = lazy(() => import("./pages/deployments/DeploymentsPage"));
const DeploymentPage = lazy(() => import("./pages/deployments/DeploymentPage"));
const EditPage = lazy(() => import("./pages/deployments/workbench/EditPage"));
const VersionPage = lazy(() => import("./pages/deployments/versions/VersionPage"));
const StarterPage = lazy(() => import("./pages/start/StarterPage"));
const SubmitPage = lazy(() => import("./pages/submit/SubmitPage"));
const SqlPage = lazy(() => import("./pages/sql/SqlPage"));
const TablesPage = lazy(() => import("./pages/tables/TablesPage"));
const TablePage = lazy(() => import("./pages/tables/TablePage"));
const StreamsPage = lazy(() => import("./pages/streams/StreamsPage"));
const StreamPage = lazy(() => import("./pages/streams/StreamPage"));
const FilesPage = lazy(() => import("./pages/files/FilesPage"));
const SavepointStatePage = lazy(() => import("./pages/state/SavepointStatePage"));
const SavepointsPage = lazy(() => import("./pages/savepoints/SavepointsPage"));
const AccountPage = lazy(() => import("./pages/account/AccountPage"));
const TenantsPage = lazy(() => import("./pages/tenants/TenantsPage"));
const TaskManagersPage = lazy(() => import("./pages/taskmanagers/TaskManagersPage"));
const TaskManagerPage = lazy(() => import("./pages/taskmanagers/TaskManagerPage"));
const JobManagersPage = lazy(() => import("./pages/jobmanagers/JobManagersPage"));

/** `signInFailure`: why the sign-in through the identity provider has failed. */
export function App({ signInFailure }: { signInFailure: string | null }) {
  const session = useSession();
  const switches = (useRoute().query.get("tenant") || null) !== CHOSEN_TENANT;
  useEffect(() => {
    if (switches) location.reload();
  }, [switches]);
  if (switches) return <Loading label="Loading the page" />;
  if (isUnknown(session.error)) return <SignIn failure={signInFailure} />;
  if (isRefused(session.error)) return <Refused error={session.error} />;
  return session.isPending ? <Loading label="Loading the page" /> : <Pages />;
}

function Pages() {
  const live = useClusterStream();
  const route = useRoute();
  const main = useRef<HTMLElement>(null);
  // Further parts of a path choose a tab, except below a deployment.
  const page = (route.path[0] === "deployment" ? route.path : route.path.slice(0, 2)).join("/");
  const shown = useRef(page);

  // Keyboard and screen reader users continue at the top of the new page.
  useEffect(() => {
    if (shown.current === page) return;
    shown.current = page;
    window.scrollTo(0, 0);
    main.current?.focus({ preventScroll: true });
  }, [page]);

  return (
    <ClusterLive.Provider value={live}>
      <a className="skip-link" href="#main" onClick={(event) => {
        event.preventDefault();
        main.current?.focus();
      }}>
        Skip to content
      </a>
      <div className="shell">
        <Header current={route.path[0] ?? "overview"} />
        <main id="main" className="page" tabIndex={-1} ref={main}>
          <Suspense fallback={<Loading label="Loading the page" />}>{pageOf(route)}</Suspense>
        </main>
      </div>
    </ClusterLive.Provider>
  );
}

function deploymentPageOf(name: string, { path: [, , part, number], query }: Route) {
  const owner = query.get("owner");
  const key = `${owner}/${name}/${number}`;
  if (part === "edit") return <EditPage key={key} name={name} owner={owner} />;
  if (part === "version" && number !== undefined) return <VersionPage key={key} name={name} owner={owner} number={number} />;
  return <DeploymentPage key={key} name={name} owner={owner} />;
}

function pageOf(route: Route) {
  const [page, id] = route.path;
  switch (page) {
    case undefined:
    case "overview":
      return <Overview />;
    case "job":
      return id === undefined ? <Overview /> : <JobPage key={id} id={id} route={route} />;
    case "deployments":
      return <DeploymentsPage />;
    case "deployment":
      return id === undefined ? <DeploymentsPage /> : deploymentPageOf(id, route);
    case "starter":
      return id === undefined ? <DeploymentsPage /> : <StarterPage key={id} file={id} />;
    case "submit":
      return <SubmitPage route={route} />;
    case "sql":
      return <SqlPage key={route.path.join("/")} route={route} />;
    case "tables":
      return <TablesPage />;
    case "table":
      return id === undefined ? <TablesPage /> : <TablePage key={id} name={id} />;
    case "streams":
      return <StreamsPage />;
    case "stream":
      return id === undefined ? <StreamsPage /> : <StreamPage key={id} name={id} />;
    case "files":
      return <FilesPage key={route.path.join("/")} folder={route.path.slice(1)} />;
    case "savepoints":
      return id === undefined ? <SavepointsPage /> : <SavepointStatePage id={id} route={route} />;
    case "account":
      return <AccountPage route={route} />;
    case "tenants":
      return <TenantsPage route={route} />;
    case "taskmanagers":
      return <TaskManagersPage />;
    case "taskmanager":
      return id === undefined ? <TaskManagersPage /> : <TaskManagerPage key={id} id={id} route={route} />;
    case "jobmanagers":
      return <JobManagersPage route={route} />;
    default:
      return (
        <>
          <h1 className="visually-hidden">No such page</h1>
          <Notice title="There is no such page">The address may be mistyped. <Link to={["overview"]}>Go to the overview</Link></Notice>
        </>
      );
  }
}
