//! Limits the connections of clients, so that the cluster's own work always has file descriptors and memory.
//!
//! Invariant: only an idle connection is closed to make room. If all are busy, a new one waits.

use std::cmp::Reverse;
use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::extract::connect_info::{ConnectInfo, Connected, IntoMakeServiceWithConnectInfo};
use axum::middleware::{self, Next};
use axum::response::Response;
use axum::serve::{IncomingStream, Listener};
use http_body_util::BodyExt;
use millrace_tls::{Incoming, Stream};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, Interval, MissedTickBehavior, interval, timeout};

const CONNECTIONS_MAX: usize = 16_384;

/// Clients may use one in this many of the process's file descriptors.
const OPEN_FILES_PER_CONNECTION: u64 = 2;

/// A connection is kept for at least this long without a request, so that a new client has time to send its first one.
const IDLE_TIME_MIN: Duration = Duration::from_secs(1);

/// How often a server whose connections are all busy looks for an idle one.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// A connection's buffer grows with its largest request, to about 400 KiB, and stays so. Above this size it is large.
const LARGE_REQUEST_BYTES: usize = 32 * 1024;

/// Maximum number of idle connections with a large buffer. One whose request's head is incomplete counts as idle.
const IDLE_LARGE_BUFFERS_MAX: usize = 128;

/// Returns how many connections this process serves at a time.
pub(crate) fn connections_max() -> usize {
    match millrace_os::process::process_use().open_files_max {
        // The system sets no limit.
        0 => CONNECTIONS_MAX,
        open_files => (open_files / OPEN_FILES_PER_CONNECTION).min(CONNECTIONS_MAX as u64) as usize,
    }
}

/// What a connection is doing.
struct Usage {
    /// Number of requests whose responses have not ended.
    requests: usize,
    /// Whether the end of a response waits for the client to read it.
    is_writing: bool,
    idle_since: Instant,
    /// What was read since the last response ended.
    request_bytes: usize,
    has_large_buffer: bool,
    is_closing: bool,
    /// Wakes the task that serves the connection.
    reader: Option<Waker>,
}

impl Usage {
    fn is_idle(&self) -> bool {
        self.requests == 0 && !self.is_writing && self.idle_since.elapsed() >= IDLE_TIME_MIN
    }
}

/// The usage of one connection, which its requests and the listener share.
#[derive(Clone)]
pub(crate) struct SharedUsage(Arc<Mutex<Usage>>);

impl SharedUsage {
    fn new() -> Self {
        let usage = Usage {
            requests: 0,
            is_writing: false,
            idle_since: Instant::now(),
            request_bytes: 0,
            has_large_buffer: false,
            is_closing: false,
            reader: None,
        };
        Self(Arc::new(Mutex::new(usage)))
    }

    fn lock(&self) -> MutexGuard<'_, Usage> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A request may have begun since the caller has chosen this connection.
    fn close_if_idle(&self) {
        let mut usage = self.lock();
        if usage.is_idle() {
            usage.is_closing = true;
            if let Some(reader) = usage.reader.take() {
                reader.wake();
            }
        }
    }
}

impl Connected<IncomingStream<'_, Connections>> for SharedUsage {
    fn connect_info(stream: IncomingStream<'_, Connections>) -> Self {
        stream.io().usage.clone()
    }
}

/// Accepts the connections of clients. At its limit, it closes the one that has been idle longest.
pub(crate) struct Connections {
    incoming: Incoming,
    address: SocketAddr,
    places: Arc<Semaphore>,
    /// The open connections, and some that have ended.
    known: Vec<Weak<Mutex<Usage>>>,
    sweeps: Interval,
}

impl Connections {
    pub(crate) fn new(incoming: Incoming, address: SocketAddr, limit: usize) -> Self {
        let mut sweeps = interval(IDLE_TIME_MIN);
        sweeps.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self { incoming, address, places: Arc::new(Semaphore::new(limit)), known: Vec::new(), sweeps }
    }

    async fn make_room(&mut self) -> OwnedSemaphorePermit {
        loop {
            if self.places.available_permits() == 0 {
                self.close_longest_idle();
            }
            if let Ok(Ok(place)) = timeout(RETRY_INTERVAL, Arc::clone(&self.places).acquire_owned()).await {
                return place;
            }
        }
    }

    fn idle(&self) -> impl Iterator<Item = SharedUsage> {
        self.known.iter().filter_map(Weak::upgrade).map(SharedUsage).filter(|usage| usage.lock().is_idle())
    }

    fn close_longest_idle(&self) {
        if let Some(longest) = self.idle().min_by_key(|usage| usage.lock().idle_since) {
            longest.close_if_idle();
        }
    }

    /// Forgets the connections that have ended, and closes the longest idle ones among those with a large buffer.
    fn sweep(&mut self) {
        self.known.retain(|usage| usage.strong_count() > 0);

        let mut large: Vec<_> = self.idle().filter(|usage| usage.lock().has_large_buffer).collect();
        large.sort_by_cached_key(|usage| Reverse(usage.lock().idle_since));
        for usage in large.iter().skip(IDLE_LARGE_BUFFERS_MAX) {
            usage.close_if_idle();
        }
    }
}

impl Listener for Connections {
    type Io = Connection;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Connection, SocketAddr) {
        let (stream, from) = loop {
            tokio::select! {
                accepted = self.incoming.next() => break accepted,
                _ = self.sweeps.tick() => self.sweep(),
            }
        };
        let place = self.make_room().await;

        let usage = SharedUsage::new();
        self.known.push(Arc::downgrade(&usage.0));
        (Connection { stream, usage, _place: place }, from)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.address)
    }
}

pub(crate) struct Connection {
    stream: Stream,
    usage: SharedUsage,
    _place: OwnedSemaphorePermit,
}

impl Connection {
    fn note_write<T>(&self, outcome: Poll<T>) -> Poll<T> {
        self.usage.lock().is_writing = outcome.is_pending();
        outcome
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let mut usage = self.usage.lock();
        if usage.is_closing {
            // The server closes a connection whose input has ended.
            return Poll::Ready(Ok(()));
        }
        usage.reader = Some(context.waker().clone());
        drop(usage);

        let filled_before = buffer.filled().len();
        let outcome = Pin::new(&mut self.stream).poll_read(context, buffer);

        let mut usage = self.usage.lock();
        usage.request_bytes = usage.request_bytes.saturating_add(buffer.filled().len() - filled_before);
        usage.has_large_buffer |= usage.request_bytes > LARGE_REQUEST_BYTES;
        outcome
    }
}

impl AsyncWrite for Connection {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let outcome = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.note_write(outcome)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let outcome = Pin::new(&mut self.stream).poll_write_vectored(context, slices);
        self.note_write(outcome)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let outcome = Pin::new(&mut self.stream).poll_flush(context);
        self.note_write(outcome)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

/// Keeps a connection busy until it is dropped.
struct RequestInProgress(SharedUsage);

impl RequestInProgress {
    fn begin(shared: SharedUsage) -> Self {
        let mut usage = shared.lock();
        usage.requests += 1;
        // The connection may have been chosen for closing just as this request arrived.
        usage.is_closing = false;
        drop(usage);

        Self(shared)
    }
}

impl Drop for RequestInProgress {
    fn drop(&mut self) {
        let mut usage = self.0.lock();
        usage.requests -= 1;
        usage.request_bytes = 0;
        usage.idle_since = Instant::now();
    }
}

/// Returns the service for [`Connections`], which tells them when they are busy.
pub(crate) fn service(router: Router) -> IntoMakeServiceWithConnectInfo<Router, SharedUsage> {
    router.layer(middleware::from_fn(track_request)).into_make_service_with_connect_info()
}

async fn track_request(ConnectInfo(usage): ConnectInfo<SharedUsage>, request: Request, next: Next) -> Response {
    let in_progress = RequestInProgress::begin(usage);
    holding(next.run(request).await, in_progress)
}

/// Returns a response that keeps a value until its body has been sent or dropped.
pub(crate) fn holding(response: Response, value: impl Send + 'static) -> Response {
    // The closure lives as long as the body. Unlike the adapters of streams, `map_err` keeps the body's length.
    let hold_until_end = move |error: axum::Error| {
        let _held = &value;
        error.into_inner()
    };
    response.map(|body| Body::new(body.map_err(hold_until_end)))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use axum::routing::get;
    use bytes::Bytes;
    use futures::{StreamExt, stream};
    use millrace_tls::Acceptor;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};
    use tokio::sync::Notify;

    use super::*;

    async fn read_until(connection: &mut TcpStream, end: &str) -> String {
        let mut response = String::new();
        while !response.ends_with(end) {
            response.push(connection.read_u8().await.unwrap().into());
        }
        response
    }

    async fn request(connection: &mut TcpStream, path: &str) -> String {
        connection.write_all(format!("GET {path} HTTP/1.1\r\nHost: test\r\n\r\n").as_bytes()).await.unwrap();
        read_until(connection, "hello").await
    }

    #[tokio::test]
    async fn a_new_client_replaces_the_longest_idle_one_and_never_a_busy_one() {
        let release = Arc::new(Notify::new());
        let released = Arc::clone(&release);
        let follow = async move || {
            let rest = stream::once(async move { released.notified().await }).map(|()| "goodbye");
            Body::from_stream(stream::iter(["hello"]).chain(rest).map(|text| io::Result::Ok(Bytes::from(text))))
        };
        let router = Router::new().route("/", get(async || "hello")).route("/follow", get(follow));

        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let connections = Connections::new(Incoming::new(listener, Acceptor::default()), address, 3);
        tokio::spawn(axum::serve(connections, service(router)).into_future());

        let mut clients = Vec::new();
        for path in ["/follow", "/", "/", "/"] {
            let mut client = TcpStream::connect(address).await.unwrap();
            request(&mut client, path).await;
            clients.push(client);
        }
        let [busy, longest_idle, idle, _newest] = &mut clients[..] else { unreachable!() };

        assert_eq!(longest_idle.read(&mut [0]).await.unwrap(), 0);
        assert!(request(idle, "/").await.contains("content-length: 5"));
        release.notify_one();
        read_until(busy, "goodbye").await;
    }

    #[tokio::test]
    async fn only_some_connections_may_keep_a_large_unfinished_head() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let connections = Connections::new(Incoming::new(listener, Acceptor::default()), address, CONNECTIONS_MAX);
        tokio::spawn(axum::serve(connections, service(Router::new().route("/", get(async || "hello")))).into_future());

        let mut small = TcpStream::connect(address).await.unwrap();
        request(&mut small, "/").await;

        let head = format!("GET / HTTP/1.1\r\nCookie: {}", "a".repeat(LARGE_REQUEST_BYTES));
        let mut large = Vec::new();
        for _ in 0..=IDLE_LARGE_BUFFERS_MAX {
            let mut client = TcpStream::connect(address).await.unwrap();
            client.write_all(head.as_bytes()).await.unwrap();
            large.push(client);
        }

        large[0].read_to_end(&mut Vec::new()).await.unwrap();
        request(&mut small, "/").await;
    }
}
