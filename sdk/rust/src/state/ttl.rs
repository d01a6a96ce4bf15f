//! State that expires: Flink's `StateTtlConfig`.
//!
//! A value is stored with its expiry time. The host may drop expired values but does not have to, so reads also check
//! the expiry. Expiry uses the wall clock, read once per call. Lists and maps expire element by element.

use std::rc::Rc;

use super::backing::Backing;
use crate::data::{Data, DecodeError, Fingerprint, Reader};

/// The accesses that extend the life of a value: Flink's `StateTtlConfig.UpdateType`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum UpdateType {
    /// Only writing.
    #[default]
    OnCreateAndWrite,
    /// Writing and reading.
    OnReadAndWrite,
}

/// Whether expired values can still be read: Flink's `StateTtlConfig.StateVisibility`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum StateVisibility {
    /// Never.
    #[default]
    NeverReturnExpired,
    /// An expired value can be read once more if it still exists. That read removes it.
    ReturnExpiredIfNotCleanedUp,
}

/// The time to live of a state's values: Flink's `StateTtlConfig`.
///
/// A new version of an application may add or remove a state's TTL, except for lists. Values written without a TTL do
/// not expire until they are written again.
///
/// ```
/// use millrace::prelude::*;
///
/// let hour = StateTtlConfig::new(3_600_000).update_type(UpdateType::OnReadAndWrite);
/// # fn open(states: &mut States, hour: StateTtlConfig) -> Result<ValueState<String>> {
/// states.with_ttl(hour).value("last-page")
/// # }
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StateTtlConfig {
    ttl_ms: i64,
    update: UpdateType,
    visibility: StateVisibility,
}

impl StateTtlConfig {
    /// Makes values expire `ttl_ms` milliseconds after they were last written. By default they cannot be read after
    /// that.
    pub fn new(ttl_ms: i64) -> Self {
        Self { ttl_ms, update: UpdateType::default(), visibility: StateVisibility::default() }
    }

    /// Sets which accesses extend the life of a value.
    #[must_use]
    pub fn update_type(mut self, update: UpdateType) -> Self {
        self.update = update;
        self
    }

    /// Sets whether expired values can still be read.
    #[must_use]
    pub fn state_visibility(mut self, visibility: StateVisibility) -> Self {
        self.visibility = visibility;
        self
    }
}

/// The configuration of a state, with the clock.
#[derive(Clone)]
pub(crate) struct Ttl {
    pub config: StateTtlConfig,
    pub backing: Rc<Backing>,
}

/// The handling of a value that is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// It has not expired.
    Keep,
    /// It has not expired, and reading it extends its life.
    Renew,
    /// It has expired, and is removed.
    Drop,
    /// It has expired, and is removed after it was read once more.
    ShowAndDrop,
}

impl Ttl {
    /// Returns when a value that is written now expires, in milliseconds since 1970.
    pub fn expires_at(&self) -> i64 {
        self.backing.now_ms().saturating_add(self.config.ttl_ms)
    }

    /// Returns how to handle a value that is read now.
    pub fn judge(&self, expires_at: i64) -> Verdict {
        if expires_at > self.backing.now_ms() {
            match self.config.update {
                UpdateType::OnCreateAndWrite => Verdict::Keep,
                UpdateType::OnReadAndWrite => Verdict::Renew,
            }
        } else {
            match self.config.visibility {
                StateVisibility::NeverReturnExpired => Verdict::Drop,
                StateVisibility::ReturnExpiredIfNotCleanedUp => Verdict::ShowAndDrop,
            }
        }
    }

    /// Adds the expiry time to a value that is written now.
    pub fn stamp<V>(&self, value: V) -> Timed<V> {
        Timed { expires_at: self.expires_at(), value }
    }

    /// Returns the inner value, or `None` if it has expired and is no longer visible.
    pub fn unwrap<V>(&self, timed: Timed<V>) -> Option<V> {
        (self.judge(timed.expires_at) != Verdict::Drop).then_some(timed.value)
    }
}

/// A value with its expiry time in front, in milliseconds since 1970.
#[derive(Debug, Clone)]
pub(crate) struct Timed<V> {
    pub expires_at: i64,
    pub value: V,
}

impl<V: Data> Data for Timed<V> {
    const MIN_BYTES: usize = 8 + V::MIN_BYTES;

    fn encode(&self, out: &mut Vec<u8>) {
        self.expires_at.encode(out);
        self.value.encode(out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self { expires_at: i64::decode(input)?, value: V::decode(input)? })
    }

    fn describe(fingerprint: &mut Fingerprint) {
        V::describe(fingerprint);
    }
}

/// A list whose elements expire individually. Its encoding starts with the last element's expiry time, at which the
/// host may drop the whole list.
#[derive(Debug, Clone)]
pub(crate) struct TimedList<T>(pub Vec<Timed<T>>);

impl<T: Data> Data for TimedList<T> {
    const MIN_BYTES: usize = 8;

    fn encode(&self, out: &mut Vec<u8>) {
        let last = self.0.iter().map(|element| element.expires_at).max().unwrap_or(i64::MIN);
        last.encode(out);
        Timed::encode_all(&self.0, out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        i64::decode(input)?;
        let mut elements = Vec::new();
        while input.remaining() > 0 {
            elements.push(Timed::decode(input)?);
        }
        Ok(Self(elements))
    }

    fn describe(fingerprint: &mut Fingerprint) {
        T::describe(fingerprint);
    }
}
