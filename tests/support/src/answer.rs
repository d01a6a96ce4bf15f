//! A complete HTTP response, whose errors name the request.

use std::fmt;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use reqwest::RequestBuilder;
use reqwest::header::HeaderMap;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// Bytes of a body that an error shows.
const SHOWN_BYTES_MAX: usize = 1_000;

pub struct Answer {
    request: String,
    pub status: u16,
    headers: HeaderMap,
    pub body: Bytes,
}

impl Answer {
    /// Sends a request, and reads all of the response.
    pub async fn to(request: RequestBuilder) -> Result<Self> {
        let (http, request) = request.build_split();
        let request = request?;
        let named = format!("{} {}", request.method(), request.url());
        let response = http.execute(request).await.with_context(|| named.clone())?;
        let (status, headers) = (response.status().as_u16(), response.headers().clone());
        let body = response.bytes().await.with_context(|| named.clone())?;
        Ok(Self { request: named, status, headers, body })
    }

    /// Returns a header, or nothing if there is none.
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// Returns the body of a success.
    pub fn bytes(&self) -> Result<Bytes> {
        ensure!(self.is_success(), "{self}");
        Ok(self.body.clone())
    }

    /// Returns the JSON of a success.
    pub fn ok(&self) -> Result<Value> {
        self.parsed()
    }

    /// Like [`Self::ok`], as a type.
    pub fn parsed<T: DeserializeOwned>(&self) -> Result<T> {
        serde_json::from_slice(&self.bytes()?).with_context(|| self.to_string())
    }

    /// Returns the lines of a success, each of which must end with a line feed.
    pub fn lines(&self) -> Result<Vec<String>> {
        let body = self.bytes()?;
        ensure!(body.is_empty() || body.ends_with(b"\n"), "the last line has no end: {self}");
        Ok(std::str::from_utf8(&body)?.split_terminator('\n').map(str::to_owned).collect())
    }

    /// Checks that the request was refused with this status, and that the reason has these words.
    pub fn refused(&self, status: u16, words: &str) -> Result<()> {
        let is_it = self.status == status && String::from_utf8_lossy(&self.body).contains(words);
        ensure!(is_it, "expected {status} with \"{words}\", but {self}");
        Ok(())
    }

    /// Checks that the request was refused as the client's mistake.
    pub fn is_refused(&self) -> Result<()> {
        ensure!((400..500).contains(&self.status), "expected a refusal, but {self}");
        Ok(())
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = String::from_utf8_lossy(&self.body[..self.body.len().min(SHOWN_BYTES_MAX)]);
        write!(f, "{} is answered by {}: {shown}", self.request, self.status)
    }
}
