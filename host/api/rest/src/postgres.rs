//! Makes the PostgreSQL port a client of this server's REST API. So it reaches the leader, and roles, quotas and the audit
//! log apply to it.
//!
//! On the leader, an authorized statement skips the HTTP layers, which cost more than a key lookup.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::{Method, Request, StatusCode, header};
use bytes::Bytes;
use millrace_jobmanager::{Principal, Scoped, now};
use millrace_postgres_calls::{self as calls, Error, ROWS_BYTES_MAX};
use millrace_postgres_port::{Cluster, Login};
use millrace_rest_api::{Errors, SessionInfo};
use millrace_types::TenantId;
use tokio::time::Instant;
use tower::ServiceExt;

use crate::error::RestError;
use crate::gate::Gate;
use crate::limits::Share;
use crate::state::RestState;
use crate::tenant::{check_rate, hidden_from, loses_access, viewer};

/// How long a statement is repeated while there is no leader, or no room for it.
const RETRYING_MAX: Duration = Duration::from_secs(15);
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// How often a follower asks the leader whether a connection's token is still valid.
const ACCESS_CHECK_INTERVAL: Duration = Duration::from_secs(2);
const REPLY_BYTES_MAX: usize = 2 * ROWS_BYTES_MAX;
const INVALID_PASSWORD: &str = "28P01";
const INSUFFICIENT_PRIVILEGE: &str = "42501";
const CANNOT_CONNECT_NOW: &str = "57P03";

#[derive(Clone)]
pub(crate) struct RestClient {
    gate: Gate,
    router: Router,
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

fn sql_error(status: StatusCode, reason: Option<String>) -> Error {
    let code = match status.as_u16() {
        400 | 413 => "54000",
        401 => INVALID_PASSWORD,
        403 => INSUFFICIENT_PRIVILEGE,
        404 => "42P01",
        409 => "55000",
        429 => "53400",
        502 | 503 => CANNOT_CONNECT_NOW,
        _ => "XX000",
    };
    Error::new(code, reason.unwrap_or_else(|| format!("the leading JobManager responded with status {status}")))
}

async fn retrying<F: Future<Output = Result<Bytes, Error>>>(attempt: impl Fn() -> F) -> Result<Bytes, Error> {
    let deadline = Instant::now() + RETRYING_MAX;
    loop {
        match attempt().await {
            Err(error) if error.code == CANNOT_CONNECT_NOW && Instant::now() < deadline => {}
            outcome => return outcome,
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

impl RestClient {
    pub(crate) fn new(gate: Gate) -> Self {
        Self { router: gate.clone().router(), gate }
    }

    async fn send(&self, method: Method, path: &str, token: Option<&str>, body: Bytes) -> Result<Bytes, Error> {
        let mut request = Request::builder().method(method).uri(path);
        if let Some(token) = token {
            request = request.header(header::AUTHORIZATION, format!("Bearer {token}"));
        }
        let request = request.body(Body::from(body));
        let request =
            request.map_err(|_| Error::new(INVALID_PASSWORD, "the password must be a Millrace access token"))?;

        let Ok(response) = self.router.clone().oneshot(request).await;
        let status = response.status();
        let body = to_bytes(response.into_body(), REPLY_BYTES_MAX).await;
        let body = body.map_err(|_| sql_error(StatusCode::BAD_GATEWAY, None))?;
        if status == StatusCode::OK {
            return Ok(body);
        }

        let reason = serde_json::from_slice(&body).ok().and_then(|Errors { errors, .. }| errors.into_iter().next());
        Err(sql_error(status, reason))
    }

    async fn session(&self, token: Option<&str>) -> Result<SessionInfo, Error> {
        let body = retrying(|| self.send(Method::GET, "/v1/session", token, Bytes::new())).await?;
        serde_json::from_slice(&body).map_err(internal)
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
        let share = self.gate.limits().postgres_connections.try_take(&tenant, 1).map_err(exhausted("53300"))?;
        Ok(Box::new(Connection { client: self.clone(), token: token.map(str::to_owned), tenant, _share: share }))
    }
}

impl Connection {
    /// Returns the leader's state and the caller, if this process leads and accepts the token.
    async fn local_access(&self) -> Option<(Arc<RestState>, Principal)> {
        let state = self.client.gate.local_state()?;
        let principal = viewer(&state, self.token.as_deref()).await.ok()?;
        Some((state, principal))
    }

    async fn attempt(&self, request: &calls::Request) -> Result<Bytes, Error> {
        if let Some((state, principal)) = self.local_access().await
            && state.options.submissions
        {
            return self.answer_here(&state, principal, request).await;
        }

        let body = serde_json::to_vec(request).map_err(internal)?.into();
        Box::pin(self.client.send(Method::POST, "/v1/sql/postgres", self.token.as_deref(), body)).await
    }

    /// Does what `POST /sql/postgres` does for an authorized caller.
    async fn answer_here(&self, state: &RestState, by: Principal, request: &calls::Request) -> Result<Bytes, Error> {
        let work = state.services.mandates().begin(&by.tenant);
        let mandate = work.mandate();
        let answer = async {
            check_rate(&state.services, &by)?;
            let _share = state.limits.queries.take(&by.tenant, &mandate, 1).await?;
            Ok(Scoped::new(&state.services.statements, &by.tenant, &mandate).answer_postgres(request).await?)
        };
        let outcome = tokio::select! {
            biased;
            outcome = answer => outcome,
            () = self.client.gate.loses_lead(state.services.epoch()) => {
                Err(RestError::try_again("this JobManager is no longer the leader"))
            }
        };

        let error = match outcome {
            Ok(reply) => return Ok(reply.into()),
            Err(error) if let Some(paths) = hidden_from(state, &by) => error.hiding(&paths),
            Err(error) => error,
        };
        if let Some(audit) = &state.options.audit {
            audit.entry(Method::POST, "/sql/postgres").write(Some(by), error.status(), now()).await;
        }
        Err(sql_error(error.status(), error.into_body().errors.into_iter().next()))
    }
}

#[async_trait]
impl Login for Connection {
    async fn check_access(&self) -> Result<(), Error> {
        if self.local_access().await.is_some() {
            return Ok(());
        }
        match self.client.session(self.token.as_deref()).await {
            Err(error) if error.code == INSUFFICIENT_PRIVILEGE => Err(Error::new("28000", error.message)),
            outcome => outcome.map(drop),
        }
    }

    async fn loses_access(&self) -> Error {
        loop {
            if let Some((state, principal)) = self.local_access().await {
                let token = self.token.as_deref().map(|token| token.trim().to_owned());
                tokio::select! {
                    () = loses_access((*state).clone(), principal, token) => {}
                    () = self.client.gate.loses_lead(state.services.epoch()) => {}
                }
            }

            // A session outlasts a time without a leader.
            match self.check_access().await {
                Err(error) if error.ends_session() => return error,
                _ => tokio::time::sleep(ACCESS_CHECK_INTERVAL).await,
            }
        }
    }

    async fn call(&self, request: &calls::Request) -> Result<Bytes, Error> {
        let bytes = retrying(|| self.attempt(request)).await?;
        // A client has to be able to close its cursors at the limit, so only rows count.
        let rows = bytes.len() - bytes.iter().position(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        let share =
            self.client.gate.limits().postgres_bytes.try_take(&self.tenant, rows).map_err(exhausted("53200"))?;
        Ok(Bytes::from_owner(Reply { bytes, _share: share }))
    }
}
