//! `/tenants/:tenant/usage`: the data for invoices, a Millrace extension.

use std::collections::BTreeMap;

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::State;
use millrace_rest_api::{JobUsage, MonthUsage, TenantUsage, UsedAmounts};
use millrace_types::{Role, TenantId, Usage};

use crate::error::RestError;
use crate::metrics::value::{Metrics, Value};
use crate::openapi::get;
use crate::path::Path;
use crate::state::RestState;
use crate::tenant::{Caller, VIEWER};

/// KiB-milliseconds in a GiB-hour.
const KIB_MS_PER_GIB_HOUR: f64 = 1_048_576.0 * 3_600_000.0;

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/tenants/{tenant}/usage", get(VIEWER, usage, "Get a tenant's usage by month and by job"))
}

/// Converts usage for display. The precision of `f64` is sufficient for invoices.
fn amounts(used: Usage) -> UsedAmounts {
    UsedAmounts {
        processor_seconds: used.processor_us as f64 / 1e6,
        memory_gib_hours: used.memory_kib_ms as f64 / KIB_MS_PER_GIB_HOUR,
        records: used.records,
        bytes: used.bytes,
        state_gib_hours: used.state_kib_ms as f64 / KIB_MS_PER_GIB_HOUR,
    }
}

/// Returns a tenant's usage over all months that are kept, as metrics.
pub(crate) fn metrics(usage: &millrace_metadata_core::TenantUsage) -> Metrics {
    let mut all = Usage::default();
    usage.months.values().for_each(|used| all += *used);
    let used = amounts(all);
    [
        ("processorSeconds", Value::Real(used.processor_seconds)),
        ("memoryGibHours", Value::Real(used.memory_gib_hours)),
        ("stateGibHours", Value::Real(used.state_gib_hours)),
        ("records", Value::count(used.records)),
        ("bytes", Value::count(used.bytes)),
    ]
    .map(|(name, value)| (name.to_owned(), value))
    .into()
}

/// `GET /tenants/:tenant/usage`. Admins may query any tenant. Other callers may query only their own.
async fn usage(
    State(state): State<RestState>,
    Caller(principal): Caller,
    Path(name): Path<String>,
) -> Result<Json<TenantUsage>, RestError> {
    let absent = || RestError::not_found(format!("There is no tenant {name}."));
    let tenant = TenantId::new(name.as_str()).map_err(|_| absent())?;
    let known = state.dispatcher.tenants().contains_key(&tenant);
    if !known || (principal.role < Role::Admin && principal.tenant != tenant) {
        return Err(absent());
    }
    let tenant = state.dispatcher.as_tenant(tenant);
    let usage = tenant.usage();
    let records = tenant.job_records();
    let names: BTreeMap<_, _> = records.iter().map(|record| (record.submission.id, &record.submission.name)).collect();
    let months = usage.months.iter().map(|(month, used)| MonthUsage {
        month: format!("{:04}-{:02}", month / 100, month % 100),
        used: amounts(*used),
    });
    let jobs = usage.jobs.iter().map(|(job, used)| JobUsage {
        jid: job.to_string(),
        name: names.get(job).map_or_else(String::new, ToString::to_string),
        used: amounts(*used),
    });
    Ok(Json(TenantUsage { tenant: name, months: months.collect(), jobs: jobs.collect() }))
}
