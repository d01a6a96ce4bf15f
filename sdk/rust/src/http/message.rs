//! Requests and responses.

use std::time::Duration;

use crate::error::{Error, Result};

/// A request.
#[derive(Debug, Clone)]
pub struct Request {
    /// `GET`, `POST` or another method.
    pub method: String,
    /// A URL with `http://` or `https://`, whose special characters are percent-encoded.
    pub url: String,
    /// Names and values.
    pub headers: Vec<(String, Vec<u8>)>,
    /// The body, or nothing.
    pub body: Vec<u8>,
    /// The time limit, if it is below the host's 30 s.
    pub timeout: Option<Duration>,
    /// Whether a response counts even if its body breaks off. It then has the part that has arrived.
    pub accepts_partial_body: bool,
}

/// A response, with any status.
#[derive(Debug, Clone)]
pub struct Response {
    /// The status, such as 200.
    pub status: u16,
    /// Names in lower case, and values.
    pub headers: Vec<(String, Vec<u8>)>,
    /// The whole body.
    pub body: Vec<u8>,
}

impl Request {
    /// Creates a request without headers.
    pub fn new(method: impl Into<String>, url: impl Into<String>, body: impl Into<Vec<u8>>) -> Self {
        Self {
            method: method.into(),
            url: url.into(),
            headers: Vec::new(),
            body: body.into(),
            timeout: None,
            accepts_partial_body: false,
        }
    }

    /// Adds a header.
    #[must_use]
    pub fn header(mut self, name: impl Into<String>, value: impl Into<Vec<u8>>) -> Self {
        self.headers.push((name.into(), value.into()));
        self
    }

    /// Returns the URL's scheme, authority, and path with query. An error does not show the URL, which may be secret.
    pub(super) fn parts(&self) -> Result<(&str, &str, String)> {
        let url = self.url.split('#').next().and_then(|url| url.split_once("://"));
        let url = url.filter(|(scheme, _)| matches!(*scheme, "http" | "https"));
        let (scheme, rest) =
            url.ok_or_else(|| Error::msg("the URL of a request must begin with http:// or https://"))?;
        let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        let host = authority.rsplit('@').next().unwrap_or(authority);
        Ok((scheme, host, format!("/{}", path.strip_prefix('/').unwrap_or(path))))
    }
}

impl Response {
    /// Returns the first header with this name, if it is text.
    pub fn header(&self, name: &str) -> Option<&str> {
        let (_, value) = self.headers.iter().find(|(known, _)| known.eq_ignore_ascii_case(name))?;
        std::str::from_utf8(value).ok()
    }
}
