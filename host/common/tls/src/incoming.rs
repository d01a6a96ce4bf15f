//! Accepts connections and secures them.

use std::io;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use rustls::ServerConfig;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinHandle;
use tokio_rustls::TlsAcceptor;

use crate::error::explain;
use crate::stream::Stream;

/// Maximum number of concurrent handshakes; further connections wait in the listen backlog.
const HANDSHAKES_MAX: usize = 64;

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// Pause after `accept` fails. The system is out of a resource, so an immediate retry would fail too.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// First byte of a connection that begins with a TLS handshake.
const HANDSHAKE: u8 = 0x16;

/// Secures incoming connections; the default leaves them unencrypted. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Acceptor {
    server: Option<Arc<ServerConfig>>,
    /// Answer to clients that do not speak TLS.
    plain_answer: &'static str,
}

impl Acceptor {
    pub(crate) fn new(server: Arc<ServerConfig>, plain_answer: &'static str) -> Self {
        Self { server: Some(server), plain_answer }
    }

    /// Performs the handshake, without a time limit.
    ///
    /// # Errors
    /// If the connection breaks, or the other side lacks a required certificate.
    pub async fn accept(&self, mut stream: TcpStream) -> io::Result<Stream> {
        let Some(server) = &self.server else { return Ok(Stream::Plain(stream)) };
        let mut first = [0];
        if stream.peek(&mut first).await? == 1 && first != [HANDSHAKE] {
            stream.write_all(self.plain_answer.as_bytes()).await?;
            return Err(io::Error::new(io::ErrorKind::InvalidData, "the peer does not use TLS"));
        }
        let secured = TlsAcceptor::from(Arc::clone(server)).accept(stream).await.map_err(explain)?;
        Ok(Stream::Encrypted(Box::new(secured.into())))
    }
}

/// Accepts and secures the connections of a listener.
#[derive(Debug)]
pub struct Incoming {
    connections: mpsc::Receiver<(Stream, SocketAddr)>,
    accepting: JoinHandle<()>,
}

impl Drop for Incoming {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

impl Incoming {
    /// Starts to accept connections.
    pub fn new(listener: TcpListener, acceptor: Acceptor) -> Self {
        let (sender, connections) = mpsc::channel(HANDSHAKES_MAX);
        Self { connections, accepting: tokio::spawn(accept(listener, acceptor, sender)) }
    }

    /// Returns the next connection. Cancel-safe.
    pub async fn next(&mut self) -> (Stream, SocketAddr) {
        match self.connections.recv().await {
            Some(connection) => connection,
            // The runtime is shutting down.
            None => std::future::pending().await,
        }
    }
}

async fn accept(listener: TcpListener, acceptor: Acceptor, sender: mpsc::Sender<(Stream, SocketAddr)>) {
    let handshakes = Arc::new(Semaphore::new(HANDSHAKES_MAX));
    // The semaphore is never closed.
    while let Ok(permit) = Arc::clone(&handshakes).acquire_owned().await {
        let (stream, from) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection");
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        let acceptor = acceptor.clone();
        let sender = sender.clone();
        tokio::spawn(async move {
            // A failure only adds a few milliseconds of latency.
            let _ = stream.set_nodelay(true);
            match tokio::time::timeout(HANDSHAKE_TIMEOUT, acceptor.accept(stream)).await {
                // Sending fails only if `Incoming` was dropped.
                Ok(Ok(secured)) => drop(sender.send((secured, from)).await),
                // A health probe opens the port and closes it.
                Ok(Err(error)) if matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset) => {
                    tracing::debug!(%from, "a connection was closed before its TLS handshake had ended");
                }
                Ok(Err(error)) => tracing::warn!(%from, "a connection was refused: {error}"),
                Err(_) => tracing::debug!(%from, "a TLS handshake timed out"),
            }
            drop(permit);
        });
    }
}
