//! What tenants use: the data for invoices, and quotas beside their use. Millrace extensions.

use std::collections::BTreeMap;

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::State;
use millrace_jobmanager::{Principal, Services, TenantAccounting, TenantQuotas};
use millrace_metadata_core::{self as metadata, RemovedTenant};
use millrace_rest_api::{ClusterUsage, Empty, JobUsage, MonthUsage, QuotaList, QuotaUse, TenantUsage, UsedAmounts};
use millrace_types::{JobId, Quota, Role, TenantId, Timestamp, Usage};

use crate::access::tenants::{shown, tenant_of};
use crate::csv::Csv;
use crate::error::RestError;
use crate::metrics::value::{Metrics, Value};
use crate::openapi::{delete, get};
use crate::path::Path;
use crate::state::RestState;
use crate::tenant::{ADMIN, Caller, Tenant, VIEWER};

/// KiB-milliseconds in a GiB-hour.
const KIB_MS_PER_GIB_HOUR: f64 = 1_048_576.0 * 3_600_000.0;

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/quotas", get(VIEWER, quotas, "List the tenant's quotas and current usage"))
        .api_route("/tenants/{tenant}/usage", get(VIEWER, usage, "Get a tenant's usage by month and by job"))
        .api_route("/tenants/{tenant}/usage.csv", get(VIEWER, usage_table, "Get a tenant's usage as CSV"))
        .api_route("/tenants/{tenant}/usage", delete(ADMIN, forget, "Delete the usage of a removed tenant"))
        .api_route("/cluster/usage", get(ADMIN, all_usage, "Get the usage of all tenants"))
        .api_route("/cluster/usage.csv", get(ADMIN, all_usage_table, "Get the usage of all tenants by month as CSV"))
}

/// Converts usage for display. The precision of `f64` is sufficient for invoices.
fn amounts(used: Usage) -> UsedAmounts {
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
    }
}

/// Returns each amount with its names as a column and as a metric.
fn columns(used: UsedAmounts) -> [(&'static str, &'static str, f64); 12] {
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
    ]
}

/// Returns a tenant's usage over all months that are kept, as metrics.
pub(crate) fn metrics(usage: &metadata::TenantUsage) -> Metrics {
    let mut all = Usage::default();
    usage.months.values().for_each(|used| all += *used);
    columns(amounts(all)).map(|(_, name, amount)| (name.to_owned(), Value::Real(amount))).into()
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
    TenantUsage { tenant: tenant.to_string(), removed_at: None, months: months.collect(), jobs: jobs.collect() }
}

fn of_tenant(services: &Services, tenant: TenantId) -> TenantUsage {
    let usage = TenantAccounting::new(&services.accounting, &tenant).usage();
    let tenant = services.dispatcher.as_tenant(tenant);
    let records = tenant.job_records();
    let names = records.iter().map(|record| (record.submission.id, record.submission.name.clone()));
    described(tenant.tenant(), &usage, names.collect())
}

fn of_removed(removed: &RemovedTenant) -> TenantUsage {
    TenantUsage { removed_at: Some(removed.removed_at.0), ..described(&removed.name, &removed.usage, BTreeMap::new()) }
}

/// Admins may query any tenant, or the last removed one of a name. Other callers may query only their own.
fn of_name(services: &Services, principal: &Principal, name: &str) -> Result<TenantUsage, RestError> {
    let absent = || RestError::not_found(format!("There is no tenant {name}."));
    let may = |tenant: &TenantId| principal.role == Role::Admin || principal.tenant == *tenant;
    let tenant = TenantId::new(name).ok().filter(may).ok_or_else(absent)?;
    if services.tenants.all().contains_key(&tenant) {
        return Ok(of_tenant(services, tenant));
    }
    services.tenants.removed_tenants().iter().rfind(|removed| removed.name == tenant).map(of_removed).ok_or_else(absent)
}

fn of_all(services: &Services) -> Vec<TenantUsage> {
    let tenants = services.tenants.all().into_keys().map(|tenant| of_tenant(services, tenant));
    tenants.chain(services.tenants.removed_tenants().iter().map(of_removed)).collect()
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
    of_name(&state.services, &principal, &name).map(Json)
}

/// `GET /tenants/:tenant/usage.csv`.
async fn usage_table(
    State(state): State<RestState>,
    Caller(principal): Caller,
    Path(name): Path<String>,
) -> Result<Csv, RestError> {
    let usage = of_name(&state.services, &principal, &name)?;
    Ok(table(format!("usage-{}.csv", usage.tenant), &[usage]))
}

/// `DELETE /tenants/:tenant/usage`.
async fn forget(State(state): State<RestState>, Path(name): Path<String>) -> Result<Json<Empty>, RestError> {
    state.services.tenants.forget_usage(tenant_of(&name)?).await?;
    Ok(Json(Empty {}))
}

/// `GET /cluster/usage`.
async fn all_usage(State(state): State<RestState>) -> Json<ClusterUsage> {
    Json(ClusterUsage { tenants: of_all(&state.services) })
}

/// `GET /cluster/usage.csv`. It has no rows for jobs, so that its columns can be summed.
async fn all_usage_table(State(state): State<RestState>) -> Csv {
    let mut tenants = of_all(&state.services);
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
