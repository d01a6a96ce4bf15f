//! Reads a response that stays open, as lines or as server-sent events.

use std::collections::VecDeque;
use std::io::BufRead;

use anyhow::{Context, Result, bail};
use reqwest::{RequestBuilder, Response};

use crate::process::PATIENCE;

pub struct Follower {
    response: Response,
    lines: VecDeque<String>,
    /// The beginning of the next line.
    partial: Vec<u8>,
}

/// A server-sent event.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Event {
    pub id: Option<String>,
    pub name: Option<String>,
    pub data: Vec<String>,
}

impl Follower {
    /// Sends a request, and waits for the head of a successful response.
    pub async fn open(request: RequestBuilder) -> Result<Self> {
        let response = tokio::time::timeout(PATIENCE, request.send()).await.context("there is no answer")??;
        if !response.status().is_success() {
            let (url, status) = (response.url().clone(), response.status());
            bail!("{url} is answered by {status}: {}", response.text().await?);
        }
        Ok(Self { response, lines: VecDeque::new(), partial: Vec::new() })
    }

    pub fn header(&self, name: &str) -> &str {
        self.response.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    /// Returns the next whole line, or `None` at a proper end.
    ///
    /// # Errors
    /// With a [`reqwest::Error`] if the response was broken off.
    pub async fn line(&mut self) -> Result<Option<String>> {
        while self.lines.is_empty() {
            let chunk = tokio::time::timeout(PATIENCE, self.response.chunk()).await;
            let Some(chunk) = chunk.context("the response is silent")?? else { return Ok(None) };
            let mut rest = &chunk[..];
            while rest.read_until(b'\n', &mut self.partial)? > 0 {
                if self.partial.pop_if(|last| *last == b'\n').is_some() {
                    self.lines.push_back(String::from_utf8(std::mem::take(&mut self.partial))?);
                }
            }
        }
        Ok(self.lines.pop_front())
    }

    pub async fn lines(&mut self, count: usize) -> Result<Vec<String>> {
        let mut lines = Vec::new();
        while lines.len() < count {
            let line = self.line().await?;
            lines.push(line.with_context(|| format!("the response ends after {} of {count} lines", lines.len()))?);
        }
        Ok(lines)
    }

    /// Returns the next event that has data, or `None` at a proper end. Skips those that only keep the connection alive.
    /// As in browsers, a carriage return ends a line.
    pub async fn event(&mut self) -> Result<Option<Event>> {
        let mut event = Event::default();
        while let Some(line) = self.line().await? {
            if line.is_empty() && !event.data.is_empty() {
                if event.name.as_deref() != Some("alive") {
                    return Ok(Some(event));
                }
                event = Event::default();
            }
            for (field, value) in line.split('\r').map(|line| line.split_once(':').unwrap_or((line, ""))) {
                let value = value.strip_prefix(' ').unwrap_or(value).to_owned();
                match field {
                    "id" => event.id = Some(value),
                    "event" => event.name = Some(value),
                    "data" => event.data.push(value),
                    _ => {}
                }
            }
        }
        Ok(None)
    }

    /// Checks that no further line comes, and that the response does not look complete.
    pub async fn is_broken_off(mut self) -> Result<()> {
        match self.line().await {
            Err(error) if error.is::<reqwest::Error>() => Ok(()),
            other => bail!("the response was not broken off: {other:?}"),
        }
    }
}
