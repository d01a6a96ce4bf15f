//! Routes requests: this process answers them while it leads, and otherwise forwards them to the leader.
//!
//! Invariants:
//! - A handler ends when its JobManager loses leadership, so a replaced leader cannot change anything.
//! - A handler that changes something runs to completion even if its client disconnects. Otherwise a stored job might
//!   never run, or a stored cancellation might never reach the JobMaster.
//! - A request is forwarded at most once. Without a leader the response is 503 with `Retry-After`, and the request has
//!   no effect. If the leader dies after the request was forwarded, the effect is unknown and the response is 502.
//! - An open-ended response stops when its sender loses leadership or the server stops. The client then reconnects.
//!   Forwarded responses are not buffered.
//! - The dashboard and the description of the API need no leader. `/ready` is about this process, and never forwarded.
//! - For every path, [`Pages`] first checks which web page sent the request. Following a link to the dashboard always
//!   works.

use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::uri::PathAndQuery;
use axum::http::{HeaderName, HeaderValue, Method, StatusCode, Uri, header};
use axum::middleware::from_fn;
use axum::response::{IntoResponse, Redirect, Response};
use axum::{Json, Router};
use bytes::Bytes;
use millrace_http::Relay;
use millrace_jobmanager::{Group, Lead, MemoryBudget, Purpose, Services};
use millrace_types::{LeaderEpoch, TenantId};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tower::ServiceExt;

use crate::cors::CrossOrigin;
use crate::error::{RestError, word_for_client};
use crate::events::hub::Hub;
use crate::group::group_info;
use crate::limits::Limits;
use crate::open_ended::{self, is_open_ended};
use crate::options::RestOptions;
use crate::origin::{OF_PAGES, Pages};
use crate::patience::Patience;
use crate::state::RestState;
use crate::tenant::changes_nothing;
use crate::uploads::Uploads;
use crate::{openapi, page, payload, routes};

/// Marks a request that another member has forwarded.
const FORWARDED: HeaderName = HeaderName::from_static("x-millrace-forwarded");

/// Marks a forwarded request that the leader must not serve unless it checks tokens.
const NEEDS_TOKEN: HeaderName = HeaderName::from_static("x-millrace-needs-token");

/// Time limit for connecting to the leader.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);

/// How long a stopping leader works on a read, such as a long poll, before it lets the client ask its successor.
const LAST_READ_TIMEOUT: Duration = Duration::from_millis(100);

/// How long a read may wait for a storage that fails. Its requests to the storage would be repeated for a minute.
const STORAGE_WAIT: Duration = Duration::from_secs(6);

/// Headers that apply to a single connection and are not forwarded.
const HOP_BY_HOP: [HeaderName; 7] = [
    header::CONNECTION,
    header::PROXY_AUTHENTICATE,
    header::PROXY_AUTHORIZATION,
    header::TE,
    header::TRAILER,
    header::TRANSFER_ENCODING,
    header::UPGRADE,
];

#[derive(Clone)]
struct Handlers {
    state: Arc<RestState>,
    router: Router,
}

/// Sends each request to the current leader.
#[derive(Clone)]
pub(crate) struct Gate {
    lead: watch::Receiver<Lead>,
    group: Group,
    options: Arc<RestOptions>,
    address: std::net::SocketAddr,
    pages: Arc<Pages>,
    uploads: Uploads,
    test_uploads: Uploads,
    limits: Arc<Limits>,
    /// The content of `/openapi.json`, created at the first request.
    document: Arc<OnceLock<Bytes>>,
    /// The handlers for the most recent epoch in which this process was the leader.
    routes: Arc<Mutex<Option<(LeaderEpoch, Handlers)>>>,
    client: Relay<Body>,
    /// Whether the server is stopping. This ends event streams.
    stopping: watch::Sender<bool>,
}

impl Gate {
    pub(crate) fn new(
        lead: watch::Receiver<Lead>,
        group: Group,
        memory: MemoryBudget,
        options: Arc<RestOptions>,
        address: std::net::SocketAddr,
    ) -> std::io::Result<Self> {
        let client = millrace_http::relay(options.tls.client().map_err(std::io::Error::other)?, CONNECT_TIMEOUT);
        Ok(Self {
            lead,
            group,
            address,
            pages: Arc::new(Pages::new(options.allowed_origins.clone(), &options.listen, address)),
            uploads: Uploads::new(&options.scratch, options.upload_bytes_max, memory.clone(), Purpose::Deployment),
            test_uploads: Uploads::new(&options.scratch, options.upload_bytes_max, memory, Purpose::Answer),
            limits: Arc::default(),
            options,
            document: Arc::default(),
            routes: Arc::default(),
            client,
            stopping: watch::Sender::new(false),
        })
    }

    /// Returns a router that accepts all paths.
    pub(crate) fn router(self) -> Router {
        Router::new().fallback(answer).layer(from_fn(word_for_client)).with_state(self)
    }

    pub(crate) fn limits(&self) -> &Limits {
        &self.limits
    }

    /// Returns the state of the handlers, if this process is the leader.
    pub(crate) fn local_state(&self) -> Option<Arc<RestState>> {
        let Lead::Here(services) = self.lead.borrow().clone() else { return None };
        services.dispatcher.has_valid_lease().then(|| self.handlers_of(&services).state)
    }

    /// Waits until this process is no longer the leader of an epoch.
    pub(crate) async fn loses_lead(&self, epoch: LeaderEpoch) {
        let mut lead = self.lead.clone();
        // An error means that the JobManager is gone.
        let _ = lead.wait_for(|lead| !matches!(lead, Lead::Here(leader) if leader.epoch() == epoch)).await;
    }

    /// Returns the sender that ends event streams.
    pub(crate) fn stopping(&self) -> watch::Sender<bool> {
        self.stopping.clone()
    }

    pub(crate) fn asks_for_tokens(&self) -> bool {
        self.options.authentication
    }

    fn document(&self) -> Bytes {
        self.document.get_or_init(|| openapi::document(routes::api(&self.options), &self.options)).clone()
    }

    fn handlers_of(&self, services: &Arc<Services>) -> Handlers {
        let mut routes = self.routes.lock().unwrap_or_else(PoisonError::into_inner);
        let epoch = services.epoch();
        match &*routes {
            Some((of, handlers)) if *of == epoch => handlers.clone(),
            _ => {
                let options = self.options.clone();
                let events = Hub::default();
                let state = RestState {
                    services: services.clone(),
                    options,
                    address: self.address,
                    events,
                    uploads: self.uploads.clone(),
                    test_uploads: self.test_uploads.clone(),
                    limits: self.limits.clone(),
                };
                let handlers = Handlers { router: routes::router(state.clone()), state: Arc::new(state) };
                *routes = Some((epoch, handlers.clone()));
                handlers
            }
        }
    }

    async fn lead(&self, services: &Arc<Services>, mut request: Request) -> Response {
        if request.headers().contains_key(NEEDS_TOKEN) && !self.options.authentication {
            let text =
                "this JobManager requires tokens, but its leader does not: give all members the same security options";
            return RestError::new(StatusCode::SERVICE_UNAVAILABLE, text.to_owned()).into_response();
        }
        let router = self.handlers_of(services).router;
        let reads = changes_nothing(request.method(), request.uri().path());
        let may_wait_for_storage = is_get_or_head(&request) && !is_slow_by_design(request.uri());
        let (patience, _waiting) = Patience::new(self.stopping.subscribe());
        request.extensions_mut().insert(patience);
        let work = services.spawn(router.oneshot(request));
        let finished = if reads {
            tokio::select! {
                finished = AbortOnDrop(work).finished() => finished,
                () = self.hands_over() => return unavailable("this JobManager is stopping"),
                problem = self.storage_outage(), if may_wait_for_storage => {
                    // Without `Retry-After`, so that a client shows the reason instead of waiting for the outage to end.
                    let text = format!("the leader cannot use the storage ({problem}); `millrace list` still shows the jobs");
                    let mut error = RestError::new(StatusCode::SERVICE_UNAVAILABLE, text);
                    // The caller is not known here.
                    if self.options.authentication {
                        error = error.hiding(&services.server_paths(&TenantId::default_tenant()));
                    }
                    return error.into_response();
                }
            }
        } else {
            work.await.ok()
        };
        match finished {
            Some(Ok(response)) => {
                let epoch = services.epoch();
                self.bounded(response, move |lead| matches!(lead, Lead::Here(leader) if leader.epoch() == epoch))
            }
            // The router's error type is `Infallible`.
            Some(Err(never)) => match never {},
            None => unknown("this JobManager lost leadership while handling the request"),
        }
    }

    /// Waits until reads would only delay the handover to another member.
    async fn hands_over(&self) {
        let is_stopping = self.stopping.subscribe().wait_for(|stopping| *stopping).await.is_ok();
        if !is_stopping || self.group.status().members.len() == 1 {
            std::future::pending::<()>().await;
        }
        tokio::time::sleep(LAST_READ_TIMEOUT).await;
    }

    /// Waits until a read has taken long, and the storage fails or throttles. Returns the storage's problem.
    async fn storage_outage(&self) -> String {
        loop {
            tokio::time::sleep(STORAGE_WAIT).await;
            if let Some(problem) = self.group.storage_obstacle().await {
                return problem;
            }
        }
    }

    /// `GET /ready`: whether this member serves clients, and a rolling restart may go on to the next one.
    fn readiness(&self) -> Response {
        let has_leader = match &*self.lead.borrow() {
            Lead::Here(services) => services.dispatcher.has_valid_lease(),
            Lead::Elsewhere { .. } => true,
            Lead::Nowhere => false,
        };
        match self.group.unreadiness().or((!has_leader).then_some("no leader is known to this JobManager")) {
            Some(reason) => unavailable(reason),
            None => Json(millrace_rest_api::Empty {}).into_response(),
        }
    }

    /// Ends an open-ended response when the JobManager that produces it loses leadership, or when this server stops.
    fn bounded(&self, answer: Response, is_led_still: impl Fn(&Lead) -> bool + Send + Sync + 'static) -> Response {
        if !is_open_ended(&answer) {
            return answer;
        }
        let mut lead = self.lead.clone();
        let mut stopping = self.stopping.subscribe();
        let over = async move {
            // An error means that the JobManager or the server is gone, which also ends the stream.
            tokio::select! {
                _ = lead.wait_for(|lead| !is_led_still(lead)) => (),
                _ = stopping.wait_for(|stopping| *stopping) => (),
            }
        };
        open_ended::until(answer, over)
    }

    async fn forward(&self, leader: &str, request: Request) -> Response {
        let (mut parts, body) = request.into_parts();
        let path = parts.uri.path_and_query().cloned().unwrap_or_else(|| PathAndQuery::from_static("/"));
        let uri = Uri::builder().scheme(self.options.tls.scheme()).authority(leader).path_and_query(path).build();
        let Ok(uri) = uri else { return unavailable(&format!("the leader's REST address \"{leader}\" is invalid")) };
        parts.uri = uri;
        parts.version = axum::http::Version::HTTP_11;
        // This server has checked the origin headers against its own host name, which differs from the leader's.
        for name in HOP_BY_HOP.into_iter().chain(OF_PAGES) {
            parts.headers.remove(name);
        }
        parts.headers.remove(header::HOST);
        // The relay sends the body at once. A leader that expected it to wait would refuse it by closing the connection.
        parts.headers.remove(header::EXPECT);
        parts.headers.insert(FORWARDED, HeaderValue::from_static("1"));
        if self.options.authentication {
            parts.headers.insert(NEEDS_TOKEN, HeaderValue::from_static("1"));
        }
        let mut lead = self.lead.clone();
        let authority = leader.to_owned();
        let leads_still =
            move |lead: &Lead| matches!(lead, Lead::Elsewhere { addresses, .. } if addresses.rest == authority);
        let replaced = lead.wait_for(|lead| !leads_still(lead));
        let answer = tokio::select! {
            answer = self.client.request(Request::from_parts(parts, body)) => answer,
            // A suspended leader accepts requests but never answers.
            _ = replaced => return unknown(&format!("the leader at {leader} was replaced before it answered")),
        };
        match answer {
            Ok(answer) => {
                let (mut parts, body) = answer.into_parts();
                for name in HOP_BY_HOP {
                    parts.headers.remove(name);
                }
                self.bounded(Response::from_parts(parts, Body::new(body)), leads_still)
            }
            Err(error) if error.is_connect() => {
                let causes = std::iter::successors(Some(&error as &dyn std::error::Error), |cause| cause.source());
                let cause = causes.last().map(ToString::to_string).unwrap_or_default();
                unavailable(&format!("the leader at {leader} is unreachable ({cause})"))
            }
            Err(error) => unknown(&format!("the leader at {leader} did not answer ({error})")),
        }
    }
}

async fn answer(State(gate): State<Gate>, request: Request) -> Response {
    let mut request = payload::discarding_rest(request);
    if let Err(refused) = gate.pages.check_name(&request) {
        return refused.into_response();
    }
    let prefix = &gate.options.path_prefix;
    if !prefix.is_empty() && !request.headers().contains_key(FORWARDED) {
        // The dashboard's links are relative to its folder.
        if request.uri().path() == prefix {
            return Redirect::temporary(&format!("{prefix}/")).into_response();
        }
        let rest = request.uri().path_and_query().and_then(|path| path.as_str().strip_prefix(prefix.as_str()));
        if let Some(uri) = rest.filter(|rest| rest.starts_with('/')).and_then(|rest| rest.parse().ok()) {
            *request.uri_mut() = uri;
        }
    }
    if let Some(answer) = page::answer(&request).or_else(|| openapi::answer(&request, || gate.document())) {
        return answer;
    }

    if let Some(cross_origin) = CrossOrigin::admit(&mut request, &gate.options.stream_origins) {
        let response = match CrossOrigin::preflight(&request) {
            Some(response) => response,
            None => route(&gate, request).await,
        };
        return cross_origin.share(response);
    }
    if let Err(refused) = gate.pages.check_page(request.headers()) {
        return refused.into_response();
    }
    route(&gate, request).await
}

async fn route(gate: &Gate, request: Request) -> Response {
    if is_get_or_head(&request) && request.uri().path() == "/ready" {
        return gate.readiness();
    }
    // Cloned, because a borrow held across an await would block changes of leadership.
    let lead = gate.lead.borrow().clone();
    match lead {
        Lead::Here(services) if services.dispatcher.has_valid_lease() => gate.lead(&services, request).await,
        // This process has lost contact with the group, so another member may be the leader.
        Lead::Here(_) | Lead::Nowhere if is_group_status(&request) => Json(group_info(&gate.group)).into_response(),
        Lead::Here(_) => unavailable("this JobManager has no contact with the other members"),
        Lead::Elsewhere { .. } if request.headers().contains_key(FORWARDED) => {
            unavailable("the request was forwarded to a member that is not the leader")
        }
        Lead::Elsewhere { addresses, .. } if !addresses.rest.is_empty() => gate.forward(&addresses.rest, request).await,
        Lead::Elsewhere { member, .. } => unavailable(&format!(
            "member {member} is the leader but has no REST address: set one with `millrace cluster readdress`"
        )),
        Lead::Nowhere => unavailable("no JobManager is the leader at the moment"),
    }
}

fn is_group_status(request: &Request) -> bool {
    let path = request.uri().path();
    is_get_or_head(request) && path.strip_prefix("/v1").unwrap_or(path) == "/cluster/members"
}

/// Returns whether a read has its own time limit. Some wait for the results, records or stacks of running tasks, and a
/// log is served without its stored part.
fn is_slow_by_design(uri: &Uri) -> bool {
    let path = uri.path();
    path.contains("/vertices/")
        || path.ends_with("/logs")
        || uri.query().is_some_and(|query| query.contains("wait-ms="))
}

fn is_get_or_head(request: &Request) -> bool {
    matches!(*request.method(), Method::GET | Method::HEAD)
}

/// Returns the response for a request that had no effect. The client should retry.
fn unavailable(reason: &str) -> Response {
    let text = format!("{reason}: try again in a moment; `millrace cluster status` shows the members");
    RestError::try_again(text).into_response()
}

/// Returns the response for a request whose effect is unknown.
fn unknown(reason: &str) -> Response {
    let text = format!("{reason}: the request may or may not have taken effect");
    RestError::new(StatusCode::BAD_GATEWAY, text).into_response()
}

/// A task that is aborted when this handle is dropped, for example a read whose client has disconnected.
struct AbortOnDrop<T>(JoinHandle<T>);

impl<T> AbortOnDrop<T> {
    /// Waits for the task. Returns `None` if its runtime ended it.
    async fn finished(mut self) -> Option<T> {
        (&mut self.0).await.ok()
    }
}

impl<T> Drop for AbortOnDrop<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}
