//! An HTTP server in this process, for the tests of connectors that send requests.

#![allow(clippy::unwrap_used, reason = "only tests use it")]

mod bucket;

use std::sync::{Arc, Mutex};

use millrace_connector_api::{AccessPolicy, Endpoints, Secrets};
use rustls::ServerConfig;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

pub use bucket::{Bucket, BucketRequest, Trouble};

/// A server that stores its requests, and a folder of secrets for its clients.
pub struct Server {
    pub origin: String,
    requests: Arc<Mutex<Vec<String>>>,
    secrets: tempfile::TempDir,
}

/// Returns a complete response. `status` may be followed by lines of headers.
pub fn response(status: &str, body: &str) -> String {
    format!("HTTP/1.1 {status}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{body}", body.len())
}

impl Server {
    /// Answers each request with the next of these responses, and with the last one from then on.
    pub async fn answering(responses: impl IntoIterator<Item = impl Into<Vec<u8>>>) -> Self {
        let mut responses: Vec<Vec<u8>> = responses.into_iter().map(Into::into).collect();
        Self::start(None, move |_| if responses.len() > 1 { responses.remove(0) } else { responses[0].clone() }).await
    }

    /// Answers each request with what a function returns for it.
    pub async fn start(tls: Option<ServerConfig>, mut respond: impl FnMut(&str) -> Vec<u8> + Send + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let origin = format!("{}://{}", if tls.is_some() { "https" } else { "http" }, listener.local_addr().unwrap());
        let requests = Arc::new(Mutex::new(Vec::new()));
        let stored = Arc::clone(&requests);
        let mut respond = move |request: String| {
            let response = respond(&request);
            stored.lock().unwrap().push(request);
            response
        };
        let acceptor = tls.map(|tls| TlsAcceptor::from(Arc::new(tls)));
        tokio::spawn(async move {
            loop {
                let (stream, _) = listener.accept().await.unwrap();
                let _client_left = match &acceptor {
                    None => exchange(stream, &mut respond).await,
                    Some(acceptor) => match acceptor.accept(stream).await {
                        Ok(stream) => exchange(stream, &mut respond).await,
                        Err(error) => Err(error),
                    },
                };
            }
        });
        Self { origin, requests, secrets: tempfile::tempdir().unwrap() }
    }

    /// Returns the requests so far, with their headers and bodies.
    pub fn requests(&self) -> Vec<String> {
        self.requests.lock().unwrap().clone()
    }

    pub fn set_secret(&self, name: &str, value: &str) {
        std::fs::write(self.secrets.path().join(name), value).unwrap();
    }

    /// Allows this server and its secrets.
    pub fn policy(&self) -> AccessPolicy {
        let secrets = Secrets::new(Some(self.secrets.path().to_owned()));
        AccessPolicy {
            endpoints: Endpoints::none().naming([self.origin.as_str()]).unwrap(),
            secrets,
            ..AccessPolicy::none()
        }
    }
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    respond: &mut impl FnMut(String) -> Vec<u8>,
) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    let mut request = String::new();
    while stream.read_line(&mut request).await? > 2 {}
    let length = request.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    (&mut stream).take(length.unwrap_or(0)).read_to_string(&mut request).await?;
    if !request.is_empty() {
        stream.write_all(&respond(request)).await?;
    }
    stream.shutdown().await
}
