//! A client for a cluster's server-sent events.

use std::time::Instant;

use anyhow::{Context, Result, ensure};
use reqwest::{Client, Response, StatusCode};
use serde_json::Value;

use crate::process::PATIENCE;
use crate::wait::until;

/// A stream of events.
pub struct Events {
    address: String,
    path: String,
    response: Response,
    /// Text that was received but not yet read.
    text: String,
}

impl Events {
    /// Subscribes to the events of a path at `HOST:PORT`, as soon as that JobManager knows a leader.
    pub async fn listen(address: &str, path: &str) -> Result<Self> {
        let http = Client::new();
        let what = format!("the events of {path} at {address}");
        let events = until(&what, async || {
            let (status, events) = Self::ask(&http, address, path).await?;
            ensure!(status == StatusCode::OK || status == StatusCode::SERVICE_UNAVAILABLE, "{path}: {status}");
            Ok((status == StatusCode::OK).then_some(events))
        })
        .await?;
        let content_type = events.response.headers().get("content-type").and_then(|value| value.to_str().ok());
        ensure!(content_type == Some("text/event-stream"), "{path}: {content_type:?}");
        Ok(events)
    }

    /// Returns the answer to a subscription, with any status.
    pub async fn ask(http: &Client, address: &str, path: &str) -> Result<(StatusCode, Self)> {
        let response = http.get(format!("http://{address}/v1{path}")).send().await?;
        Ok((
            response.status(),
            Self { address: address.to_owned(), path: path.to_owned(), response, text: String::new() },
        ))
    }

    /// Returns the next event's name and data, or `None` if the stream has ended or broken off.
    pub async fn next(&mut self) -> Result<Option<(String, Value)>> {
        loop {
            if let Some((event, rest)) = self.text.split_once("\n\n") {
                let field = |name: &str| event.lines().find_map(|line| line.strip_prefix(name)).map(str::to_owned);
                let name = field("event: ").with_context(|| format!("an event without a name: {event}"))?;
                let data = field("data: ").with_context(|| format!("an event without data: {event}"))?;
                self.text = rest.to_owned();
                return Ok(Some((name, serde_json::from_str(&data)?)));
            }
            let chunk = tokio::time::timeout(PATIENCE, self.response.chunk()).await;
            match chunk.context("the stream of events is silent")? {
                Ok(Some(chunk)) => self.text.push_str(std::str::from_utf8(&chunk)?),
                Ok(None) | Err(_) => return Ok(None),
            }
        }
    }

    /// Waits for an event of this name that satisfies a condition. Reconnects if the stream ends, as browsers do: on a
    /// busy machine a leader may lose its leadership.
    pub async fn wait_for(&mut self, name: &str, condition: impl Fn(&Value) -> bool) -> Result<Value> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            ensure!(Instant::now() < deadline, "waited {PATIENCE:?} for a matching event \"{name}\" of {}", self.path);
            match self.next().await? {
                Some((event_name, data)) if event_name == name && condition(&data) => return Ok(data),
                Some(_) => {}
                None => *self = Self::listen(&self.address, &self.path).await?,
            }
        }
    }

    /// Waits for the end of the stream.
    pub async fn ended(mut self) -> Result<()> {
        while self.next().await?.is_some() {}
        Ok(())
    }
}
