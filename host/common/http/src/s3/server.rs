//! Prepares each attempt of a request to a bucket, and learns from its response what later ones need.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use chrono::{DateTime, TimeDelta, Utc};
use hyper::body::Bytes;
use hyper::header::{DATE, HeaderName};
use hyper::{Method, Response, StatusCode};
use md5::{Digest, Md5};
use tokio::time::Instant;

use super::addresses::bucket_region;
use super::retries::{FIRST_SILENCE, Retries, Setback};
use super::signature::{Keys, set_header, sign};
use crate::transfer::{Patience, Repeatable, Unanswered, body_bytes};

const CONTENT_MD5: HeaderName = HeaderName::from_static("content-md5");

/// How long a copy or the completion of an upload may be silent at first. Both are small, but make the server work.
const FIRST_SILENCE_OF_WORK: Duration = Duration::from_secs(10);

/// Only an exchange of up to this many bytes shows the server's latency.
const SMALL_BYTES_MAX: u64 = 64 * 1024;

/// A higher latency is taken for an accident, such as a suspended process.
const LATENCY_MAX: Duration = Duration::from_secs(10);

/// A refusal is blamed on the clock if that is further off than this. S3 itself tolerates 15 minutes.
const SKEW_MAX: TimeDelta = TimeDelta::minutes(4);

/// The server of one bucket.
#[derive(Debug, Default)]
pub struct Server(Mutex<Learned>);

#[derive(Debug, Default, Clone, Copy)]
struct Learned {
    /// A bucket with Object Lock requires checksums. MD5 is too slow to send it to all buckets.
    requires_checksums: bool,
    /// How far the server's clock is ahead of this machine's.
    clock_offset: TimeDelta,
    /// The time that the last small request took.
    latency: Duration,
}

/// One attempt of a request.
pub struct Attempt {
    pub patience: Patience,
    began: Instant,
    signed_at: Option<DateTime<Utc>>,
}

impl Server {
    fn learned(&self) -> MutexGuard<'_, Learned> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds the checksum that the bucket requires, and signs the request if there are keys.
    ///
    /// # Errors
    /// If the request cannot be signed.
    pub fn prepare(
        &self,
        request: &mut Repeatable,
        keys: Option<&Keys>,
        region: &str,
        retries: &Retries,
    ) -> Result<Attempt, Unanswered> {
        let learned = *self.learned();

        // Unlike the newer checksums, MD5 can be added to the parts of an upload that has already begun.
        if learned.requires_checksums && lacks_checksum(request) {
            let mut hash = Md5::new();
            request.body().iter().for_each(|chunk| hash.update(chunk));
            set_header(request, CONTENT_MD5, &STANDARD.encode(hash.finalize()))?;
        }

        let mut signed_at = None;
        if let Some(keys) = keys {
            let now = Utc::now() + learned.clock_offset;
            sign(request, keys, region, &now.format("%Y%m%dT%H%M%SZ").to_string())?;
            signed_at = Some(now);
        }

        // On a link that is always slow, every request would otherwise be sent several times.
        let usual = if makes_server_work(request) { FIRST_SILENCE_OF_WORK } else { FIRST_SILENCE };
        let patience = retries.patience(usual.max(2 * learned.latency));
        Ok(Attempt { patience, began: Instant::now(), signed_at })
    }

    /// Returns why a request should be repeated; `None` if its response is final.
    pub fn judge(&self, request: &Repeatable, attempt: &Attempt, response: &Response<Bytes>) -> Option<Setback> {
        let (status, body) = (response.status(), response.body());
        if body_bytes(request) + body.len() as u64 <= SMALL_BYTES_MAX && !makes_server_work(request) {
            self.learned().latency = attempt.began.elapsed().min(LATENCY_MAX);
        }

        if status.is_success() && reads_object(request) {
            return None;
        }
        if self.correct_clock(attempt, response) {
            return Some(Setback::Outdated);
        }
        if let Some(setback) = Setback::of_response(status, body) {
            return Some(setback);
        }

        // A server that fails while it completes an upload may end the response before its result.
        if status.is_success() && ends_upload(request) && !body.windows(2).any(|pair| pair == b"</" || pair == b"/>") {
            return Some(Setback::Failed);
        }
        if status != StatusCode::BAD_REQUEST {
            return None;
        }

        // Servers word this refusal differently, and a needless checksum does no harm.
        if lacks_checksum(request) {
            self.learned().requires_checksums = true;
            return Some(Setback::Outdated);
        }

        // The response to a HEAD request has no code that would tell an expired token from a lasting error.
        (request.method() == Method::HEAD && bucket_region(response).is_none()).then_some(Setback::Outdated)
    }

    /// Adopts the server's time if it has refused a signature with a very different one. Returns whether it has.
    fn correct_clock(&self, attempt: &Attempt, response: &Response<Bytes>) -> bool {
        let is_refused = matches!(response.status().as_u16(), 400 | 401 | 403);
        let Some((signed_at, server_time)) = attempt.signed_at.zip(time_of(response)) else { return false };
        if !is_refused || (server_time - signed_at).abs() <= SKEW_MAX {
            return false;
        }

        let offset = server_time - Utc::now();
        self.learned().clock_offset = offset;
        tracing::warn!(
            offset_s = offset.num_seconds(),
            "S3 has another time than this machine, so requests are signed with S3's time: synchronise the clock"
        );
        true
    }
}

/// Returns the time on the clock of a response's server.
pub(super) fn time_of<B>(response: &Response<B>) -> Option<DateTime<Utc>> {
    let text = response.headers().get(DATE)?.to_str().ok()?;
    DateTime::parse_from_rfc2822(text).ok().map(|time| time.to_utc())
}

/// Returns whether a request completes a multipart upload.
pub fn ends_upload(request: &Repeatable) -> bool {
    request.method() == Method::POST && has_parameter(request, "uploadId=")
}

/// Returns whether a successful response has an object's content, which may resemble an error.
pub fn reads_object(request: &Repeatable) -> bool {
    request.method() == Method::GET && !has_parameter(request, "list-type=")
}

fn makes_server_work(request: &Repeatable) -> bool {
    ends_upload(request) || request.headers().contains_key("x-amz-copy-source")
}

fn lacks_checksum(request: &Repeatable) -> bool {
    request.method() == Method::PUT && !request.headers().contains_key(CONTENT_MD5)
}

fn has_parameter(request: &Repeatable, beginning: &str) -> bool {
    request.uri().query().unwrap_or_default().split('&').any(|parameter| parameter.starts_with(beginning))
}
