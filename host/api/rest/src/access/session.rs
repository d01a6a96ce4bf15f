//! `/session`: signs browsers in and out.

use std::time::Duration;

use aide::OperationOutput;
use aide::axum::ApiRouter;
use aide::generate::GenContext;
use aide::openapi::{Operation, Response as Described};
use axum::Json;
use axum::extract::State;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use millrace_jobmanager::{NewToken, Principal};
use millrace_metadata_core::TokenScope;
use millrace_rest_api::{Empty, ProviderCode, ProviderInfo, ProviderRedirect, ProviderSignIn, SessionInfo, SignIn};

use crate::audit::Audit;
use crate::body::Body;
use crate::error::RestError;
use crate::oidc::sign_in::ProviderLogin;
use crate::openapi::{delete, get, post};
use crate::state::RestState;
use crate::tenant::{COOKIE, COOKIE_AGE, Caller, PUBLIC, VIEWER, identify, token_of, unknown_token};

/// How long a sign-in through the identity provider lasts.
const PROVIDER_SESSION: Duration = Duration::from_secs(12 * 60 * 60);

pub(super) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/session", get(VIEWER, session, "Get the tenant and role of the caller"))
        .api_route("/session", post(PUBLIC, sign_in, "Start a browser session"))
        .api_route("/session", delete(PUBLIC, sign_out, "End a browser session"))
        .api_route("/session/provider", get(PUBLIC, provider, "Check whether single sign-on is configured"))
        .api_route("/session/provider", post(PUBLIC, begin_sign_in, "Start signing in through the identity provider"))
        .api_route("/session/code", post(PUBLIC, finish_sign_in, "Finish signing in through the identity provider"))
}

fn session_info(state: &RestState, principal: Principal) -> SessionInfo {
    let Principal { tenant, role, .. } = principal;
    SessionInfo { tenant: tenant.to_string(), role, authentication: state.requires_tokens() }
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
    if !state.requires_tokens() {
        return Err(RestError::bad_request("This cluster does not require tokens."));
    }
    let token = stated.token.trim();
    let principal = identify(&state, token).await?;
    state.services.access.check_active(&principal)?;
    if let TokenScope::Stream(name) = &principal.scope {
        let text = format!("This token can only append to the stream \"{name}\": sign in with a token that has a role");
        return Err(RestError::new(StatusCode::FORBIDDEN, text));
    }
    Ok(WithCookie(cookie(&state, &headers, token, COOKIE_AGE.as_secs())?, session_info(&state, principal)))
}

/// `DELETE /session`: signs a browser out. Its token stays valid, unless it was made for this sign-in.
async fn sign_out(State(state): State<RestState>, headers: HeaderMap) -> Result<WithCookie<Empty>, RestError> {
    let principal = token_of(&headers).and_then(|token| state.services.access.principal(token));
    if let Some(principal @ Principal { token: Some(token), scope: TokenScope::Session, .. }) = &principal {
        let work = state.services.mandates().begin(&principal.tenant);
        state.services.access.revoke_token(&work.mandate(), principal, *token, false).await?;
    }
    Ok(WithCookie(cookie(&state, &headers, "", 0)?, Empty {}))
}

fn login(state: &RestState) -> Result<ProviderLogin<'_>, RestError> {
    let login = state.options.oidc.as_ref().and_then(ProviderLogin::of).filter(|_| state.requires_tokens());
    login.ok_or_else(|| {
        RestError::not_found("Single sign-on is not configured for this cluster: see security.oidc.client-id")
    })
}

/// `GET /session/provider`.
async fn provider(State(state): State<RestState>) -> Json<ProviderInfo> {
    Json(ProviderInfo { enabled: login(&state).is_ok() })
}

/// `POST /session/provider`.
async fn begin_sign_in(
    State(state): State<RestState>,
    Body(stated): Body<ProviderSignIn>,
) -> Result<Json<ProviderRedirect>, RestError> {
    Ok(Json(login(&state)?.begin(&stated.redirect_uri).await?))
}

/// `POST /session/code`. The browser gets a token of the cluster: the provider's are short-lived, and often too long
/// for a cookie.
async fn finish_sign_in(
    State(state): State<RestState>,
    headers: HeaderMap,
    audit: Audit,
    Body(stated): Body<ProviderCode>,
) -> Result<WithCookie<SessionInfo>, RestError> {
    let principal = login(&state)?.finish(&stated, &state.services.tenants).await?;
    let work = state.services.mandates().begin(&principal.tenant);
    state.services.access.check_active(&principal)?;
    let seconds = PROVIDER_SESSION.as_secs();
    let name = "sign-in to the dashboard".to_owned();
    let wanted =
        NewToken { role: principal.role, name, lifetime_ms: Some(seconds * 1_000), scope: TokenScope::Session };
    let (token, id, _) = state.services.access.create_token(&work.mandate(), &principal, wanted).await?;
    audit.name("token", [id]);
    Ok(WithCookie(cookie(&state, &headers, &token, seconds)?, session_info(&state, principal)))
}
