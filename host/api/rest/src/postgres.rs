//! Makes the PostgreSQL port a client of this server's REST API. So it reaches the leader, and roles, quotas and the audit
//! log apply to it.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::{Method, Request, StatusCode, header};
use bytes::Bytes;
use millrace_postgres_calls::{Error, ROWS_BYTES_MAX};
use millrace_postgres_port::{Cluster, Login};
use millrace_rest_api::{Errors, SessionInfo};
use millrace_types::TenantId;
use tokio::time::Instant;
use tower::ServiceExt;

use crate::error::RestError;
use crate::limits::{Limits, Share};

/// How long a statement is repeated while there is no leader, or no room for it.
const RETRYING_MAX: Duration = Duration::from_secs(15);
const RETRY_PAUSE: Duration = Duration::from_millis(200);
const REPLY_BYTES_MAX: usize = 2 * ROWS_BYTES_MAX;
const INVALID_PASSWORD: &str = "28P01";

#[derive(Clone)]
pub(crate) struct RestClient {
    pub router: Router,
    pub limits: Arc<Limits>,
}

struct Connection {
    client: RestClient,
    token: Option<String>,
    tenant: TenantId,
    _share: Share,
}

struct Reply {
    bytes: Bytes,
    _share: Share,
}

impl AsRef<[u8]> for Reply {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

fn internal(error: impl std::fmt::Display) -> Error {
    Error::new("XX000", error.to_string())
}

fn exhausted(code: &'static str) -> impl Fn(RestError) -> Error {
    move |error| Error::new(code, error.into_body().errors.concat())
}

impl RestClient {
    async fn send(&self, method: Method, path: &str, token: Option<&str>, body: Bytes) -> Result<Bytes, Error> {
        let deadline = Instant::now() + RETRYING_MAX;
        loop {
            let mut request = Request::builder().method(&method).uri(path);
            if let Some(token) = token {
                request = request.header(header::AUTHORIZATION, format!("Bearer {token}"));
            }
            let request = request.body(Body::from(body.clone()));
            let request =
                request.map_err(|_| Error::new(INVALID_PASSWORD, "the password must be a Millrace access token"))?;
            let Ok(response) = self.router.clone().oneshot(request).await;
            let status = response.status();
            let (status, body) = match to_bytes(response.into_body(), REPLY_BYTES_MAX).await {
                Ok(body) => (status, body),
                Err(_) => (StatusCode::BAD_GATEWAY, Bytes::new()),
            };
            let code = match status.as_u16() {
                200 => return Ok(body),
                502 | 503 if Instant::now() < deadline => {
                    tokio::time::sleep(RETRY_PAUSE).await;
                    continue;
                }
                400 | 413 => "54000",
                401 => INVALID_PASSWORD,
                403 => "42501",
                404 => "42P01",
                409 => "55000",
                429 => "53400",
                502 | 503 => "57P03",
                _ => "XX000",
            };
            let reason = serde_json::from_slice(&body).ok().and_then(|Errors { errors }| errors.into_iter().next());
            return Err(Error::new(
                code,
                reason.unwrap_or_else(|| format!("the leading JobManager responded with status {status}")),
            ));
        }
    }

    async fn session(&self, token: Option<&str>) -> Result<SessionInfo, Error> {
        serde_json::from_slice(&self.send(Method::GET, "/v1/session", token, Bytes::new()).await?).map_err(internal)
    }
}

#[async_trait]
impl Cluster for RestClient {
    async fn asks_for_tokens(&self) -> Result<bool, Error> {
        match self.session(None).await {
            Err(error) if error.code == INVALID_PASSWORD => Ok(true),
            other => other.map(|_| false),
        }
    }

    async fn log_in(&self, token: Option<&str>) -> Result<Box<dyn Login>, Error> {
        let tenant = TenantId::new(&self.session(token).await?.tenant).map_err(internal)?;
        let share = self.limits.postgres_connections.try_take(&tenant, 1).map_err(exhausted("53300"))?;
        Ok(Box::new(Connection { client: self.clone(), token: token.map(str::to_owned), tenant, _share: share }))
    }
}

#[async_trait]
impl Login for Connection {
    async fn call(&self, request: &millrace_postgres_calls::Request) -> Result<Bytes, Error> {
        let body = serde_json::to_vec(request).map_err(internal)?.into();
        let bytes = self.client.send(Method::POST, "/v1/sql/postgres", self.token.as_deref(), body).await?;
        // A client has to be able to close its cursors at the limit, so only rows count.
        let rows = bytes.len() - bytes.iter().position(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        let share = self.client.limits.postgres_bytes.try_take(&self.tenant, rows).map_err(exhausted("53200"))?;
        Ok(Bytes::from_owner(Reply { bytes, _share: share }))
    }
}
