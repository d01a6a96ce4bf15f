//! Errors of manifests.

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ManifestError {
    /// The file is not TOML, lacks a key, or has an unknown key. The text gives the position.
    #[error("millrace.toml cannot be read: {0}")]
    Syntax(String),
    #[error("millrace.toml has {actual} bytes, but the limit is {limit}")]
    TooLarge {
        /// Its size, in bytes.
        actual: usize,
        /// The limit, in bytes.
        limit: usize,
    },
    /// A value cannot be used.
    #[error("millrace.toml: {key}: {reason}")]
    Invalid {
        /// The key of the value.
        key: String,
        /// Why the value is invalid, and how to fix it.
        reason: String,
    },
}

impl ManifestError {
    pub(crate) fn invalid(key: impl Into<String>, reason: impl Into<String>) -> Self {
        Self::Invalid { key: key.into(), reason: reason.into() }
    }
}
