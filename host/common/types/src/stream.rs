//! Names and limits of the streams that the cluster stores.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// Maximum length of a stream's record, in bytes.
pub const STREAM_RECORD_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Maximum length of the records of one append, in bytes.
pub const STREAM_APPEND_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Maximum length of a stream's name, in bytes.
const NAME_BYTES_MAX: usize = 100;

/// The name of one of a tenant's streams.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct StreamName(String);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "\"{0}\" is not a valid stream name: use up to {NAME_BYTES_MAX} letters, digits, '.', '_' and '-', and begin with a \
     letter or digit"
)]
pub struct StreamNameError(String);

impl FromStr for StreamName {
    type Err = StreamNameError;

    fn from_str(name: &str) -> Result<Self, StreamNameError> {
        let is_valid = name.len() <= NAME_BYTES_MAX
            && name.starts_with(|first: char| first.is_ascii_alphanumeric())
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
        if is_valid { Ok(Self(name.to_owned())) } else { Err(StreamNameError(name.chars().take(120).collect())) }
    }
}

impl TryFrom<String> for StreamName {
    type Error = StreamNameError;

    fn try_from(name: String) -> Result<Self, StreamNameError> {
        name.parse()
    }
}

impl From<StreamName> for String {
    fn from(name: StreamName) -> Self {
        name.0
    }
}

impl fmt::Display for StreamName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A stream. The random id tells it from another one of the same name, on this or another cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StreamId {
    pub name: StreamName,
    pub id: u64,
}
