//! Paths within a store.
//!
//! Invariant: a [`StorePath`] has no part that refers to another folder, and no character that is special to a store or
//! a shell.

use super::CheckpointStoreError;

/// Maximum length of a path, in bytes.
const PATH_BYTES_MAX: usize = 1024;

/// Maximum length of a path segment, in bytes. It leaves room for a temporary suffix within the file systems' limit.
const PART_BYTES_MAX: usize = 200;

/// A path within a store: parts of letters, digits, `.`, `_` and `-`, separated by `/`.
#[derive(Debug, Clone)]
pub struct StorePath(String);

impl StorePath {
    pub fn parse(path: &str) -> Result<Self, CheckpointStoreError> {
        let refuse = |reason| {
            let path = path.chars().take(200).collect();
            Err(CheckpointStoreError::BadPath { path, reason })
        };
        if path.len() > PATH_BYTES_MAX {
            return refuse("it is too long");
        }
        if path.starts_with('/') {
            return refuse("it is absolute");
        }
        for part in path.split('/') {
            if matches!(part, "" | "." | "..") {
                return refuse("it has an empty, \".\" or \"..\" segment");
            }
            if part.len() > PART_BYTES_MAX {
                return refuse("a path segment is too long");
            }
            if !part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte)) {
                return refuse("it has characters other than letters, digits, '.', '_' and '-'");
            }
        }
        Ok(Self(path.to_owned()))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub fn location(&self) -> object_store::path::Path {
        self.0.as_str().into()
    }
}
