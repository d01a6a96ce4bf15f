//! The JobManager's side: accepts TaskManagers.

use std::net::SocketAddr;
use std::sync::Arc;

use futures::future::BoxFuture;
use millrace_protocol::{CallError, LeaderAnswer, LeaderRequest};
use millrace_tls::Incoming;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tonic::codegen::{Context, Poll, Service, StdError};
use tonic::transport::Server;
use tonic::{Response, Status};

use crate::control::codec::Named;
use crate::control::error::ControlError;
use crate::control::handler::{
    ControlHandler, ControlServerOptions, ControlServerStats, HttpRequest, HttpResponse, Mounted, Shared,
};
use crate::control::messages::{
    CALL_PATH, CHUNK_BYTES, COMPONENT_PATH, CONNECT_PATH, ComponentChunk, ComponentRequest, EARLIER_CONNECT_PATH,
    FromJobManager, FromTaskManager, MESSAGE_BYTES_MAX,
};
use crate::control::session;

/// Maximum number of concurrent calls on one connection. The message stream, each component download and each
/// source that waits for a stream are one call.
const CALLS_PER_CONNECTION_MAX: u32 = 8_192;

/// A listening server; it stops when dropped.
pub struct ControlServer {
    address: SocketAddr,
    shared: Arc<Shared>,
    serving: JoinHandle<()>,
}

impl Drop for ControlServer {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

impl ControlServer {
    /// Starts to listen for TaskManagers, and serves the additional method `mounted`.
    ///
    /// # Errors
    /// If the server cannot listen on the address.
    pub fn bind(
        options: ControlServerOptions,
        handler: Arc<dyn ControlHandler>,
        mounted: Option<Mounted>,
    ) -> Result<Self, ControlError> {
        let failed = |error: std::io::Error| ControlError::Listen {
            address: options.listen.to_string(),
            reason: error.to_string(),
        };
        let listener = std::net::TcpListener::bind(options.listen).map_err(failed)?;
        listener.set_nonblocking(true).map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        let incoming = Incoming::new(TcpListener::from_std(listener).map_err(failed)?, options.tls.acceptor());
        let connections = futures::stream::unfold(incoming, |mut incoming| async {
            let (connection, _) = incoming.next().await;
            Some((Ok::<_, std::io::Error>(connection), incoming))
        });
        let keepalive = options.heartbeat_timeout;
        let shared = Arc::new(Shared::new(handler, mounted, options));
        let service = ControlService(Arc::clone(&shared));
        let server = Server::builder()
            .max_concurrent_streams(CALLS_PER_CONNECTION_MAX)
            .http2_keepalive_interval(Some(keepalive))
            .http2_keepalive_timeout(Some(keepalive));
        let serving = tokio::spawn(async move {
            if let Err(error) = server.serve_with_incoming(service, connections).await {
                tracing::error!(%error, "the server for TaskManagers has stopped");
            }
        });
        Ok(Self { address, shared, serving })
    }

    /// Returns the address on which the server listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    pub fn stats(&self) -> ControlServerStats {
        self.shared.stats()
    }
}

/// Dispatches each call to its method.
#[derive(Clone)]
struct ControlService(Arc<Shared>);

impl Service<HttpRequest> for ControlService {
    type Response = HttpResponse;
    type Error = StdError;
    type Future = BoxFuture<'static, Result<Self::Response, Self::Error>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: HttpRequest) -> Self::Future {
        let shared = Arc::clone(&self.0);
        Box::pin(async move {
            let path = request.uri().path().to_owned();
            Ok(match path.as_str() {
                CONNECT_PATH => {
                    let codec = Named::<FromJobManager, FromTaskManager>::default();
                    let mut grpc = tonic::server::Grpc::new(codec).max_decoding_message_size(MESSAGE_BYTES_MAX);
                    grpc.streaming(Connect(shared), request).await
                }
                COMPONENT_PATH => {
                    let codec = Named::<ComponentChunk, ComponentRequest>::default();
                    let mut grpc = tonic::server::Grpc::new(codec).max_decoding_message_size(MESSAGE_BYTES_MAX);
                    grpc.server_streaming(FetchComponent(shared), request).await
                }
                CALL_PATH => {
                    let codec = Named::<Result<LeaderAnswer, CallError>, LeaderRequest>::default();
                    let mut grpc = tonic::server::Grpc::new(codec).max_decoding_message_size(MESSAGE_BYTES_MAX);
                    grpc.unary(Call(shared), request).await
                }
                EARLIER_CONNECT_PATH => {
                    shared.refuse("other-version");
                    Status::unimplemented("this JobManager runs a newer release: upgrade the TaskManager").into_http()
                }
                _ => match &shared.mounted {
                    Some(mounted) if mounted.path == path => (mounted.answer)(request).await,
                    _ => {
                        shared.refuse("unknown-method");
                        Status::unimplemented(format!("there is no method {path}")).into_http()
                    }
                },
            })
        })
    }
}

struct Connect(Arc<Shared>);

impl Service<tonic::Request<tonic::Streaming<FromTaskManager>>> for Connect {
    type Response = Response<session::Outgoing>;
    type Error = Status;
    type Future = BoxFuture<'static, Result<Self::Response, Status>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Status>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: tonic::Request<tonic::Streaming<FromTaskManager>>) -> Self::Future {
        let shared = Arc::clone(&self.0);
        Box::pin(async move { session::open(shared, request.into_inner()).map(Response::new) })
    }
}

struct Call(Arc<Shared>);

impl Service<tonic::Request<LeaderRequest>> for Call {
    type Response = Response<Result<LeaderAnswer, CallError>>;
    type Error = Status;
    type Future = BoxFuture<'static, Result<Self::Response, Status>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Status>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: tonic::Request<LeaderRequest>) -> Self::Future {
        let leader = self.0.handler.leader().map_err(|_| Status::unavailable("this JobManager is not the leader"));
        Box::pin(async move { Ok(Response::new(leader?.call(request.into_inner()).await)) })
    }
}

struct FetchComponent(Arc<Shared>);

impl Service<tonic::Request<ComponentRequest>> for FetchComponent {
    type Response = Response<futures::stream::Iter<std::vec::IntoIter<Result<ComponentChunk, Status>>>>;
    type Error = Status;
    type Future = BoxFuture<'static, Result<Self::Response, Status>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Status>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: tonic::Request<ComponentRequest>) -> Self::Future {
        let shared = Arc::clone(&self.0);
        Box::pin(async move {
            let ComponentRequest { tenant, digest } = request.into_inner();
            let leader =
                shared.handler.leader().map_err(|_| Status::unavailable("this JobManager is not the leader"))?;
            let found = leader.component(&tenant, &digest).await;
            let mut rest = found.map_err(|failure| Status::not_found(failure.to_string()))?;
            let mut chunks = Vec::with_capacity(rest.len().div_ceil(CHUNK_BYTES));
            while !rest.is_empty() {
                let bytes = rest.split_to(CHUNK_BYTES.min(rest.len()));
                chunks.push(Ok(ComponentChunk { bytes }));
            }
            Ok(Response::new(futures::stream::iter(chunks)))
        })
    }
}
