//! `/tokens`.

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::State;
use millrace_jobmanager as jobmanager;
use millrace_jobmanager::TenantTokens;
use millrace_metadata_core::{TokenRecord, TokenScope};
use millrace_rest_api::{NewToken, TokenCreated, TokenInfo, TokenList, TokensRevoked};
use millrace_types::{Role, TokenId};
use schemars::JsonSchema;
use serde::Deserialize;

use crate::audit::Audit;
use crate::body::Body;
use crate::error::RestError;
use crate::openapi::{delete, get, post};
use crate::path::{Path, Query, path_parameter};
use crate::state::RestState;
use crate::streams::stream_name;
use crate::tenant::{Caller, DEVELOPER, Mandated, Tenant};

pub(super) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/tokens", get(DEVELOPER, tokens, "List the tokens of the tenant"))
        .api_route("/tokens", post(DEVELOPER, create_token, "Create a token"))
        .api_route("/tokens", delete(DEVELOPER, revoke_made_by, "Revoke all tokens created by a token or user"))
        .api_route("/tokens/{tokenid}", delete(DEVELOPER, revoke_token, "Revoke a token"))
}

type Answer<T> = Result<Json<T>, RestError>;

fn token_info(id: TokenId, record: &TokenRecord) -> TokenInfo {
    TokenInfo {
        id: id.to_string(),
        name: record.name.clone(),
        tenant: record.tenant.to_string(),
        role: record.role,
        created_at: record.created_at.0,
        expires_at: record.expires_at.map(|end| end.0),
        stream: if let TokenScope::Stream(name) = &record.scope { Some(name.to_string()) } else { None },
        created_by: record.created_by.as_ref().map(ToString::to_string),
    }
}

/// `GET /tokens`.
async fn tokens(Tenant(tenant): Tenant<TenantTokens>) -> Json<TokenList> {
    let tokens = tenant.tokens();
    Json(TokenList { tokens: tokens.iter().map(|(id, record)| token_info(*id, record)).collect() })
}

/// `POST /tokens`.
async fn create_token(
    State(state): State<RestState>,
    Mandated(mandate): Mandated,
    Caller(principal): Caller,
    audit: Audit,
    Body(stated): Body<NewToken>,
) -> Answer<TokenCreated> {
    let (role, scope) = match (stated.role, &stated.stream) {
        (Some(role), None) => (role, TokenScope::Role),
        (None, Some(stream)) => (Role::Operator, TokenScope::Stream(stream_name(stream)?)),
        _ => {
            return Err(RestError::bad_request("Specify exactly one of `role` and `stream` for the token."));
        }
    };
    let lifetime_ms = stated.expires_in_seconds.map(|seconds| seconds.saturating_mul(1_000));
    let wanted = jobmanager::NewToken { role, name: stated.name, lifetime_ms, scope };
    let (token, id, record) = state.services.access.create_token(&mandate, &principal, wanted).await?;
    audit.name("token", [id]);
    Ok(Json(TokenCreated { token, info: token_info(id, &record) }))
}

fn revoked(audit: &Audit, ids: &[TokenId]) -> Json<TokensRevoked> {
    audit.name("token", ids);
    Json(TokensRevoked { revoked: ids.iter().map(ToString::to_string).collect() })
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
struct RevokeQuery {
    /// Also revokes the tokens that this one made, and theirs.
    cascade: bool,
}

/// `DELETE /tokens/:id?cascade=true`.
async fn revoke_token(
    State(state): State<RestState>,
    Mandated(mandate): Mandated,
    Caller(principal): Caller,
    audit: Audit,
    Path(id): Path<String>,
    Query(query): Query<RevokeQuery>,
) -> Answer<TokensRevoked> {
    let id = path_parameter("tokenid", &id)?;
    Ok(revoked(&audit, &state.services.access.revoke_token(&mandate, &principal, id, query.cascade).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
struct CreatorQuery {
    /// `token:ID` or `user:SUBJECT`.
    created_by: String,
}

/// `DELETE /tokens?created-by=CREATOR`.
async fn revoke_made_by(
    State(state): State<RestState>,
    Mandated(mandate): Mandated,
    Caller(principal): Caller,
    audit: Audit,
    Query(query): Query<CreatorQuery>,
) -> Answer<TokensRevoked> {
    let creator = query.created_by.parse();
    let creator = creator.map_err(|advice| RestError::bad_request(format!("created-by is not valid: {advice}")))?;
    Ok(revoked(&audit, &state.services.access.revoke_made_by(&mandate, &principal, creator).await?))
}
