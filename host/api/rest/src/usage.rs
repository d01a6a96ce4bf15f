//! What tenants use: the data for invoices, and quotas beside their use. Millrace extensions.

use std::collections::BTreeMap;

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::State;
use millrace_jobmanager::{Mandate, Principal, Services, TenantAccounting, TenantQuotas, now};
use millrace_metadata_core::{self as metadata, UsageByName};
use millrace_rest_api::{
    ClusterUsage, DailyUsage, DayUsage, Empty, JobUsage, MonthUsage, NameUsage, QuotaList, QuotaUse, TenantUsage,
    UsedAmounts,
};
use millrace_types::{JobId, Quota, TenantId, Timestamp, Usage};

use crate::access::tenants::{Listed, no_such_tenant, page_of_tenants, shown, tenant_of, visible_tenant};
use crate::csv::Csv;
use crate::error::RestError;
use crate::metrics::value::{Metrics, Value};
use crate::openapi::{delete, get};
use crate::paging::PageQuery;
use crate::path::{Path, Query};
use crate::state::RestState;
use crate::tenant::{ADMIN, Caller, Mandated, Tenant, VIEWER};

/// KiB-milliseconds in a GiB-hour.
const KIB_MS_PER_GIB_HOUR: f64 = 1_048_576.0 * 3_600_000.0;

/// The name of the job row that makes these rows add up to the tenant's total.
const OTHER_USAGE: &str = "(other)";

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/quotas", get(VIEWER, quotas, "List the tenant's quotas and current usage"))
        .api_route("/tenants/{tenant}/usage", get(VIEWER, usage, "Get a tenant's usage by month and by job"))
        .api_route("/tenants/{tenant}/usage.csv", get(VIEWER, usage_table, "Get a tenant's usage as CSV"))
        .api_route("/tenants/{tenant}/usage/days", get(VIEWER, days, "Get a tenant's usage by day and by name"))
        .api_route("/tenants/{tenant}/usage/days.csv", get(VIEWER, days_table, "Get a tenant's daily usage as CSV"))
        .api_route("/tenants/{tenant}/usage", delete(ADMIN, forget, "Delete the usage of a removed tenant"))
        .api_route("/cluster/usage", get(ADMIN, all_usage, "Get the usage of all tenants"))
        .api_route("/cluster/usage.csv", get(ADMIN, all_usage_table, "Get the usage of all tenants by month as CSV"))
}

/// Converts usage for display. The precision of `f64` is sufficient for invoices.
pub(crate) fn amounts(used: Usage) -> UsedAmounts {
    let gib_hours = |kib_ms: u64| kib_ms as f64 / KIB_MS_PER_GIB_HOUR;
    UsedAmounts {
        processor_seconds: used.processor_us as f64 / 1e6,
        memory_gib_hours: gib_hours(used.memory_kib_ms),
        records: used.records,
        bytes: used.bytes,
        state_gib_hours: gib_hours(used.state_kib_ms),
        host_processor_seconds: used.host_processor_us as f64 / 1e6,
        slot_seconds: used.slot_ms as f64 / 1e3,
        live_state_gib_hours: gib_hours(used.live_state_kib_ms),
        file_gib_hours: gib_hours(used.file_kib_ms),
        savepoint_gib_hours: gib_hours(used.savepoint_kib_ms),
        stream_gib_hours: gib_hours(used.stream_kib_ms),
        compile_seconds: used.compile_ms as f64 / 1e3,
        compile_processor_seconds: used.compile_processor_us as f64 / 1e6,
        storage_writes: used.storage_writes,
    }
}

/// Returns each amount with its names as a column and as a metric. Add new ones last, so that no column moves.
fn columns(used: UsedAmounts) -> [(&'static str, &'static str, f64); 14] {
    [
        ("processor-seconds", "processorSeconds", used.processor_seconds),
        ("host-processor-seconds", "hostProcessorSeconds", used.host_processor_seconds),
        ("compile-seconds", "compileSeconds", used.compile_seconds),
        ("slot-seconds", "slotSeconds", used.slot_seconds),
        ("memory-gib-hours", "memoryGibHours", used.memory_gib_hours),
        ("live-state-gib-hours", "liveStateGibHours", used.live_state_gib_hours),
        ("state-gib-hours", "stateGibHours", used.state_gib_hours),
        ("savepoint-gib-hours", "savepointGibHours", used.savepoint_gib_hours),
        ("file-gib-hours", "fileGibHours", used.file_gib_hours),
        ("stream-gib-hours", "streamGibHours", used.stream_gib_hours),
        ("records", "records", used.records as f64),
        ("bytes", "bytes", used.bytes as f64),
        ("compile-processor-seconds", "compileProcessorSeconds", used.compile_processor_seconds),
        ("storage-writes", "storageWrites", used.storage_writes as f64),
    ]
}

/// Returns a tenant's usage over all months that are kept, as metrics.
pub(crate) fn metrics(usage: &metadata::TenantUsage) -> Metrics {
    columns(amounts(usage.total())).map(|(_, name, amount)| (name.to_owned(), Value::Real(amount))).into()
}

fn described(tenant: &TenantId, usage: &metadata::TenantUsage, mut names: BTreeMap<JobId, String>) -> TenantUsage {
    let months = usage.months.iter().map(|(month, used)| MonthUsage {
        month: format!("{:04}-{:02}", month / 100, month % 100),
        used: amounts(*used),
    });
    let jobs = usage.jobs.iter().map(|(job, used)| JobUsage {
        jid: job.to_string(),
        name: names.remove(job).unwrap_or_default(),
        used: amounts(*used),
    });
    let mut jobs: Vec<_> = jobs.collect();

    let other = usage.outside_recorded_jobs();
    if other != Usage::default() {
        jobs.push(JobUsage { jid: String::new(), name: OTHER_USAGE.to_owned(), used: amounts(other) });
    }
    TenantUsage { tenant: tenant.to_string(), removed_at: None, months: months.collect(), jobs }
}

fn of_tenant(services: &Services, tenant: Listed) -> TenantUsage {
    match tenant {
        Listed::Live(name, record) => {
            let jobs = services.dispatcher.as_tenant(name.clone(), &Mandate::READ_ONLY).job_records();
            let names = jobs.iter().map(|job| (job.submission.id, job.submission.name.clone()));
            described(&name, &record.usage, names.collect())
        }
        Listed::Removed(removed) => {
            let usage = described(&removed.name, &removed.usage, BTreeMap::new());
            TenantUsage { removed_at: Some(removed.removed_at.0), ..usage }
        }
    }
}

fn of_all(services: &Services, query: &PageQuery) -> ClusterUsage {
    let (page, total) = page_of_tenants(services, query);
    ClusterUsage { tenants: page.into_iter().map(|tenant| of_tenant(services, tenant)).collect(), total }
}

fn days_of(tenant: &Listed) -> Vec<DayUsage> {
    let usage = match tenant {
        Listed::Live(_, record) => &record.usage,
        Listed::Removed(removed) => &removed.usage,
    };
    usage.recent_days(now()).map(|(start, names)| of_day(start, names)).collect()
}

fn of_day(start: Timestamp, names: &UsageByName) -> DayUsage {
    let (year, month, day) = start.date();
    DayUsage {
        day: format!("{year:04}-{month:02}-{day:02}"),
        used: amounts(names.iter().map(|(_, used)| *used).sum()),
        names: names.iter().map(|(name, used)| NameUsage { name: name.clone(), used: amounts(*used) }).collect(),
    }
}

/// Returns the tenant of a name, or else the last removed one.
fn find(services: &Services, principal: &Principal, name: &str) -> Result<Listed, RestError> {
    let tenant = visible_tenant(principal, name)?;
    if let Some(record) = services.tenants.get(&tenant) {
        return Ok(Listed::Live(tenant, record));
    }

    let removed = services.tenants.removed_tenants().into_iter().rfind(|removed| removed.name == tenant);
    removed.map(Listed::Removed).ok_or_else(|| no_such_tenant(name))
}

/// Returns a row for each month and for each job. Both kinds of rows count the same usage.
fn table(name: String, tenants: &[TenantUsage]) -> Csv {
    let mut table = Csv::new(name);
    let meters = columns(UsedAmounts::default()).map(|(column, ..)| column);
    table.row(["tenant", "removed-at", "month", "jid", "job-name"].into_iter().chain(meters));
    for usage in tenants {
        let removed_at = usage.removed_at.map_or_else(String::new, |at| Timestamp(at).rfc3339());
        let months = usage.months.iter().map(|month| ([month.month.as_str(), "", ""], month.used));
        let jobs = usage.jobs.iter().map(|job| (["", job.jid.as_str(), job.name.as_str()], job.used));
        for (names, used) in months.chain(jobs) {
            let names = [usage.tenant.as_str(), &removed_at].into_iter().chain(names).map(str::to_owned);
            table.row(names.chain(columns(used).map(|(.., amount)| amount.to_string())));
        }
    }
    table
}

/// `GET /tenants/:tenant/usage`.
async fn usage(
    State(state): State<RestState>,
    Caller(principal): Caller,
    Path(name): Path<String>,
) -> Result<Json<TenantUsage>, RestError> {
    let tenant = find(&state.services, &principal, &name)?;
    Ok(Json(of_tenant(&state.services, tenant)))
}

/// `GET /tenants/:tenant/usage.csv`.
async fn usage_table(
    State(state): State<RestState>,
    Caller(principal): Caller,
    Path(name): Path<String>,
) -> Result<Csv, RestError> {
    let usage = of_tenant(&state.services, find(&state.services, &principal, &name)?);
    Ok(table(format!("usage-{}.csv", usage.tenant), &[usage]))
}

/// `GET /tenants/:tenant/usage/days`.
async fn days(
    State(state): State<RestState>,
    Caller(principal): Caller,
    Path(name): Path<String>,
) -> Result<Json<DailyUsage>, RestError> {
    let days = days_of(&find(&state.services, &principal, &name)?);
    Ok(Json(DailyUsage { tenant: name, days }))
}

/// `GET /tenants/:tenant/usage/days.csv`.
async fn days_table(
    State(state): State<RestState>,
    Caller(principal): Caller,
    Path(name): Path<String>,
) -> Result<Csv, RestError> {
    let days = days_of(&find(&state.services, &principal, &name)?);

    let mut table = Csv::new(format!("usage-{name}-days.csv"));
    let meters = columns(UsedAmounts::default()).map(|(column, ..)| column);
    table.row(["tenant", "day", "name"].into_iter().chain(meters));
    for day in days {
        for row in day.names {
            let amounts = columns(row.used).map(|(.., amount)| amount.to_string());
            table.row([name.clone(), day.day.clone(), row.name].into_iter().chain(amounts));
        }
    }
    Ok(table)
}

/// `DELETE /tenants/:tenant/usage`.
async fn forget(
    State(state): State<RestState>,
    Mandated(mandate): Mandated,
    Path(name): Path<String>,
) -> Result<Json<Empty>, RestError> {
    state.services.tenants.forget_usage(&mandate, tenant_of(&name)?).await?;
    Ok(Json(Empty {}))
}

/// `GET /cluster/usage`.
async fn all_usage(State(state): State<RestState>, Query(query): Query<PageQuery>) -> Json<ClusterUsage> {
    Json(of_all(&state.services, &query))
}

/// `GET /cluster/usage.csv`. It has no rows for jobs, so that its columns can be summed.
async fn all_usage_table(State(state): State<RestState>, Query(query): Query<PageQuery>) -> Csv {
    let mut tenants = of_all(&state.services, &query).tenants;
    tenants.iter_mut().for_each(|usage| usage.jobs.clear());
    table("usage.csv".to_owned(), &tenants)
}

/// `GET /quotas`.
async fn quotas(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantQuotas>,
    Tenant(accounting): Tenant<TenantAccounting>,
) -> Json<QuotaList> {
    let mut used = accounting.quota_use().await;
    used.insert(Quota::Uploads, state.uploads.count(tenant.tenant()));
    let quotas = Quota::ALL.map(|quota| QuotaUse {
        quota,
        description: quota.description().to_owned(),
        is_bytes: quota.is_bytes(),
        limit: tenant.quota(quota),
        used: used.get(&quota).copied(),
    });
    Json(QuotaList { quotas: quotas.into(), grants: shown(&tenant.grants()) })
}
