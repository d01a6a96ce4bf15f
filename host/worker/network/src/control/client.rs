//! The TaskManager's side: connects to the JobManager and exchanges messages with it.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use millrace_protocol::{
    Answer, CallError, LeaderAnswer, LeaderRequest, LogWanted, Question, ToJobManager, ToTaskManager,
};
use millrace_tls::PeerTls;
use millrace_types::{Digest, LeaderEpoch, TaskManagerId, TenantId, VersionRange};
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::{Channel, Endpoint};

use crate::control::codec::Named;
use crate::control::error::{ControlError, describe};
use crate::control::messages::{
    CALL_PATH, COMPONENT_PATH, CONNECT_PATH, ComponentChunk, ComponentRequest, FromJobManager, FromTaskManager,
    MESSAGE_BYTES_MAX,
};

/// Maximum number of queued answers to the JobManager's requests for logs and metrics.
const LOG_ANSWERS_MAX: usize = 64;

const EARLIER_RELEASE: &str =
    "it runs an older release that is incompatible with this TaskManager: upgrade the JobManagers";

/// Addresses, timeouts and security of a connection to the JobManager.
#[derive(Debug, Clone)]
pub struct ControlClientOptions {
    /// The JobManager's address, `HOST:PORT`.
    pub jobmanager: String,
    /// This TaskManager's id, which changes when its process restarts.
    pub id: TaskManagerId,
    pub versions: VersionRange,
    /// Timeout for connecting, and for the JobManager's `Welcome` message.
    pub connect_timeout: Duration,
    /// The JobManager counts as lost after this long without a message.
    pub heartbeat_timeout: Duration,
    pub tls: PeerTls,
}

/// A message or request from the JobManager.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ControlEvent {
    /// A message for the TaskManager.
    Message(Box<ToTaskManager>),
    /// The `HOST:PORT` at which each JobManager of the leader's group accepts TaskManagers.
    JobManagers(Vec<String>),
    /// The JobManager requests a log: answer with [`LogAnswers::answer`].
    FetchLog {
        /// Identifies the answer.
        request: u64,
        log: LogWanted,
    },
    /// The JobManager asks a question: answer with [`LogAnswers::answer_question`].
    Ask {
        /// Identifies the answer.
        request: u64,
        question: Box<Question>,
    },
}

/// A connection to a JobManager that has accepted this TaskManager.
#[derive(Debug)]
pub struct ControlClient {
    jobmanager: String,
    epoch: LeaderEpoch,
    incoming: Streaming<FromJobManager>,
    logs: mpsc::Sender<FromTaskManager>,
    components: ComponentClient,
    heartbeat_timeout: Duration,
    /// The deadline for the JobManager's next message. Kept between calls, since the caller may cancel [`Self::recv`].
    silent_at: Instant,
}

impl ControlClient {
    /// Connects, and sends the messages from `outbound` to the JobManager, in order, until the connection ends.
    ///
    /// # Errors
    /// If the JobManager cannot be reached or refuses this TaskManager.
    pub async fn connect(
        options: &ControlClientOptions,
        outbound: mpsc::Receiver<ToJobManager>,
    ) -> Result<Self, ControlError> {
        let channel = connect_channel(options).await?;
        let hello = FromTaskManager::Hello { versions: options.versions, id: options.id.clone() };
        let (logs, log_answers) = mpsc::channel(LOG_ANSWERS_MAX);
        let messages = ReceiverStream::new(outbound).map(FromTaskManager::Message);
        let messages = messages.merge(ReceiverStream::new(log_answers));
        let outgoing = tokio_stream::once(hello).chain(messages);

        let unreachable = |reason: String| ControlError::Unreachable { address: options.jobmanager.clone(), reason };
        let mut grpc = tonic::client::Grpc::new(channel.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX);
        let codec = Named::<FromTaskManager, FromJobManager>::default();
        let path = PathAndQuery::from_static(CONNECT_PATH);
        let welcome = async {
            grpc.ready().await.map_err(|error| unreachable(error.to_string()))?;
            let answer = grpc.streaming(tonic::Request::new(outgoing), path, codec).await;
            let not_served = |status: tonic::Status| match status.code() {
                tonic::Code::Unimplemented => unreachable(EARLIER_RELEASE.to_owned()),
                _ => unreachable(describe(&status)),
            };
            let mut incoming = answer.map_err(not_served)?.into_inner();
            match incoming.message().await {
                Ok(Some(FromJobManager::Welcome { epoch, .. })) => Ok((epoch, incoming)),
                Ok(Some(FromJobManager::Refused { reason })) => Err(ControlError::Refused { reason }),
                Ok(Some(FromJobManager::NotLeader { leader })) => {
                    Err(ControlError::NotLeader { address: options.jobmanager.clone(), leader })
                }
                Ok(Some(_)) => Err(unreachable("it sent a message before completing the handshake".to_owned())),
                Ok(None) => Err(unreachable("it closed the connection at once".to_owned())),
                Err(status) => Err(unreachable(describe(&status))),
            }
        };
        let waited = options.connect_timeout;
        let (epoch, incoming) = tokio::time::timeout(waited, welcome)
            .await
            .map_err(|_| unreachable(format!("it did not answer within {} ms", waited.as_millis())))??;
        let components = ComponentClient { channel, options: Arc::new(options.clone()) };
        let jobmanager = options.jobmanager.clone();
        let heartbeat_timeout = options.heartbeat_timeout;
        let silent_at = Instant::now() + heartbeat_timeout;
        Ok(Self { jobmanager, epoch, incoming, logs, components, heartbeat_timeout, silent_at })
    }

    /// Returns the epoch of the connected leader.
    pub fn epoch(&self) -> LeaderEpoch {
        self.epoch
    }

    /// Returns a client for components and calls of the same leader.
    pub fn components(&self) -> ComponentClient {
        self.components.clone()
    }

    /// Returns the next message or request from the JobManager. Cancel-safe.
    ///
    /// # Errors
    /// If the connection has ended, or if the JobManager has been silent for too long or refuses this TaskManager.
    pub async fn recv(&mut self) -> Result<ControlEvent, ControlError> {
        loop {
            let waited = self.heartbeat_timeout;
            let message = tokio::time::timeout_at(self.silent_at, self.incoming.message()).await;
            let message = message.map_err(|_| ControlError::Silent { waited })?;
            self.silent_at = Instant::now() + waited;
            let message = message.map_err(|status| ControlError::Closed { reason: describe(&status) })?;
            match message {
                Some(FromJobManager::Message(message)) => return Ok(ControlEvent::Message(message)),
                Some(FromJobManager::JobManagers(addresses)) => return Ok(ControlEvent::JobManagers(addresses)),
                Some(FromJobManager::FetchLog { request, log }) => {
                    return Ok(ControlEvent::FetchLog { request, log });
                }
                Some(FromJobManager::Ask { request, question }) => {
                    return Ok(ControlEvent::Ask { request, question });
                }
                Some(FromJobManager::Alive | FromJobManager::Welcome { .. }) => {}
                Some(FromJobManager::Refused { reason }) => return Err(ControlError::Refused { reason }),
                Some(FromJobManager::NotLeader { leader }) => {
                    return Err(ControlError::NotLeader { address: self.jobmanager.clone(), leader });
                }
                None => return Err(ControlError::Closed { reason: "it was closed by the JobManager".to_owned() }),
            }
        }
    }

    /// Returns a handle to answer [`ControlEvent::FetchLog`] and [`ControlEvent::Ask`].
    pub fn log_answers(&self) -> LogAnswers {
        LogAnswers(self.logs.clone())
    }
}

/// Answers the JobManager's requests for logs, and its questions.
#[derive(Debug, Clone)]
pub struct LogAnswers(mpsc::Sender<FromTaskManager>);

impl LogAnswers {
    /// Answers [`ControlEvent::Ask`].
    pub async fn answer_question(&self, request: u64, answer: Answer) {
        // A connection that has ended needs no answer.
        let _ = self.0.send(FromTaskManager::Answered { request, answer: Box::new(answer) }).await;
    }

    /// Answers a request for a log. If the text is too long for a message, its beginning is cut off.
    pub async fn answer(&self, request: u64, text: Result<String, String>) {
        let text = text.map(|mut text| {
            let surplus = text.len().saturating_sub(MESSAGE_BYTES_MAX / 2);
            text.drain(..text.ceil_char_boundary(surplus));
            text
        });
        // A connection that has ended needs no answer.
        let _ = self.0.send(FromTaskManager::Log { request, text }).await;
    }
}

async fn connect_channel(options: &ControlClientOptions) -> Result<Channel, ControlError> {
    let address = options.jobmanager.clone();
    let endpoint = Endpoint::from_shared(format!("http://{address}"))
        .map_err(|error| ControlError::Address { address: address.clone(), reason: error.to_string() })?;
    let endpoint = endpoint
        .connect_timeout(options.connect_timeout)
        .http2_keep_alive_interval(options.heartbeat_timeout)
        .keep_alive_timeout(options.heartbeat_timeout);
    endpoint.connect_with_connector(options.tls.connector()).await.map_err(|error| {
        let cause = std::error::Error::source(&error).map_or_else(|| error.to_string(), ToString::to_string);
        ControlError::Unreachable { address, reason: cause }
    })
}

/// Fetches components from a JobManager, and sends it the calls of connectors; cheap to clone.
#[derive(Debug, Clone)]
pub struct ComponentClient {
    channel: Channel,
    options: Arc<ControlClientOptions>,
}

impl ComponentClient {
    /// Sends a call of a connector once.
    ///
    /// # Errors
    /// If the leader refuses the call, or does not answer.
    pub async fn call(&self, request: LeaderRequest) -> Result<LeaderAnswer, CallError> {
        let mut grpc = tonic::client::Grpc::new(self.channel.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX);
        grpc.ready().await.map_err(|error| CallError::Unavailable(error.to_string()))?;
        let codec = Named::<LeaderRequest, Result<LeaderAnswer, CallError>>::default();
        let answer = grpc.unary(tonic::Request::new(request), PathAndQuery::from_static(CALL_PATH), codec).await;
        answer.map_err(|status| CallError::Unavailable(describe(&status)))?.into_inner()
    }

    /// Returns the bytes of a component, at most `bytes_max`. The caller has to check their digest.
    ///
    /// # Errors
    /// A text that says why the component is unavailable.
    pub async fn fetch(&self, tenant: &TenantId, digest: &Digest, bytes_max: usize) -> Result<Bytes, String> {
        // On a slow link, heartbeats would wait behind these megabytes until the TaskManager is declared lost.
        let channel = connect_channel(&self.options).await.map_err(|error| error.to_string())?;
        let mut grpc = tonic::client::Grpc::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX);
        grpc.ready().await.map_err(|error| error.to_string())?;
        let request = ComponentRequest { tenant: tenant.clone(), digest: *digest };
        let codec = Named::<ComponentRequest, ComponentChunk>::default();
        let path = PathAndQuery::from_static(COMPONENT_PATH);
        let answer = grpc.server_streaming(tonic::Request::new(request), path, codec).await;
        let mut chunks = answer.map_err(|status| describe(&status))?.into_inner();
        let mut bytes = BytesMut::new();
        while let Some(chunk) = chunks.message().await.map_err(|status| describe(&status))? {
            if bytes.len() + chunk.bytes.len() > bytes_max {
                return Err(format!("it is larger than {bytes_max} bytes"));
            }
            bytes.extend_from_slice(&chunk.bytes);
        }
        Ok(bytes.freeze())
    }
}
