//! Authentication and authorization.
//!
//! Invariants:
//! - One layer, [`authenticate`], determines the [`Principal`] of a request. Everything that needs a principal fails
//!   without one.
//! - Each route states the role that it requires ([`Access`]), and [`restricted`] checks it before the handler runs.
//! - A request acts only while its token is valid and its tenant is active, however long it has waited. After that, its
//!   writes fail, and its body, its queries, a download and an open-ended response stop.
//! - Only a token that is limited to one stream may stand in a URL, which proxies log.

use std::time::Duration;

use aide::OperationInput;
use aide::axum::routing::ApiMethodRouter;
use axum::body::HttpBody;
use axum::extract::{FromRequestParts, Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use millrace_jobmanager::{
    AccessControl, DispatcherError, Mandate, Principal, Scoped, ServerPaths, Services, TenantDispatcher, TenantMirrors,
    now,
};
use millrace_metadata_core::TokenScope;
use millrace_types::{Quota, Role, TenantId};

use crate::audit::is_query;
use crate::connections::holding;
use crate::error::{OverQuota, RestError};
use crate::hiding::hide_paths;
use crate::oidc::Oidc;
use crate::open_ended::{self, is_open_ended};
use crate::query::{has_parameter, take_parameter};
use crate::state::RestState;

/// The cookie with the token of a signed-in browser.
pub(crate) const COOKIE: &str = "millrace-token";

/// How long a browser stays signed in.
pub(crate) const COOKIE_AGE: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// The header with the tenant that an admin acts for.
pub(crate) const TENANT: HeaderName = HeaderName::from_static("millrace-tenant");

/// Who may call a route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    /// Everyone.
    Public,
    /// Callers with at least this role.
    From(Role),
}

/// For information that a client needs before it has a token.
pub(crate) const PUBLIC: Access = Access::Public;
/// For read-only requests.
pub(crate) const VIEWER: Access = Access::From(Role::Viewer);
/// For actions on jobs.
pub(crate) const OPERATOR: Access = Access::From(Role::Operator);
/// For changes of code, and for tokens.
pub(crate) const DEVELOPER: Access = Access::From(Role::Developer);
/// For requests that affect all tenants.
pub(crate) const ADMIN: Access = Access::From(Role::Admin);

/// The result of the authentication layer: the caller, or why the caller is unknown.
#[derive(Clone)]
struct Asking(Result<Principal, RestError>);

/// Authenticates the request for the layers and handlers that follow.
pub(crate) async fn authenticate(State(state): State<RestState>, mut request: Request, next: Next) -> Response {
    if let Some(tenant) = take_parameter(request.uri_mut(), "tenant") {
        request.headers_mut().insert(TENANT, HeaderValue::try_from(tenant).unwrap_or(HeaderValue::from_static("")));
    }
    let in_url = take_parameter(request.uri_mut(), "token");
    let is_in_url = in_url.is_some();
    // Senders of webhooks add parameters of their own. A request for an answer must not pass for a plain append, though.
    if is_in_url
        && request.method() == Method::POST
        && request.uri().path().starts_with("/streams/")
        && !["answer", "match"].iter().all(|name| has_parameter(request.uri(), name))
        && let Ok(path) = request.uri().path().parse()
    {
        *request.uri_mut() = path;
    }
    let token = in_url.or_else(|| token_of(request.headers()).map(str::to_owned));
    let (owner, token) = match token {
        _ if !state.requires_tokens() => (Ok(Principal::anonymous()), None),
        Some(token) => (identify(&state, &token).await, Some(token)),
        None => (Err(no_token()), None),
    };
    let mut in_progress = None;
    let asking = owner.clone().and_then(|owner| {
        let is_post = request.method() == Method::POST;
        let appends_to = if is_post { request.uri().path().strip_prefix("/streams/") } else { None };
        check_scope(&owner, appends_to, is_in_url && token.is_some())?;
        let principal = acting(&state.services.access, owner, request.headers())?;
        if !is_exempt_from_rate(request.method(), request.uri().path()) {
            check_rate(&state.services, &principal)?;
            if principal.role != Role::Admin {
                in_progress = Some(state.limits.requests.try_take(&principal.tenant, 1)?);
            }
        }
        Ok(principal)
    });
    let audited = state.options.audit.as_ref().and_then(|audit| audit.begin(&mut request));
    let by = asking.clone().or(owner).ok();
    let uri = request.uri().clone();
    if let Some(by) = asking.as_ref().ok().filter(|_| !request.body().is_end_stream()) {
        let revoked = loses_access(state.clone(), by.clone(), token.clone());
        request =
            request.map(|body| open_ended::broken_off(body, revoked, "the request's token is no longer authorized"));
    }
    request.extensions_mut().insert(Asking(asking.clone()));
    let answer = match asking {
        Ok(by) => serve(&state, by, token.clone(), request, next).await,
        // The route decides whether it needs a caller.
        Err(_) => next.run(request).await,
    };
    if let Some(entry) = audited {
        entry.write(by.clone(), answer.status(), now()).await;
    }
    let Some(by) = by else { return answer };
    if let Some(OverQuota(reason)) = answer.extensions().get() {
        let subject = alert_subject(uri.path(), answer.headers());
        Scoped::new(&state.services.alerting, &by.tenant, &Mandate::CLUSTER)
            .report_refusal(subject, reason.clone())
            .await;
    }
    let answer = match hidden_from(&state, &by) {
        Some(paths) => hide_paths(answer, uri.path(), paths).await,
        None => answer,
    };
    let answer = holding(answer, in_progress);
    let lasts = is_open_ended(&answer) || answer.headers().contains_key(header::CONTENT_DISPOSITION);
    if lasts { open_ended::until(answer, loses_access(state, by, token)) } else { answer }
}

/// Runs a handler under the caller's mandate, so that it acts only while that caller still has access.
async fn serve(state: &RestState, by: Principal, token: Option<String>, mut request: Request, next: Next) -> Response {
    let work = state.services.mandates().begin(&by.tenant);
    let mandate = work.mandate();
    request.extensions_mut().insert(mandate.clone());

    let can_be_dropped = changes_nothing(request.method(), request.uri().path());
    let handling = Box::pin(async {
        if can_be_dropped {
            return mandate.unless_revoked(next.run(request)).await;
        }
        mandate.check()?;
        Ok(next.run(request).await)
    });

    let revoked = loses_access(state.clone(), by.clone(), token.clone());
    match work.run(revoked, handling).await {
        Ok(answer) => answer,
        Err(ended) => {
            let refusal = viewer(state, token.as_deref()).await.err();
            refusal.unwrap_or_else(|| DispatcherError::from(ended).into()).into_response()
        }
    }
}

/// Returns the paths that a caller must not read. Admins operate the cluster, and read all.
pub(crate) fn hidden_from(state: &RestState, by: &Principal) -> Option<ServerPaths> {
    (by.role != Role::Admin).then(|| state.services.server_paths(&by.tenant))
}

/// Returns whether a request stores nothing, so that its handler may be dropped at any point.
pub(crate) fn changes_nothing(method: &Method, path: &str) -> bool {
    let parts: Vec<_> = path.strip_prefix("/v1").unwrap_or(path).split('/').collect();
    let is_test = matches!(parts[..], ["", "deployments", _, "test" | "preview"]);
    matches!(*method, Method::GET | Method::HEAD) || is_query(path) || is_test
}

/// Returns the subject of the alert for a request that a quota has rejected. A subject raises one alert an hour, so the
/// request rate has its own: it must not hide that a stream is full, for example.
fn alert_subject<'a>(path: &'a str, response_headers: &HeaderMap) -> &'a str {
    if response_headers.contains_key(header::RETRY_AFTER) {
        return Quota::Requests.name();
    }
    path.split('/').nth(1).unwrap_or_default()
}

/// Returns the caller if it may use a [`VIEWER`] route of its own tenant.
pub(crate) async fn viewer(state: &RestState, token: Option<&str>) -> Result<Principal, RestError> {
    if !state.requires_tokens() {
        return Ok(Principal::anonymous());
    }

    let principal = Box::pin(identify(state, token.ok_or_else(no_token)?.trim())).await?;
    check_scope(&principal, None, false)?;
    state.services.access.check_active(&principal)?;
    Ok(principal)
}

/// Waits until a request would be refused that was accepted from this caller.
pub(crate) async fn loses_access(state: RestState, by: Principal, token: Option<String>) {
    let token_ends = async {
        match (token, by.token, by.expires_at) {
            (Some(token), Some(_), _) => state.services.access.refuses(&token).await,
            // Identity providers do not report revoked tokens.
            (_, _, Some(end)) => tokio::time::sleep(Duration::from_millis(end.since_ms(now()))).await,
            _ => std::future::pending().await,
        }
    };
    tokio::select! {
        () = token_ends => (),
        () = state.services.access.shuts_out(&by) => (),
    }
}

/// Returns the token of a request: programs send it in a header, browsers in a cookie.
pub(crate) fn token_of(headers: &HeaderMap) -> Option<&str> {
    // Other schemes are meant for a proxy with its own password, which passes the header on.
    for shown in headers.get_all(header::AUTHORIZATION) {
        let (scheme, token) = match shown.to_str().map(str::trim) {
            Ok(shown) => shown.split_once(' ').unwrap_or((shown, "")),
            Err(_) => continue,
        };
        if scheme.eq_ignore_ascii_case("bearer") {
            return Some(token.trim()).filter(|token| !token.is_empty());
        }
    }

    let cookies = headers.get_all(header::COOKIE).iter().filter_map(|cookies| cookies.to_str().ok());
    let mut pairs = cookies.flat_map(|cookies| cookies.split(';')).filter_map(|pair| pair.trim().split_once('='));
    pairs.find(|(name, _)| *name == COOKIE).map(|(_, token)| token)
}

/// Returns the owner of a token, which is from the cluster or from an identity provider.
pub(crate) async fn identify(state: &RestState, token: &str) -> Result<Principal, RestError> {
    match &state.options.oidc {
        Some(oidc) if Oidc::may_know(token) => oidc.principal(token, &state.services.tenants).await,
        _ => state.services.access.principal(token).ok_or_else(unknown_token),
    }
}

/// Refuses a token for one stream anywhere else, and any other token in a URL.
fn check_scope(owner: &Principal, appends_to: Option<&str>, is_in_url: bool) -> Result<(), RestError> {
    let text = match &owner.scope {
        TokenScope::Stream(name) if appends_to == Some(&name.to_string()) => return Ok(()),
        TokenScope::Stream(name) => {
            format!("This token can only append to the stream \"{name}\": POST /streams/{name}")
        }
        _ if is_in_url => {
            "Only an append-only stream token may be passed in a URL: send this token in the Authorization header"
                .to_owned()
        }
        _ => return Ok(()),
    };
    Err(RestError::new(StatusCode::FORBIDDEN, text))
}

/// Returns the caller as a user of the tenant that the request names.
fn acting(access: &AccessControl, principal: Principal, headers: &HeaderMap) -> Result<Principal, RestError> {
    access.check_active(&principal)?;
    let Some(tenant) = headers.get(&TENANT) else { return Ok(principal) };
    let tenant = tenant.to_str().ok().and_then(|name| TenantId::new(name).ok());
    let tenant =
        tenant.ok_or_else(|| RestError::bad_request("The header Millrace-Tenant is not a valid tenant name."))?;
    Ok(access.acting_for(&principal, tenant)?)
}

fn is_exempt_from_rate(method: &Method, path: &str) -> bool {
    match path.split('/').nth(1) {
        // Followers poll this route for each idle connection to their PostgreSQL port.
        Some("session") => method == Method::GET,
        // A tenant must be able to find and revoke the token that uses up its quota.
        Some("tokens") => method != Method::POST,
        _ => false,
    }
}

/// Enforces the quota `requests`. Admins are exempt, so that a busy tenant cannot lock them out.
pub(crate) fn check_rate(services: &Services, principal: &Principal) -> Result<(), RestError> {
    if principal.role == Role::Admin {
        return Ok(());
    }
    services.tenants.admit_request(&principal.tenant).map_err(|error| RestError::from(error).retryable())
}

fn no_token() -> RestError {
    RestError::new(
        StatusCode::UNAUTHORIZED,
        "This cluster requires a token: send the header \"Authorization: Bearer mrt_…\", or use `millrace login`. \
         Create a token with `millrace token create`",
    )
}

pub(crate) fn unknown_token() -> RestError {
    RestError::new(StatusCode::UNAUTHORIZED, "The token is unknown, expired or revoked: ask for a new one")
}

/// Returns the route, restricted to callers with this access.
pub(crate) fn restricted(route: ApiMethodRouter<RestState>, access: Access) -> ApiMethodRouter<RestState> {
    route.route_layer(from_fn_with_state(access, check))
}

async fn check(State(access): State<Access>, request: Request, next: Next) -> Response {
    let refused = match (access, request.extensions().get::<Asking>()) {
        (Access::Public, Some(_)) => None,
        (_, None) => Some(missing_auth_layer()),
        (Access::From(_), Some(Asking(Err(refused)))) => Some(refused.clone()),
        (Access::From(least), Some(Asking(Ok(principal)))) => {
            (principal.role < least).then(|| too_weak(principal, least))
        }
    };
    match refused {
        Some(refused) => refused.into_response(),
        None => next.run(request).await,
    }
}

fn too_weak(principal: &Principal, least: Role) -> RestError {
    let text = format!("This requires the role {least}, but your token has the role {}", principal.role);
    RestError::new(StatusCode::FORBIDDEN, text)
}

/// Returns the error for a route without the authentication layer, which is a bug in the server.
fn missing_auth_layer() -> RestError {
    tracing::error!("a route is served without its authentication");
    RestError::new(StatusCode::INTERNAL_SERVER_ERROR, "Internal server error.")
}

/// The authenticated sender of a request.
pub(crate) struct Caller(pub(crate) Principal);

impl OperationInput for Caller {}

impl<S: Send + Sync> FromRequestParts<S> for Caller {
    type Rejection = RestError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, RestError> {
        let Asking(asking) = parts.extensions.get::<Asking>().ok_or_else(missing_auth_layer)?;
        asking.clone().map(Self)
    }
}

/// The mandate of a request, for the services that act across tenants.
pub(crate) struct Mandated(pub(crate) Mandate);

impl OperationInput for Mandated {}

impl<S: Send + Sync> FromRequestParts<S> for Mandated {
    type Rejection = RestError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, RestError> {
        parts.extensions.get().cloned().map(Self).ok_or_else(missing_auth_layer)
    }
}

/// One service, restricted to the tenant that the caller acts for. A handler names the handle that it needs, as in
/// `Tenant<TenantTables>`; the default is the Dispatcher.
pub(crate) struct Tenant<H = TenantDispatcher>(pub(crate) H);

impl<H> OperationInput for Tenant<H> {}

impl<H: TenantHandle> FromRequestParts<RestState> for Tenant<H> {
    type Rejection = RestError;

    async fn from_request_parts(parts: &mut Parts, state: &RestState) -> Result<Self, RestError> {
        let Caller(principal) = Caller::from_request_parts(parts, state).await?;
        let Mandated(mandate) = Mandated::from_request_parts(parts, state).await?;
        Ok(Self(H::of(&state.services, &principal.tenant, &mandate)))
    }
}

/// A handle that [`Tenant`] can extract.
pub(crate) trait TenantHandle {
    fn of(services: &Services, tenant: &TenantId, mandate: &Mandate) -> Self;
}

impl TenantHandle for TenantDispatcher {
    fn of(services: &Services, tenant: &TenantId, mandate: &Mandate) -> Self {
        services.dispatcher.as_tenant(tenant.clone(), mandate)
    }
}

impl TenantHandle for TenantMirrors {
    fn of(services: &Services, tenant: &TenantId, mandate: &Mandate) -> Self {
        Self::new(Scoped::new(&services.named_jobs, tenant, mandate))
    }
}

macro_rules! tenant_handles {
    ($($handle:ident => $service:ident,)*) => {$(
        impl TenantHandle for millrace_jobmanager::$handle {
            fn of(services: &Services, tenant: &TenantId, mandate: &Mandate) -> Self {
                Scoped::new(&services.$service, tenant, mandate)
            }
        }
    )*};
}

tenant_handles! {
    TenantAccounting => accounting,
    TenantAlerts => alerting,
    TenantFiles => files,
    TenantNamedJobs => named_jobs,
    TenantPreviews => previews,
    TenantQuotas => quotas,
    TenantSecrets => secrets,
    TenantStatements => statements,
    TenantStreams => streams,
    TenantTables => tables,
    TenantTokens => access,
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_token_is_in_the_header_or_in_the_cookie() {
        let shown = |name: &str, value: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(name.parse::<HeaderName>().unwrap(), value.parse().unwrap());
            token_of(&headers).map(str::to_owned)
        };
        assert_eq!(shown("authorization", "Bearer mrt_1").as_deref(), Some("mrt_1"));
        assert_eq!(shown("authorization", "bearer  mrt_1 ").as_deref(), Some("mrt_1"));
        assert_eq!(shown("cookie", "a=b; millrace-token=mrt_2; c=d").as_deref(), Some("mrt_2"));
        for other in ["Basic bXJ0XzE=", "mrt_1", "Bearer", ""] {
            assert_eq!(shown("authorization", other), None, "{other}");
        }
        assert_eq!(shown("cookie", "xmillrace-token=mrt_2"), None);
    }

    #[test]
    fn only_a_bearer_header_hides_the_cookie() {
        let shown = |authorization: &[&str]| {
            let mut headers = HeaderMap::new();
            headers.insert(header::COOKIE, "millrace-token=mrt_2".parse().unwrap());
            for value in authorization {
                headers.append(header::AUTHORIZATION, value.parse().unwrap());
            }
            token_of(&headers).map(str::to_owned)
        };

        for of_proxy in ["Basic YTpi", "Digest username=\"zoë\"", "Negotiate", ""] {
            assert_eq!(shown(&[of_proxy]).as_deref(), Some("mrt_2"), "{of_proxy}");
            assert_eq!(shown(&[of_proxy, "Bearer mrt_1"]).as_deref(), Some("mrt_1"), "{of_proxy}");
        }
        assert_eq!(shown(&["Bearer"]), None);
    }

    #[test]
    fn the_request_rate_hides_no_alert_about_another_quota() {
        let over_quota = || RestError::new(StatusCode::TOO_MANY_REQUESTS, "over quota");
        let too_fast = over_quota().retryable().into_response();
        let full = over_quota().into_response();

        assert_eq!(alert_subject("/jobs", too_fast.headers()), "requests");
        assert_eq!(alert_subject("/streams/orders", too_fast.headers()), "requests");
        assert_eq!(alert_subject("/streams/orders", full.headers()), "streams");
    }
}
