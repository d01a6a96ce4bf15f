//! A request that a test writes to a socket itself: its path is not normalised, and its body may never come.

use anyhow::{Context, Result};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::process::PATIENCE;
use crate::user::User;

pub struct RawRequest {
    socket: BufReader<TcpStream>,
}

impl RawRequest {
    /// Sends the head of a request. `headers` are lines without the last line end.
    pub async fn begin(user: &User, method: &str, path: &str, headers: &str) -> Result<Self> {
        let (address, token) = (user.address(), &user.token);
        let mut request = Self { socket: BufReader::new(TcpStream::connect(&address).await?) };
        let head = format!(
            "{method} /v1{path} HTTP/1.1\r\nHost: {address}\r\nAuthorization: Bearer {token}\r\n{headers}\r\n\r\n"
        );
        request.write(head.as_bytes()).await?;
        Ok(request)
    }

    /// Sends a part of the body.
    pub async fn write(&mut self, bytes: &[u8]) -> Result<()> {
        Ok(self.socket.write_all(bytes).await?)
    }

    /// Waits for the status of the response.
    pub async fn status(mut self) -> Result<u16> {
        let mut line = String::new();
        tokio::time::timeout(PATIENCE, self.socket.read_line(&mut line)).await.context("there is no answer")??;
        line.split(' ').nth(1).and_then(|status| status.parse().ok()).with_context(|| format!("no status: {line:?}"))
    }
}
