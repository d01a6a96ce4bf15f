//! HTTP requests for whole documents.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Empty, Limited};
use hyper::header::{AUTHORIZATION, HeaderValue, USER_AGENT};
use hyper::{Request, StatusCode};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;

/// The `User-Agent` header.
const AGENT: HeaderValue = HeaderValue::from_static(concat!("millrace/", env!("CARGO_PKG_VERSION")));

/// Requests documents. Does not follow redirects.
pub struct HttpGet {
    client: Client<HttpConnector, Empty<Bytes>>,
    authorization: Option<String>,
    /// Maximum length of a document, in bytes.
    bytes_max: usize,
    timeout: Duration,
}

impl HttpGet {
    pub fn new(authorization: Option<String>, bytes_max: usize, timeout: Duration) -> Self {
        let client = Client::builder(TokioExecutor::new()).build(HttpConnector::new());
        Self { client, authorization, bytes_max, timeout }
    }

    /// Returns the response of a server, or why there is none. The caller checks that the connector may reach the
    /// server.
    pub async fn get(&self, url: &str) -> Result<(StatusCode, Bytes), String> {
        let late = |_| format!("it has not answered within {} s", self.timeout.as_secs());
        tokio::time::timeout(self.timeout, self.ask(url)).await.map_err(late)?
    }

    async fn ask(&self, url: &str) -> Result<(StatusCode, Bytes), String> {
        let mut request = Request::builder().uri(url).header(USER_AGENT, AGENT);
        if let Some(authorization) = &self.authorization {
            request = request.header(AUTHORIZATION, authorization);
        }
        let request = request.body(Empty::new()).map_err(|error| error.to_string())?;
        let answer = self.client.request(request).await.map_err(|error| error.to_string())?;
        let status = answer.status();
        let body = Limited::new(answer.into_body(), self.bytes_max).collect().await;
        Ok((status, body.map_err(|error| error.to_string())?.to_bytes()))
    }
}
