//! The sink `webhook`. The host passes the records of one request to each `write`.

mod keys;
mod signing;

use std::collections::BTreeMap;
use std::time::Duration;

use millrace::custom::{ConnectorContext, SinkWriter};
use millrace::http::{self, Request, Response};
use millrace::{Error, Level, Result};
use serde::Deserialize;
use serde::de::IgnoredAny;

use self::keys::Keys;
use crate::backoff::Backoff;
use crate::counters;
use crate::envelope::{id_of, shown};
use crate::rotation::current_options;

/// How long the secrets in the URL and the headers are used before they are read again, unless a request fails.
const SECRETS_CACHED_MS: i64 = 5_000;

/// No attempt begins later than this after the first one. With the 30 s of a request, it fits into one call.
const RETRY_TIMEOUT_MS: i64 = 60_000;

/// How long after a start a conflict may be with a request of the run before, in milliseconds.
const EARLIER_RUN_MS: i64 = 45_000;

const BACKOFF: Backoff = Backoff::from_ms(100, 10_000);

/// The statuses that blame a request's content.
const REJECTIONS: [u16; 4] = [400, CONFLICT, 413, UNPROCESSABLE];
const CONFLICT: u16 = 409;
const UNPROCESSABLE: u16 = 422;

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Options {
    url: String,
    headers: BTreeMap<String, String>,
    is_batched: bool,
    id_field: Option<String>,
    signing_secret: Option<String>,
    rejected: Rejected,
}

#[derive(PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Rejected {
    Fail,
    Skip,
}

pub struct Webhook {
    context: ConnectorContext,
    options: Options,
    keys: Keys,
    requests: u64,
    opened_ms: i64,
    secrets_read_ms: i64,
}

fn is_retryable(status: u16) -> bool {
    matches!(status, 408 | 425 | 429 | 500..)
}

/// A gateway may answer so while the server goes on.
fn leaves_outcome_unknown(status: u16) -> bool {
    matches!(status, 408 | 500..)
}

fn is_json(bytes: &[u8]) -> bool {
    serde_json::from_slice::<IgnoredAny>(bytes).is_ok()
}

impl Webhook {
    pub fn open(context: &ConnectorContext) -> Result<Self> {
        Ok(Self {
            context: context.clone(),
            options: serde_json::from_str(&context.options)?,
            keys: Keys::default(),
            requests: 0,
            opened_ms: context.now_ms(),
            secrets_read_ms: context.now_ms(),
        })
    }

    fn post(&mut self, transaction: &str, body: &[u8], record_count: usize) -> Result<()> {
        self.requests += 1;
        let fresh_key = format!("{transaction}-{}", self.requests);
        let key = match &self.options.id_field {
            Some(field) => id_of(body, field)?,
            None if self.context.checkpointed => self.keys.next(transaction, body),
            // Such a job may restart with new input, in which an equal body is another event.
            None => fresh_key.clone(),
        };
        if (self.context.now_ms() - self.secrets_read_ms).abs() >= SECRETS_CACHED_MS {
            self.reread_secrets();
        }

        let mut response = self.send(&key, body)?;
        // Some servers refuse a key that they have seen, even if its first request has had no effect.
        let may_be_repeat = self.context.attempt > 0 && self.keys.is_in_first_span();
        if may_be_repeat && matches!(response.status, CONFLICT | UNPROCESSABLE) {
            response = self.send(&fresh_key, body)?;
        }

        let Response { status, body: answer, .. } = response;
        if (200..300).contains(&status) {
            return Ok(());
        }
        let refusal = format!("the webhook has answered {} with {status} {}", shown(body), shown(&answer));
        match (REJECTIONS.contains(&status), &self.options.rejected) {
            (true, Rejected::Skip) => {
                self.context.log(Level::Warn, &format!("{refusal}; the request is skipped"));
                counters::add(&self.context, counters::REJECTED_OUTPUT, record_count);
            }
            (true, Rejected::Fail) => {
                return Err(Error::msg(
                    refusal + ". To drop such requests, set \"rejected\" to \"skip\" (SQL: 'sink.rejected')",
                ));
            }
            (false, _) => {
                return Err(Error::msg(refusal + ". Check the URL and the headers; redirects are not followed"));
            }
        }
        Ok(())
    }

    /// Returns whether a secret has changed.
    fn reread_secrets(&mut self) -> bool {
        let current: Option<Options> = current_options(&self.context);
        self.secrets_read_ms = self.context.now_ms();
        let Some(current) = current else { return false };

        let has_changed = current.url != self.options.url
            || current.headers != self.options.headers
            || current.signing_secret != self.options.signing_secret;
        self.options = current;
        has_changed
    }

    fn request(&self, key: &str, body: &[u8]) -> Result<Request> {
        let content_type = if is_json(body) { "application/json" } else { "text/plain; charset=utf-8" };
        let mut headers = BTreeMap::from([("content-type", content_type), ("user-agent", "millrace")]);
        headers.extend(self.options.headers.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        headers.insert("idempotency-key", key);

        let seconds = self.context.now_ms() / 1_000;
        let secret = self.options.signing_secret.as_ref();
        let signed = secret.map(|secret| signing::headers(secret, key, seconds, body)).transpose()?;
        headers.extend(signed.iter().flatten().map(|(name, value)| (*name, value.as_str())));

        let request = Request { accepts_partial_body: true, ..Request::new("POST", &self.options.url, body.to_vec()) };
        Ok(headers.into_iter().fold(request, |request, (name, value)| request.header(name, value)))
    }

    /// Sends a request until it gets an answer that another attempt would not change.
    fn send(&mut self, key: &str, body: &[u8]) -> Result<Response> {
        let deadline_ms = self.context.now_ms() + RETRY_TIMEOUT_MS;
        let mut backoff = BACKOFF;
        // Until when the server may still be working on an earlier request with this key, which may be of an earlier run.
        let keeps_keys = self.options.id_field.is_some() && self.options.rejected == Rejected::Skip;
        let mut unknown_until_ms = if keeps_keys { self.opened_ms + EARLIER_RUN_MS } else { i64::MIN };
        loop {
            let answer = http::send(&self.request(key, body)?);
            // Servers refuse an outdated token or URL with many different statuses.
            let is_accepted = answer.as_ref().is_ok_and(|response| (200..300).contains(&response.status));
            let is_outdated = !is_accepted && self.reread_secrets();

            let (reason, asked) = match answer {
                // To a key whose first request is still being processed, servers answer with a conflict.
                Ok(response)
                    if is_outdated
                        || is_retryable(response.status)
                        || (response.status == CONFLICT && self.context.now_ms() < unknown_until_ms) =>
                {
                    if leaves_outcome_unknown(response.status) {
                        unknown_until_ms = i64::MAX;
                    }
                    let seconds = response.header("retry-after").and_then(|seconds| seconds.parse::<u32>().ok());
                    let doubt = if response.status == CONFLICT {
                        ", so an earlier attempt may or may not have succeeded"
                    } else {
                        ""
                    };
                    (format!("it has answered with {} {}{doubt}", response.status, shown(&response.body)), seconds)
                }
                Ok(response) => return Ok(response),
                Err(error) => {
                    unknown_until_ms = i64::MAX;
                    (error.to_string(), None)
                }
            };
            let left_ms = deadline_ms - self.context.now_ms();
            if left_ms <= 0 {
                return Err(Error::msg(format_args!(
                    "the webhook has failed for {} s: {reason}",
                    RETRY_TIMEOUT_MS / 1000
                )));
            }
            let wait = backoff.pause().max(Duration::from_secs(asked.unwrap_or(0).into()));
            let wait = wait.min(Duration::from_millis(left_ms.unsigned_abs()));
            self.context.log(Level::Warn, &format!("retrying the webhook in {} ms: {reason}", wait.as_millis()));
            self.context.sleep(wait);
        }
    }
}

impl SinkWriter for Webhook {
    type Record = Vec<u8>;

    fn write(&mut self, transaction: &str, records: Vec<Vec<u8>>) -> Result<()> {
        if !self.options.is_batched {
            return records.into_iter().try_for_each(|record| self.post(transaction, &record, 1));
        }
        if let Some(record) = records.iter().find(|record| !is_json(record)) {
            return Err(Error::msg(format_args!("\"batch\" requires JSON records, but got {}", shown(record))));
        }
        self.post(transaction, &[b"[", records.join(&b',').as_slice(), b"]"].concat(), records.len())
    }
}
