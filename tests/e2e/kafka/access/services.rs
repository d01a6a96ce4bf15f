//! What stands around a hosted Kafka: a load balancer, and a proxy with a registry and an identity provider behind it.

use std::path::Path;
use std::sync::{Arc, Mutex};

use anyhow::Result;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::{ServerConfig, crypto};

/// The registry and the identity provider. Only the proxy knows this name.
pub const ORIGIN: &str = "https://services.test";

/// The password of the user `job` at both.
pub const SECRET: &str = "sesame-5";

/// Starts a load balancer that closes its first connections, as it does while its broker is down. Returns its address.
pub async fn balancer(broker: String, closed: usize) -> Result<String> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?.to_string();
    tokio::spawn(async move {
        for _ in 0..closed {
            drop(listener.accept().await);
        }
        while let Ok((mut near, _)) = listener.accept().await {
            let broker = broker.clone();
            tokio::spawn(async move {
                tokio::io::copy_bidirectional(&mut near, &mut TcpStream::connect(broker).await?).await
            });
        }
    });
    Ok(address)
}

/// Returns a token without a signature, which a broker accepts by default until this time, in seconds since 1970.
pub fn token(expires: u64) -> String {
    let claims = json!({ "sub": "job", "iat": 1, "exp": expires }).to_string();
    format!("{}.{}.", URL_SAFE_NO_PAD.encode(r#"{"alg":"none"}"#), URL_SAFE_NO_PAD.encode(claims))
}

/// An HTTP proxy. It answers the requests in its tunnels itself.
pub struct Proxy {
    pub url: String,
    /// The first lines of all requests, for tunnels and inside them.
    lines: Arc<Mutex<Vec<String>>>,
}

impl Proxy {
    /// Starts the proxy, with `services.crt` and `services.key` from a folder.
    pub async fn start(folder: &Path) -> Result<Self> {
        let certificate = CertificateDer::from_pem_file(folder.join("services.crt"))?;
        let config = ServerConfig::builder_with_provider(Arc::new(crypto::ring::default_provider()))
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(vec![certificate], PrivateKeyDer::from_pem_file(folder.join("services.key"))?)?;
        let acceptor = TlsAcceptor::from(Arc::new(config));
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let proxy = Self { url: format!("http://{}", listener.local_addr()?), lines: Arc::default() };
        let lines = Arc::clone(&proxy.lines);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(tunnel(stream, acceptor.clone(), Arc::clone(&lines)));
            }
        });
        Ok(proxy)
    }

    /// Returns the number of requests whose first line begins with this text.
    pub fn count(&self, beginning: &str) -> usize {
        count(&self.lines, beginning)
    }
}

fn count(lines: &Mutex<Vec<String>>, beginning: &str) -> usize {
    lines.lock().map_or(0, |lines| lines.iter().filter(|line| line.starts_with(beginning)).count())
}

async fn read(stream: impl AsyncRead + Unpin, lines: &Mutex<Vec<String>>) -> Result<String> {
    let mut stream = BufReader::new(stream);
    let mut request = String::new();
    while stream.read_line(&mut request).await? > 2 {}
    let length = request.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    stream.take(length.unwrap_or(0)).read_to_string(&mut request).await?;
    if let Ok(mut lines) = lines.lock() {
        lines.extend(request.lines().next().map(str::to_owned));
    }
    Ok(request)
}

async fn tunnel(mut stream: TcpStream, acceptor: TlsAcceptor, lines: Arc<Mutex<Vec<String>>>) -> Result<()> {
    read(&mut stream, &lines).await?;
    stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
    let mut stream = acceptor.accept(stream).await?;
    let request = read(&mut stream, &lines).await?;
    let (status, body) = if !request.contains(&STANDARD.encode(format!("job:{SECRET}"))) {
        ("401 Unauthorized", json!({ "error": "invalid_client" }).to_string())
    } else if request.starts_with("POST /token ") {
        ("200 OK", json!({ "access_token": token(u64::from(u32::MAX)), "expires_in": 1 }).to_string())
    } else if count(&lines, "GET /schemas/") <= 2 {
        ("404 Not Found", "<html>The route is being deployed.</html>".to_owned())
    } else if request.starts_with("GET /schemas/ids/1 ") {
        ("200 OK", json!({ "schema": "\"long\"" }).to_string())
    } else {
        ("404 Not Found", json!({ "error_code": 40403, "message": "Schema not found" }).to_string())
    };
    let head = format!("HTTP/1.1 {status}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n", body.len());
    stream.write_all((head + &body).as_bytes()).await?;
    Ok(stream.shutdown().await?)
}
