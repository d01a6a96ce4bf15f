//! `/session`, `/tokens` and `/tenants`: Millrace extensions.

use std::collections::BTreeMap;

use aide::OperationOutput;
use aide::axum::ApiRouter;
use aide::generate::GenContext;
use aide::openapi::{Operation, Response as Described};
use axum::Json;
use axum::extract::State;
use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::{IntoResponse, Response};
use millrace_jobmanager::{self as jobmanager, Principal, TenantDispatcher};
use millrace_metadata_core::TokenRecord;
use millrace_rest_api::{
    Empty, NewTenant, NewToken, SessionInfo, SignIn, TenantGrants, TenantInfo, TenantList, TokenCreated, TokenInfo,
    TokenList,
};
use millrace_types::{BrokerAddressError, GrantError, Grants, Quota, TenantId, TokenId};

use crate::body::Body;
use crate::error::RestError;
use crate::openapi::{delete, get, patch, post, put};
use crate::path::{Path, path_parameter};
use crate::state::RestState;
use crate::tenant::{ADMIN, COOKIE, COOKIE_AGE, Caller, DEVELOPER, PUBLIC, Tenant, VIEWER, identify, unknown_token};

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/session", get(VIEWER, session, "Get the tenant and role of the caller"))
        .api_route("/session", post(PUBLIC, sign_in, "Sign a browser in"))
        .api_route("/session", delete(PUBLIC, sign_out, "Sign a browser out"))
        .api_route("/tokens", get(DEVELOPER, tokens, "List the tokens of the tenant"))
        .api_route("/tokens", post(DEVELOPER, create_token, "Create a token"))
        .api_route("/tokens/{tokenid}", delete(DEVELOPER, revoke_token, "Revoke a token"))
        .api_route("/tenants", get(ADMIN, tenants, "List the tenants and their quotas"))
        .api_route("/tenants", post(ADMIN, add_tenant, "Add a tenant"))
        .api_route(
            "/tenants/{tenant}",
            delete(ADMIN, remove_tenant, "Remove a tenant without bundles and running jobs"),
        )
        .api_route("/tenants/{tenant}/grants", put(ADMIN, set_grants, "Set what a tenant's code may reach"))
        .api_route("/tenants/{tenant}/quotas", patch(ADMIN, set_quotas, "Change the quotas of a tenant"))
}

type Answer<T> = Result<Json<T>, RestError>;

fn session_info(state: &RestState, principal: Principal) -> SessionInfo {
    let Principal { tenant, role, .. } = principal;
    SessionInfo {
        tenant: tenant.to_string(),
        role,
        authentication: state.requires_tokens(),
        tokens_waived: state.waives_tokens(),
    }
}

/// `GET /session`.
async fn session(State(state): State<RestState>, Caller(principal): Caller) -> Json<SessionInfo> {
    Json(session_info(&state, principal))
}

/// A response that sets the browser's cookie.
pub(crate) struct WithCookie<T>(HeaderValue, T);

impl<T> IntoResponse for WithCookie<T>
where
    Json<T>: IntoResponse,
{
    fn into_response(self) -> Response {
        ([(header::SET_COOKIE, self.0)], Json(self.1)).into_response()
    }
}

impl<T: schemars::JsonSchema> OperationOutput for WithCookie<T> {
    type Inner = T;

    fn inferred_responses(context: &mut GenContext, operation: &mut Operation) -> Vec<(Option<u16>, Described)> {
        Json::<T>::inferred_responses(context, operation)
    }
}

/// Returns a cookie that scripts cannot read and that other sites cannot send. If this server or a proxy uses TLS, the
/// cookie is limited to encrypted connections.
fn cookie(state: &RestState, headers: &HeaderMap, token: &str, seconds: u64) -> Result<HeaderValue, RestError> {
    let by_proxy = headers.get("x-forwarded-proto").is_some_and(|proto| proto == "https");
    let is_encrypted = by_proxy || state.options.tls.is_enabled();
    let secure = if is_encrypted { "; Secure" } else { "" };
    let text = format!("{COOKIE}={token}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Strict{secure}");
    HeaderValue::try_from(text).map_err(|_| unknown_token())
}

/// `POST /session`: signs a browser in.
async fn sign_in(
    State(state): State<RestState>,
    headers: HeaderMap,
    Body(stated): Body<SignIn>,
) -> Result<WithCookie<SessionInfo>, RestError> {
    let token = stated.token.trim();
    let principal = if state.requires_tokens() {
        identify(&state, token).await?
    } else {
        return Err(RestError::bad_request("This cluster does not require tokens."));
    };
    Ok(WithCookie(cookie(&state, &headers, token, COOKIE_AGE.as_secs())?, session_info(&state, principal)))
}

/// `DELETE /session`: signs a browser out. Its token stays valid.
async fn sign_out(State(state): State<RestState>, headers: HeaderMap) -> Result<WithCookie<Empty>, RestError> {
    Ok(WithCookie(cookie(&state, &headers, "", 0)?, Empty {}))
}

fn token_info(id: TokenId, record: &TokenRecord) -> TokenInfo {
    TokenInfo {
        id: id.to_string(),
        name: record.name.clone(),
        tenant: record.tenant.to_string(),
        role: record.role,
        created_at: record.created_at.0,
        expires_at: record.expires_at.map(|end| end.0),
    }
}

/// `GET /tokens`.
async fn tokens(Tenant(tenant): Tenant) -> Json<TokenList> {
    let tokens = tenant.tokens();
    Json(TokenList { tokens: tokens.iter().map(|(id, record)| token_info(*id, record)).collect() })
}

/// `POST /tokens`.
async fn create_token(
    State(state): State<RestState>,
    Caller(principal): Caller,
    Body(stated): Body<NewToken>,
) -> Answer<TokenCreated> {
    let lifetime_ms = stated.expires_in_seconds.map(|seconds| seconds.saturating_mul(1_000));
    let wanted = jobmanager::NewToken { role: stated.role, name: stated.name, lifetime_ms };
    let (token, id, record) = state.dispatcher.create_token(&principal, wanted).await?;
    Ok(Json(TokenCreated { token, info: token_info(id, &record) }))
}

/// `DELETE /tokens/:id`.
async fn revoke_token(
    State(state): State<RestState>,
    Caller(principal): Caller,
    Path(id): Path<String>,
) -> Answer<Empty> {
    state.dispatcher.revoke_token(&principal, path_parameter("tokenid", &id)?).await?;
    Ok(Json(Empty {}))
}

/// `GET /tenants`.
async fn tenants(State(state): State<RestState>) -> Json<TenantList> {
    let info = |(id, record): (TenantId, std::sync::Arc<millrace_metadata_core::TenantRecord>)| {
        let name = id.to_string();
        let tenant = state.dispatcher.as_tenant(id);
        TenantInfo { jobs: tenant.overview().jobs_running, name, quotas: record.quotas.clone(), grants: shown(&tenant) }
    };
    Json(TenantList { tenants: state.dispatcher.tenants().into_iter().map(info).collect() })
}

fn shown(tenant: &TenantDispatcher) -> TenantGrants {
    let grants = tenant.grants();
    TenantGrants {
        http: grants.http.iter().map(ToString::to_string).collect(),
        env: grants.env.iter().cloned().collect(),
        kafka: tenant.brokers(),
    }
}

/// `PUT /tenants/:tenant/grants`.
async fn set_grants(
    State(state): State<RestState>,
    Path(name): Path<String>,
    Body(stated): Body<TenantGrants>,
) -> Answer<Empty> {
    let http: Result<_, GrantError> = stated.http.iter().map(|origin| origin.parse()).collect();
    let http = http.map_err(|error| RestError::bad_request(error.to_string()))?;
    let grants = Grants { http, env: stated.env.into_iter().collect() };
    let brokers: Result<_, BrokerAddressError> = stated.kafka.iter().map(|broker| broker.parse()).collect();
    let brokers = brokers.map_err(|error| RestError::bad_request(error.to_string()))?;
    state.dispatcher.set_grants(tenant_of(&name)?, grants, brokers).await?;
    Ok(Json(Empty {}))
}

fn tenant_of(name: &str) -> Result<TenantId, RestError> {
    TenantId::new(name).map_err(|error| RestError::bad_request(error.to_string()))
}

/// `POST /tenants`.
async fn add_tenant(State(state): State<RestState>, Body(stated): Body<NewTenant>) -> Answer<Empty> {
    state.dispatcher.add_tenant(tenant_of(&stated.name)?).await?;
    Ok(Json(Empty {}))
}

/// `DELETE /tenants/:tenant`.
async fn remove_tenant(State(state): State<RestState>, Path(name): Path<String>) -> Answer<Empty> {
    state.dispatcher.remove_tenant(tenant_of(&name)?).await?;
    Ok(Json(Empty {}))
}

/// `PATCH /tenants/:tenant/quotas`: changes the quotas that are named; `null` removes a limit.
async fn set_quotas(
    State(state): State<RestState>,
    Path(name): Path<String>,
    Body(quotas): Body<BTreeMap<Quota, Option<u64>>>,
) -> Answer<Empty> {
    state.dispatcher.set_quotas(tenant_of(&name)?, quotas).await?;
    Ok(Json(Empty {}))
}
