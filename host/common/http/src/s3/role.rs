//! Keeps the temporary keys of an IAM role, and renews them in the background.
//!
//! Invariants:
//! - While the keys are valid, no caller waits for their source or sees its failures.
//! - At most one renewal runs at a time.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use super::key_source::KeySource;
use super::retries::{FIRST_SILENCE, Retries};
use super::signature::Keys;
use crate::{Proxies, SetupError, Tls};

/// How long before their expiration keys are renewed. Instance metadata has new ones by then.
const RENEWAL_LEAD: Duration = Duration::from_secs(300);

/// Minimum time between renewals, so that neither a failing source nor a refusing server causes a flood of them.
const RENEWAL_PAUSE: Duration = Duration::from_secs(1);

/// Minimum time for which a caller without valid keys waits for the source.
const WAIT_MIN: Duration = Duration::from_secs(10);

/// The role of this machine or pod. Clones share its keys.
#[derive(Debug, Clone)]
pub struct Role(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    source: KeySource,
    client: reqwest::Client,
    retry_timeout: Duration,
    state: Mutex<State>,
    /// Held during a renewal.
    renewing: Arc<tokio::sync::Mutex<()>>,
}

#[derive(Debug, Default)]
struct State {
    current: Option<Current>,
    /// When the source was last asked.
    asked_at: Option<Instant>,
    /// Why that has failed.
    failure: Option<String>,
}

#[derive(Debug)]
struct Current {
    keys: Arc<Keys>,
    renew_at: Instant,
    expires_at: Instant,
}

impl Role {
    /// Sends no request yet. A failing source is asked again for `retry_timeout`.
    ///
    /// # Errors
    /// If the HTTP client cannot be set up.
    pub fn new(source: KeySource, retry_timeout: Duration) -> Result<Self, SetupError> {
        // Only STS is reached over the internet. Renewals are too rare to keep connections for them.
        let client = crate::client(Tls::default(), &Proxies::from_environment())?
            .user_agent(concat!("millrace/", env!("CARGO_PKG_VERSION")))
            .https_only(matches!(source, KeySource::WebIdentity { .. }))
            .pool_max_idle_per_host(0)
            .build()?;
        Ok(Self(Arc::new(Inner { source, client, retry_timeout, state: Mutex::default(), renewing: Arc::default() })))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns valid keys.
    ///
    /// # Errors
    /// If there are none, and the source gives none.
    pub async fn keys(&self) -> Result<Arc<Keys>, String> {
        if let Some(keys) = self.valid_keys() {
            self.renew_in_background_if_due();
            return Ok(keys);
        }

        let obtaining = async {
            let _turn = self.0.renewing.lock().await;
            // Another caller may have renewed them meanwhile.
            match self.valid_keys() {
                Some(keys) => Some(keys),
                None => Box::pin(self.renew()).await,
            }
        };
        let keys = tokio::time::timeout(self.0.retry_timeout.max(WAIT_MIN), obtaining).await.ok().flatten();
        keys.ok_or_else(|| {
            let reason = self.state().failure.clone().unwrap_or_else(|| "no response".to_owned());
            format!("cannot obtain credentials for an IAM role from {}: {reason}", self.0.source.name())
        })
    }

    /// Has the keys renewed at their next use, because a server has called them expired.
    pub fn renew_soon(&self) {
        if let Some(current) = &mut self.state().current {
            current.renew_at = Instant::now();
        }
    }

    fn valid_keys(&self) -> Option<Arc<Keys>> {
        let state = self.state();
        let valid = state.current.as_ref().filter(|current| Instant::now() < current.expires_at);
        valid.map(|current| Arc::clone(&current.keys))
    }

    fn renew_in_background_if_due(&self) {
        let state = self.state();
        let is_due = state.current.as_ref().is_some_and(|current| current.renew_at <= Instant::now());
        let has_paused = state.asked_at.is_none_or(|at| at.elapsed() >= RENEWAL_PAUSE);
        drop(state);
        if !is_due || !has_paused {
            return;
        }

        let Ok(turn) = Arc::clone(&self.0.renewing).try_lock_owned() else { return };
        let role = self.clone();
        tokio::spawn(async move {
            role.renew().await;
            drop(turn);
        });
    }

    /// Asks the source until it gives keys, or the retries are used up.
    async fn renew(&self) -> Option<Arc<Keys>> {
        let Inner { source, client, retry_timeout, .. } = &*self.0;
        let mut retries = Retries::new(*retry_timeout);
        loop {
            let asked_at = Instant::now();
            self.state().asked_at = Some(asked_at);
            let failure = match source.ask(client, retries.patience(FIRST_SILENCE)).await {
                Ok((keys, lifetime)) => return Some(self.store(keys, asked_at, lifetime)),
                Err(failure) => failure,
            };

            let is_first_failure = self.state().failure.replace(failure.reason.clone()).is_none();
            if is_first_failure && self.valid_keys().is_some() {
                tracing::warn!(
                    source = source.name(),
                    reason = failure.reason,
                    "the keys of the IAM role cannot be renewed; the current ones are used until they expire"
                );
            }
            tokio::time::sleep(retries.pause_after(failure.setback?)?).await;
        }
    }

    fn store(&self, keys: Keys, asked_at: Instant, lifetime: Duration) -> Arc<Keys> {
        // During an outage, instance metadata hands out expired keys that S3 continues to accept.
        let expires_at = asked_at + lifetime.max(RENEWAL_PAUSE);
        let renew_at = asked_at + lifetime.saturating_sub(RENEWAL_LEAD);

        let keys = Arc::new(keys);
        let mut state = self.state();
        state.current = Some(Current { keys: Arc::clone(&keys), renew_at, expires_at });
        state.failure = None;
        keys
    }
}
