//! `/metrics`: all metrics in Prometheus' text format, with the names and labels of Flink's reporter.
//!
//! Invariants:
//! - As with Flink's reporter, everything is a gauge, and invalid characters in names and label values are replaced by
//!   `_`.
//! - The output is limited: of ended jobs only the failed ones have a series, and there are at most [`SERIES_MAX`]. The number of omitted
//!   series is reported.
//! - Only an admin gets the series of other tenants.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use aide::axum::ApiRouter;
use axum::extract::State;
use axum::http::HeaderMap;
use millrace_jobmanager::{
    ClusterStats, JobInfo, Mandate, TenantAccounting, TenantAlerts, TenantDispatcher, TenantQuotas,
};
use millrace_rest_api::ProcessHealth;
use millrace_types::{Failure, JobStatus, Quota, Role, TaskManagerId, TenantId};

use crate::answer::Text;
use crate::metrics::task::meaning;
use crate::metrics::value::{Metrics, Value, of_process};
use crate::metrics::{Tasks, metrics_of_job};
use crate::openapi::get;
use crate::process_health;
use crate::state::RestState;
use crate::tenant::{Caller, TENANT, VIEWER};
use crate::usage;
use millrace_jobmanager::now;

/// Maximum number of series in a response.
const SERIES_MAX: usize = 200_000;

/// Above this number of tenants, a response omits each tenant's unused meters and quotas.
const TENANTS_IN_FULL_MAX: usize = 1_000;

/// The version of the text format.
const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new().api_route("/metrics", get(VIEWER, exposition, "Get all metrics in Prometheus format"))
}

/// Replaces characters that are invalid in names and label values by `_`.
fn filtered(text: &str) -> String {
    text.chars().map(|c| if c.is_ascii_alphanumeric() || matches!(c, '_' | ':') { c } else { '_' }).collect()
}

/// Formatted labels.
#[derive(Debug, Clone, Default)]
struct Labels(String);

impl Labels {
    fn with(&self, name: &str, value: &str) -> Self {
        let comma = if self.0.is_empty() { "" } else { "," };
        Self(format!("{}{comma}{name}=\"{}\"", self.0, filtered(value)))
    }
}

/// The scope of operators' metrics.
const OPERATOR: &str = "taskmanager_job_task_operator";

/// Returns the help text of Flink's reporter for a metric. For sandbox metrics of operators, adds what they measure.
fn help(scope: &str, metric: &str) -> String {
    // Guests choose some of the names, so line breaks must be escaped.
    let name = metric.replace('\\', "\\\\").replace('\n', "\\n");
    match meaning(metric).filter(|_| scope == OPERATOR) {
        Some(meaning) => format!("{name} (scope: {scope}): {meaning}"),
        None => format!("{name} (scope: {scope})"),
    }
}

/// All series with the same name.
#[derive(Debug)]
struct Family {
    help: String,
    /// The labels and value of each series.
    series: Vec<(Labels, f64)>,
}

/// All series, by name.
#[derive(Debug)]
struct Exposition {
    families: BTreeMap<String, Family>,
    room: usize,
    left_out: u64,
}

impl Exposition {
    fn new(series_max: usize) -> Self {
        Self { families: BTreeMap::new(), room: series_max, left_out: 0 }
    }

    /// Adds the numeric metrics of a scope such as `taskmanager_job_task`.
    fn add(&mut self, scope: &str, labels: &Labels, metrics: &Metrics) {
        for (metric, value) in metrics {
            let Some(number) = value.number() else { continue };
            if self.room == 0 {
                self.left_out += 1;
                continue;
            }
            let name = filtered(&format!("flink_{scope}_{metric}"));
            let family = || Family { help: help(scope, metric), series: Vec::new() };
            let series = &mut self.families.entry(name).or_insert_with(family).series;
            // Two names may differ only in replaced characters. A duplicate series would invalidate the whole response.
            if series.last().is_some_and(|(known, _)| known.0 == labels.0) {
                self.left_out += 1;
                continue;
            }
            series.push((labels.clone(), number));
            self.room -= 1;
        }
    }

    fn write(&self) -> String {
        let mut text = String::new();
        for (name, Family { help, series }) in &self.families {
            // Writing to a string never fails.
            let _ = writeln!(text, "# HELP {name} {help}\n# TYPE {name} gauge");
            for (Labels(labels), value) in series {
                let _ = writeln!(text, "{name}{{{labels}}} {value}");
            }
        }
        let left_out = self.left_out;
        let _ = writeln!(text, "# HELP millrace_series_left_out Series omitted because the limit was reached");
        let _ = writeln!(text, "# TYPE millrace_series_left_out gauge\nmillrace_series_left_out {left_out}");
        text
    }
}

/// Returns the host of `host:port`, or the whole address if it has no port.
fn host_of(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}

/// `GET /metrics`. An admin who names no tenant gets all.
async fn exposition(State(state): State<RestState>, Caller(principal): Caller, headers: HeaderMap) -> Text {
    let stats = state.services.dispatcher.cluster_stats().await;
    let mut exposition = Exposition::new(SERIES_MAX);
    let here = Labels::default().with("host", &state.address.ip().to_string());
    exposition.add(
        "jobmanager",
        &here,
        &of_process(&state.services.dispatcher.as_tenant(principal.tenant.clone(), &Mandate::READ_ONLY).metrics()),
    );
    for (member, health) in crate::group::health_of_members(&state.services.group()).await {
        exposition.add("jobmanager_member", &here.with("member", &member.to_string()), &metrics_of_health(&health));
    }

    let cluster_storage = state.services.dispatcher.cluster_storage();
    let mut hosts = BTreeMap::<TaskManagerId, Labels>::new();
    for found in state.services.dispatcher.task_managers() {
        let address = found.registration.data_address.as_deref().unwrap_or_default();
        let host = if address.is_empty() { here.clone() } else { Labels::default().with("host", host_of(address)) };
        let labels = host.with("tm_id", &found.registration.id.0);
        exposition.add("taskmanager", &labels, &of_process(&found.metrics));
        let health = process_health::of_task_manager(&found.health, &cluster_storage);
        exposition.add("taskmanager", &labels, &metrics_of_health(&health));
        hosts.insert(found.registration.id, labels);
    }
    let gets_all = principal.role == Role::Admin && !headers.contains_key(TENANT);
    let tenants: Vec<TenantId> =
        if gets_all { state.services.tenants.all().into_keys().collect() } else { vec![principal.tenant] };
    let mut running = Vec::new();
    for tenant in tenants.iter().cloned().map(|tenant| state.services.dispatcher.as_tenant(tenant, &Mandate::READ_ONLY))
    {
        let alerts = TenantAlerts::read_only(&state.services.alerting, tenant.tenant());
        for job in without_replaced(tenant.jobs()) {
            add_job(&mut exposition, &here, &tenant, &alerts, &job, &stats);
            running.extend((!job.view.status.is_terminal()).then(|| (tenant.tenant().clone(), job)));
        }
    }
    // Thousands of idle tenants must not displace the series of jobs.
    let omits_unused = tenants.len() > TENANTS_IN_FULL_MAX;
    for tenant in tenants {
        // Checkpoints and heartbeats need this thread too.
        tokio::task::consume_budget().await;

        let labels = here.with("tenant", tenant.as_str());
        let accounting = TenantAccounting::read_only(&state.services.accounting, &tenant);
        add_usage(&mut exposition, &labels, usage::metrics(&accounting.usage()), omits_unused);

        let quotas = TenantQuotas::read_only(&state.services.quotas, &tenant);
        let used = accounting.quota_use_of(&stats);
        add_quotas(&mut exposition, &labels, |quota| quotas.quota(quota), &used, omits_unused);
    }
    // Tasks come first, so that operator series are the first to be dropped at the limit.
    for of_operators in [false, true] {
        for (tenant, job) in &running {
            for vertex in 0..job.view.graph.vertices.len() {
                let Some(tasks) = Tasks::new(job, &stats, vertex) else { continue };
                add_tasks(&mut exposition, tenant, job, &tasks, &hosts, of_operators);
            }
        }
    }
    Text(CONTENT_TYPE, exposition.write() + &crate::group::certificate_metrics(&state))
}

/// Leaves out the jobs that were ended for a successor of the same name. Such a job counts as failed if it could take no
/// savepoint, but nobody has to act on that. The jobs are ordered from the newest to the oldest.
fn without_replaced(mut jobs: Vec<JobInfo>) -> Vec<JobInfo> {
    let mut newer_names = BTreeSet::new();
    jobs.retain(|job| {
        let is_newest = newer_names.insert(job.view.name.clone());
        is_newest || !job.record.failure.as_ref().is_some_and(Failure::is_end_on_request)
    });
    jobs
}

fn metrics_of_health(health: &ProcessHealth) -> Metrics {
    let mut metrics = Metrics::from([
        ("health.problems".to_owned(), Value::count(health.problems.len() as u64)),
        ("health.reachesStorage".to_owned(), Value::count(u64::from(health.reaches_storage))),
        ("health.brokenLinks".to_owned(), Value::count(health.unreachable.len() as u64)),
    ]);
    metrics.extend(health.clock_skew_ms.map(|skew_ms| ("health.clockSkewMs".to_owned(), Value::Whole(skew_ms))));
    metrics
}

fn add_usage(exposition: &mut Exposition, labels: &Labels, mut meters: Metrics, omits_unused: bool) {
    if omits_unused {
        meters.retain(|_, value| value.number().is_some_and(|amount| amount > 0.0));
    }
    exposition.add("jobmanager_tenant", labels, &meters);
}

fn add_quotas(
    exposition: &mut Exposition,
    labels: &Labels,
    limit_of: impl Fn(Quota) -> Option<u64>,
    used: &BTreeMap<Quota, u64>,
    omits_unused: bool,
) {
    for quota in Quota::ALL {
        let in_use = used.get(&quota).copied();
        if omits_unused && in_use.unwrap_or(0) == 0 {
            continue;
        }

        let amounts = [("limit", limit_of(quota)), ("used", in_use)];
        let metrics = amounts.into_iter().filter_map(|(name, amount)| Some((name.to_owned(), Value::count(amount?))));
        exposition.add("jobmanager_tenant_quota", &labels.with("quota", quota.name()), &metrics.collect());
    }
}

fn add_job(
    exposition: &mut Exposition,
    here: &Labels,
    tenant: &TenantDispatcher,
    alerts: &TenantAlerts,
    job: &JobInfo,
    stats: &ClusterStats,
) {
    let (view, now) = (&job.view, now());
    let flag = |name: &str, is_set: bool| (name.to_owned(), Value::count(u64::from(is_set)));
    let metrics = match view.status {
        JobStatus::Failed => Metrics::from([flag("failed", true)]),
        status if status.is_terminal() => return,
        _ => {
            let mut metrics = metrics_of_job(job, stats, now);
            metrics.extend([
                flag("failed", false),
                flag("notRunning", view.status != JobStatus::Running),
                flag("waitsForQuota", tenant.quotas().waits_for_quota(view).is_some()),
                flag("hasPausedTables", !stats.paused_tables(view).is_empty()),
                flag("checkpointsStalled", alerts.checkpoints_stalled_ms(view, now).is_some()),
            ]);
            metrics
        }
    };
    exposition.add("jobmanager_job", &job_labels(here, tenant.tenant(), job), &metrics);
}

/// The series of the default tenant have exactly Flink's labels.
fn job_labels(labels: &Labels, tenant: &TenantId, job: &JobInfo) -> Labels {
    let labels = labels.with("job_id", &job.view.job.to_string()).with("job_name", &job.view.name);
    if *tenant == TenantId::default_tenant() { labels } else { labels.with("tenant", tenant.as_str()) }
}

/// Adds the tasks of a vertex that are running or have failed, or the operators of these tasks.
fn add_tasks(
    exposition: &mut Exposition,
    tenant: &TenantId,
    job: &JobInfo,
    tasks: &Tasks<'_>,
    hosts: &BTreeMap<TaskManagerId, Labels>,
    of_operators: bool,
) {
    for subject in tasks.subjects().filter(|subject| subject.detail.is_some() || subject.has_faults()) {
        let Some(at) = subject.subtask.task_manager.as_ref().and_then(|id| hosts.get(id)) else { continue };
        let vertex = &subject.graph.vertices[subject.vertex];
        let labels = job_labels(at, tenant, job)
            .with("task_id", &vertex.id.to_string())
            .with("task_name", &vertex.name)
            .with("task_attempt_id", &subject.attempt.to_string())
            .with("task_attempt_num", &subject.attempt.attempt.to_string())
            .with("subtask_index", &subject.attempt.subtask.to_string());
        if !of_operators {
            exposition.add("taskmanager_job_task", &labels, &subject.task_metrics());
            continue;
        }
        for (node, name, metrics) in subject.operator_metrics() {
            let uid = vertex.nodes.iter().find(|(id, _)| *id == node).map_or("", |(_, node)| node.uid.as_str());
            let labels = labels.with("operator_id", uid).with("operator_name", name);
            exposition.add(OPERATOR, &labels, &metrics);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::value::Value;

    #[test]
    fn series_of_a_name_stand_together_and_what_has_no_room_is_told() {
        let metrics = |numbers: [i64; 2]| {
            let [a, b] = numbers.map(Value::Whole);
            Metrics::from([
                ("numRecordsIn".to_owned(), a),
                ("Shuffle.x".to_owned(), b),
                ("path".to_owned(), Value::Text("no number".to_owned())),
            ])
        };
        let mut exposition = Exposition::new(3);
        let labels = Labels::default().with("job_name", "a \"b\"\n");
        exposition.add("taskmanager_job_task", &labels, &metrics([1, 2]));
        exposition.add("taskmanager_job_task", &Labels::default().with("job_name", "c"), &metrics([3, 4]));
        let expected = "\
# HELP flink_taskmanager_job_task_Shuffle_x Shuffle.x (scope: taskmanager_job_task)
# TYPE flink_taskmanager_job_task_Shuffle_x gauge
flink_taskmanager_job_task_Shuffle_x{job_name=\"a__b__\"} 2
flink_taskmanager_job_task_Shuffle_x{job_name=\"c\"} 4
# HELP flink_taskmanager_job_task_numRecordsIn numRecordsIn (scope: taskmanager_job_task)
# TYPE flink_taskmanager_job_task_numRecordsIn gauge
flink_taskmanager_job_task_numRecordsIn{job_name=\"a__b__\"} 1
# HELP millrace_series_left_out Series omitted because the limit was reached
# TYPE millrace_series_left_out gauge
millrace_series_left_out 1
";
        assert_eq!(exposition.write(), expected);
    }

    #[test]
    fn names_that_guests_gave_break_nothing() {
        let mut exposition = Exposition::new(9);
        let metrics = ["late\n# TYPE", "late__ TYPE"].map(|name| (name.to_owned(), Value::Whole(1)));
        exposition.add("x", &Labels::default().with("job_name", "a"), &Metrics::from(metrics));
        let text = exposition.write();
        assert!(text.starts_with("# HELP flink_x_late___TYPE late\\n# TYPE (scope: x)\n"), "{text}");
        assert_eq!(text.matches("\nflink_x_late___TYPE{").count(), 1, "{text}");
    }

    #[test]
    fn among_many_tenants_only_used_meters_and_quotas_have_series() {
        let series = |omits_unused: bool| {
            let mut exposition = Exposition::new(SERIES_MAX);
            let labels = Labels::default().with("tenant", "acme");
            let meters = [("bytes".to_owned(), Value::Real(0.0)), ("records".to_owned(), Value::Real(5.0))];
            add_usage(&mut exposition, &labels, Metrics::from(meters), omits_unused);

            let used = BTreeMap::from([(Quota::Jobs, 0), (Quota::Bundles, 1)]);
            add_quotas(&mut exposition, &labels, |_| Some(10), &used, omits_unused);
            SERIES_MAX - exposition.room
        };

        // The records, and the use and the limit of bundles.
        assert_eq!(series(true), 3);
        assert_eq!(series(false), 4 + Quota::ALL.len());
    }
}
