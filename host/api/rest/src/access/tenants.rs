//! `/tenants`, and what concerns all of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::State;
use millrace_jobmanager::{Mandate, Principal, Services, now};
use millrace_metadata_core::{self as metadata, TenantRecord};
use millrace_rest_api::{
    ClusterJobs, Empty, NewTenant, RemovedTenant, TenantChange, TenantChanged, TenantGrants, TenantInfo, TenantJob,
    TenantList, TenantRemoval,
};
use millrace_types::{Grant, Grants, Quota, Role, TenantId};
use schemars::JsonSchema;
use serde::Deserialize;

use crate::audit::Audit;
use crate::body::Body;
use crate::error::RestError;
use crate::jobs::summary;
use crate::openapi::{delete, get, patch, post, put};
use crate::paging::PageQuery;
use crate::path::{Path, Query};
use crate::state::RestState;
use crate::tenant::{ADMIN, Caller, Mandated, VIEWER};

/// The scheme of the grants in the field `kafka`, which is older than the field for all connectors.
const KAFKA: &str = "kafka";

pub(super) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/tenants", get(ADMIN, tenants, "List the tenants and their quotas"))
        .api_route("/tenants", post(ADMIN, add_tenant, "Add a tenant"))
        .api_route("/tenants/{tenant}", get(VIEWER, details, "Get a tenant and its quotas"))
        .api_route("/tenants/{tenant}", patch(ADMIN, change_tenant, "Suspend or resume a tenant"))
        .api_route("/tenants/{tenant}", delete(ADMIN, remove_tenant, "Remove a tenant, or purge it with all its data"))
        .api_route(
            "/tenants/{tenant}/grants",
            put(ADMIN, set_grants, "Set the endpoints and environment variables that a tenant may access"),
        )
        .api_route("/tenants/{tenant}/quotas", patch(ADMIN, set_quotas, "Change the quotas of a tenant"))
        .api_route("/cluster/jobs", get(ADMIN, all_jobs, "List the jobs of all tenants"))
}

type Answer<T> = Result<Json<T>, RestError>;

/// An entry in a list of tenants.
pub(crate) enum Listed {
    Live(TenantId, Arc<TenantRecord>),
    Removed(metadata::RemovedTenant),
}

impl Listed {
    fn name(&self) -> &TenantId {
        match self {
            Self::Live(name, _) => name,
            Self::Removed(removed) => &removed.name,
        }
    }
}

/// Returns a page of the tenants, with the removed ones last, and the number of matches on all pages.
pub(crate) fn page_of_tenants(services: &Services, query: &PageQuery) -> (Vec<Listed>, u64) {
    let live = services.tenants.all().into_iter().map(|(name, record)| Listed::Live(name, record));
    let removed = services.tenants.removed_tenants().into_iter().map(Listed::Removed);
    query.select(live.chain(removed).collect(), Listed::name)
}

fn info(services: &Services, name: TenantId, record: &TenantRecord) -> TenantInfo {
    let tenant = services.dispatcher.as_tenant(name, &Mandate::READ_ONLY);
    let unfinished = tenant.job_records().iter().filter(|job| !job.status.is_terminal()).count();
    TenantInfo {
        name: tenant.tenant().to_string(),
        jobs: u32::try_from(unfinished).unwrap_or(u32::MAX),
        quotas: record.quotas.clone(),
        grants: shown(&tenant.quotas().grants()),
        suspended: record.is_suspended,
    }
}

/// `GET /tenants`.
async fn tenants(State(state): State<RestState>, Query(query): Query<PageQuery>) -> Json<TenantList> {
    let (page, total) = page_of_tenants(&state.services, &query);
    let mut list = TenantList { tenants: Vec::new(), removed: Vec::new(), total };
    for listed in page {
        match listed {
            Listed::Live(name, record) => list.tenants.push(info(&state.services, name, &record)),
            Listed::Removed(removed) => list.removed.push(RemovedTenant {
                name: removed.name.to_string(),
                removed_at: removed.removed_at.0,
                purged: removed.is_purged,
            }),
        }
    }
    Json(list)
}

/// `GET /tenants/:tenant`.
async fn details(
    State(state): State<RestState>,
    Caller(principal): Caller,
    Path(name): Path<String>,
) -> Answer<TenantInfo> {
    let tenant = visible_tenant(&principal, &name)?;
    let record = state.services.tenants.get(&tenant).ok_or_else(|| no_such_tenant(&name))?;
    Ok(Json(info(&state.services, tenant, &record)))
}

/// `GET /cluster/jobs`.
async fn all_jobs(State(state): State<RestState>) -> Json<ClusterJobs> {
    let (now, mut jobs) = (now(), Vec::new());
    for tenant in state.services.tenants.all().into_keys() {
        let own = state.services.dispatcher.as_tenant(tenant.clone(), &Mandate::READ_ONLY).jobs();
        jobs.extend(own.iter().map(|job| TenantJob {
            tenant: tenant.to_string(),
            job: summary(job, now),
            task_managers: job.task_managers().iter().map(ToString::to_string).collect(),
        }));
    }
    jobs.sort_by_key(|listed| std::cmp::Reverse(listed.job.start_time));
    Json(ClusterJobs { jobs })
}

pub(crate) fn shown(grants: &Grants) -> TenantGrants {
    let mut shown = TenantGrants { env: grants.env.iter().cloned().collect(), ..TenantGrants::default() };
    for grant in &grants.endpoints {
        match grant.scheme.as_str() {
            _ if grant.is_http() => shown.http.push(grant.to_string()),
            KAFKA => shown.kafka.push(grant.authority()),
            _ => shown.other.push(grant.to_string()),
        }
    }
    shown
}

fn endpoints(stated: &TenantGrants) -> Result<BTreeSet<Grant>, String> {
    let connectors = millrace_connector_registry::connectors();
    let brokers = stated.kafka.iter().map(|broker| format!("{KAFKA}://{broker}"));
    let all = stated.http.iter().chain(&stated.other).cloned().chain(brokers);
    all.map(|text| {
        let grant = text.parse::<Grant>().map_err(|error| error.to_string())?;
        if grant.is_http()
            || [millrace_types::TCP_SCHEME, millrace_types::ROLE_SCHEME].contains(&grant.scheme.as_str())
            || connectors.iter().any(|connector| connector.name == grant.scheme)
        {
            return Ok(grant);
        }
        Err(format!(
            "\"{grant}\" is not a valid endpoint: its scheme must be http, https, tcp, aws-role, or the name of a connector"
        ))
    })
    .collect()
}

/// `PUT /tenants/:tenant/grants`.
async fn set_grants(
    State(state): State<RestState>,
    Mandated(mandate): Mandated,
    audit: Audit,
    Path(name): Path<String>,
    Body(stated): Body<TenantGrants>,
) -> Answer<Empty> {
    let endpoints = endpoints(&stated).map_err(RestError::bad_request)?;
    audit.name("grant", &endpoints);
    state
        .services
        .tenants
        .set_grants(&mandate, &tenant_of(&name)?, Grants { endpoints, env: stated.env.into_iter().collect() })
        .await?;
    Ok(Json(Empty {}))
}

pub(crate) fn no_such_tenant(name: &str) -> RestError {
    RestError::not_found(format!("There is no tenant {name}."))
}

/// Returns the tenant of a name if the caller may see it. Only admins see other tenants than their own.
pub(crate) fn visible_tenant(principal: &Principal, name: &str) -> Result<TenantId, RestError> {
    match TenantId::new(name) {
        Ok(tenant) if principal.role == Role::Admin || principal.tenant == tenant => Ok(tenant),
        _ => Err(no_such_tenant(name)),
    }
}

pub(crate) fn tenant_of(name: &str) -> Result<TenantId, RestError> {
    TenantId::new(name).map_err(|error| RestError::bad_request(error.to_string()))
}

/// `POST /tenants`.
async fn add_tenant(
    State(state): State<RestState>,
    Mandated(mandate): Mandated,
    audit: Audit,
    Body(stated): Body<NewTenant>,
) -> Answer<Empty> {
    let tenant = tenant_of(&stated.name)?;
    audit.name("tenant", [&tenant]);
    state.services.tenants.add_tenant(&mandate, tenant, stated.quotas).await?;
    Ok(Json(Empty {}))
}

/// `PATCH /tenants/:tenant`.
async fn change_tenant(
    State(state): State<RestState>,
    Mandated(mandate): Mandated,
    Path(name): Path<String>,
    Body(change): Body<TenantChange>,
) -> Answer<TenantChanged> {
    let tenant = tenant_of(&name)?;
    if !change.resume_jobs {
        state.services.tenants.set_suspended(&mandate, &tenant, change.suspended).await?;
        return Ok(Json(TenantChanged::default()));
    }

    if change.suspended {
        return Err(RestError::bad_request("\"resume-jobs\" requires \"suspended\": false"));
    }
    Ok(Json(TenantChanged { resumed: state.services.tenants.resume_with_jobs(&mandate, &tenant).await? }))
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
struct RemoveQuery {
    /// Cancels the tenant's jobs and deletes all its data. Without this, it must have neither jobs nor bundles.
    purge: bool,
}

/// `DELETE /tenants/:tenant?purge=true`.
async fn remove_tenant(
    State(state): State<RestState>,
    Mandated(mandate): Mandated,
    audit: Audit,
    Path(name): Path<String>,
    Query(query): Query<RemoveQuery>,
) -> Answer<TenantRemoval> {
    let tenant = tenant_of(&name)?;
    let warnings = if query.purge {
        audit.name("data-of", [&tenant]);
        state.services.tenants.purge_tenant(&mandate, tenant).await?
    } else {
        state.services.tenants.remove_tenant(&mandate, tenant).await?
    };
    Ok(Json(TenantRemoval { warnings }))
}

/// `PATCH /tenants/:tenant/quotas`: changes the quotas that are named; `null` removes a limit.
async fn set_quotas(
    State(state): State<RestState>,
    Mandated(mandate): Mandated,
    audit: Audit,
    Path(name): Path<String>,
    Body(quotas): Body<BTreeMap<Quota, Option<u64>>>,
) -> Answer<Empty> {
    let shown = |limit: &Option<u64>| limit.map_or_else(|| "none".to_owned(), |limit| limit.to_string());
    audit.name("quota", quotas.iter().map(|(quota, limit)| format!("{}={}", quota.name(), shown(limit))));
    state.services.tenants.set_quotas(&mandate, tenant_of(&name)?, quotas).await?;
    Ok(Json(Empty {}))
}
