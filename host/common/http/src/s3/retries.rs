//! Decides whether a failed request to AWS is repeated, and after which pause.
//!
//! Invariant: every request is repeated a limited number of times, or for a limited time.

use std::time::Duration;

use hyper::StatusCode;
use tokio::time::Instant;

use crate::transfer::{Patience, Unanswered};

/// How long the first attempt of a small request may be silent. Amazon's guide to S3's performance advises this.
pub(super) const FIRST_SILENCE: Duration = Duration::from_secs(2);

/// A silent request is repeated for at least this long, so that a very slow server gets an attempt that it can finish.
const STALL_TIMEOUT_MIN: Duration = Duration::from_secs(120);

/// The pause before the first retry, which then doubles, and the longest one.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// Maximum number of retries after [`Setback::Outdated`]. They leave a few seconds for new keys to arrive.
const OUTDATED_MAX: u32 = 6;

/// The codes that ask for a retry whatever their status, apart from the many spellings of "throttled". They are those of
/// Amazon's SDKs, and the two conflicts that S3's reference says to retry.
const TRANSIENT_CODES: [&str; 15] = [
    "BadDigest",
    "BandwidthLimitExceeded",
    "ConditionalRequestConflict",
    "IDPCommunicationError",
    "InternalError",
    "LimitExceededException",
    "OperationAborted",
    "PriorRequestNotComplete",
    "ProvisionedThroughputExceededException",
    "RequestLimitExceeded",
    "RequestTimeout",
    "RequestTimeoutException",
    "ServiceUnavailable",
    "SlowDown",
    "TooManyRequestsException",
];

/// The codes that a new signature may cure, because it has newer keys or a corrected time.
const OUTDATED_CODES: [&str; 6] = [
    "ExpiredToken",
    "ExpiredTokenException",
    "RequestExpired",
    "RequestInTheFuture",
    "RequestTimeTooSkewed",
    "TokenRefreshRequired",
];

/// Why an attempt has failed, if another one may succeed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Setback {
    /// The server was silent. The request may take effect at any later time.
    Stalled,
    /// The server or the connection failed. The request may have taken effect, or do so later.
    Failed,
    /// The server was unreachable, or has declined the request for now. The request has no effect.
    Declined,
    /// The server wants newer keys, another time or a checksum. The request has no effect.
    Outdated,
}

impl Setback {
    pub fn of_unanswered(unanswered: &Unanswered) -> Option<Self> {
        match unanswered {
            Unanswered::NotConnected(_) => Some(Self::Declined),
            Unanswered::Broken(_) => Some(Self::Failed),
            Unanswered::Stalled(_) => Some(Self::Stalled),
            Unanswered::TooLong(_) | Unanswered::Invalid(_) => None,
        }
    }

    /// Classifies a response whose body is not an object's content. S3 can report errors with status 200: that of a
    /// request which it has already begun to answer, and one for each key of a deletion.
    pub(super) fn of_response(status: StatusCode, body: &[u8]) -> Option<Self> {
        let text = String::from_utf8_lossy(body);
        let is_transient = |code: &str| TRANSIENT_CODES.contains(&code) || code.contains("Throttl");
        let has_transient_code = error_codes(&text).any(is_transient);
        let has_outdated_code = error_codes(&text).any(|code| OUTDATED_CODES.contains(&code));

        if is_throttling(status, body) || status == StatusCode::REQUEST_TIMEOUT {
            Some(Self::Declined)
        } else if status.is_server_error() {
            Some(Self::Failed)
        } else if has_transient_code {
            Some(if status.is_client_error() { Self::Declined } else { Self::Failed })
        } else {
            has_outdated_code.then_some(Self::Outdated)
        }
    }

    pub fn may_take_effect(self) -> bool {
        matches!(self, Self::Stalled | Self::Failed)
    }
}

/// Returns the codes of the errors in an XML document. A key cannot pass for one, because its `<` is escaped.
pub(super) fn error_codes(xml: &str) -> impl Iterator<Item = &str> {
    xml.split("<Code>").skip(1).filter_map(|rest| Some(rest.split_once("</Code>")?.0.trim()))
}

/// Returns whether a response asks for fewer requests. A 503 with another code is a failure of the server.
pub fn is_throttling(status: StatusCode, body: &[u8]) -> bool {
    let says_slow_down = || error_codes(&String::from_utf8_lossy(body)).any(|code| code == "SlowDown");
    status == StatusCode::TOO_MANY_REQUESTS || (status == StatusCode::SERVICE_UNAVAILABLE && says_slow_down())
}

/// The failed attempts of one request.
#[derive(Debug, Clone, Copy)]
pub struct Retries {
    began: Instant,
    timeout: Duration,
    failures: u32,
    stalls: u32,
    outdated: u32,
}

impl Retries {
    /// Begins a request that is repeated for this long.
    pub fn new(timeout: Duration) -> Self {
        Self { began: Instant::now(), timeout, failures: 0, stalls: 0, outdated: 0 }
    }

    /// Returns the patience for the next attempt, given that for the first.
    pub(super) fn patience(&self, first: Duration) -> Patience {
        Patience { first, stalls: self.stalls }
    }

    /// Counts a failed attempt. Returns the pause before the next one; `None` if there is none.
    pub fn pause_after(&mut self, setback: Setback) -> Option<Duration> {
        let longest_pause = FIRST_PAUSE.saturating_mul(2_u32.saturating_pow(self.failures)).min(PAUSE_MAX);
        self.failures += 1;
        self.stalls += u32::from(setback == Setback::Stalled);
        self.outdated += u32::from(setback == Setback::Outdated);

        // A long transfer can use up all the time, and still deserves a second attempt.
        let timeout = if setback == Setback::Stalled { self.timeout.max(STALL_TIMEOUT_MIN) } else { self.timeout };
        let has_time = self.failures == 1 || self.began.elapsed() < timeout;
        if !has_time || self.outdated > OUTDATED_MAX {
            return None;
        }

        // Requests that have failed together should not return together.
        Some(longest_pause.mul_f64(rand::random_range(0.5..=1.0)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_and_the_code_decide_about_a_retry() {
        for (status, code, expected) in [
            (400, "RequestTimeout", Some(Setback::Declined)),
            (400, "KMS.ThrottlingException", Some(Setback::Declined)),
            (409, "ConditionalRequestConflict", Some(Setback::Declined)),
            (429, "", Some(Setback::Declined)),
            (503, "SlowDown", Some(Setback::Declined)),
            (503, "", Some(Setback::Failed)),
            (504, "", Some(Setback::Failed)),
            (200, "InternalError", Some(Setback::Failed)),
            (400, "ExpiredToken", Some(Setback::Outdated)),
            (403, "RequestTimeTooSkewed", Some(Setback::Outdated)),
            (200, "AccessDenied", None),
            (403, "SignatureDoesNotMatch", None),
            (404, "NoSuchKey", None),
            (412, "PreconditionFailed", None),
        ] {
            let body = format!("<Error><Key>SlowDown</Key><Code>{code}</Code></Error>");
            let status = StatusCode::from_u16(status).unwrap();
            assert_eq!(Setback::of_response(status, body.as_bytes()), expected, "{status} {code}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn every_kind_of_setback_has_a_limit() {
        let mut retries = Retries::new(Duration::from_secs(10));
        let outdated = std::iter::from_fn(|| retries.pause_after(Setback::Outdated));
        assert_eq!(outdated.count(), OUTDATED_MAX as usize);

        let mut retries = Retries::new(Duration::from_secs(10));
        tokio::time::advance(Duration::from_secs(11)).await;
        assert!(retries.pause_after(Setback::Failed).is_some());
        assert!(retries.pause_after(Setback::Failed).is_none());
        assert!(retries.pause_after(Setback::Stalled).is_some());

        tokio::time::advance(STALL_TIMEOUT_MIN).await;
        assert!(retries.pause_after(Setback::Stalled).is_none());
    }
}
