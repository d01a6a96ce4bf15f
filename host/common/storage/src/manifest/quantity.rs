//! Amounts in a manifest, within bounds.

use millrace_types::{format_bytes, parse_bytes, parse_duration_ms};
use serde::{Deserialize, Serialize};

/// Maximum size of a 32-bit linear memory, in bytes.
const MEMORY_BYTES_MAX: u64 = 4 << 30;

/// Maximum deadline of a call, in milliseconds.
const DURATION_MS_MAX: u64 = 3_600_000;

/// An amount of memory, such as `256 MiB`; from one byte to 4 GiB.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct MemorySize {
    text: String,
    bytes: u64,
}

impl MemorySize {
    /// Returns the amount, in bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }
}

impl TryFrom<String> for MemorySize {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        match parse_bytes(&text).map_err(|cause| cause.to_string())? {
            0 => Err(format!("\"{text}\" is zero: the amount of memory must be positive")),
            bytes if bytes > MEMORY_BYTES_MAX => {
                Err(format!("\"{text}\" is more than {}, the maximum", format_bytes(MEMORY_BYTES_MAX)))
            }
            bytes => Ok(Self { text, bytes }),
        }
    }
}

impl From<MemorySize> for String {
    fn from(size: MemorySize) -> Self {
        size.text
    }
}

/// A span of time, such as `10 s`; from one millisecond to one hour.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Duration {
    text: String,
    ms: u64,
}

impl Duration {
    /// Returns the span, in milliseconds.
    pub fn ms(&self) -> u64 {
        self.ms
    }
}

impl TryFrom<String> for Duration {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        match parse_duration_ms(&text).map_err(|cause| cause.to_string())? {
            0 => Err(format!("\"{text}\" is zero: the duration must be positive")),
            ms if ms > DURATION_MS_MAX => Err(format!("\"{text}\" is more than 1 h, the maximum")),
            ms => Ok(Self { text, ms }),
        }
    }
}

impl From<Duration> for String {
    fn from(duration: Duration) -> Self {
        duration.text
    }
}
