//! Where files are kept: a local folder, or a prefix of an S3 bucket.
//!
//! Invariants:
//! - A location round-trips through [`std::fmt::Display`] and [`StorageLocation::parse`].
//! - No segment of an S3 key is empty, `.` or `..`. A location holds no credentials, so it may be logged and shown.

use std::fmt;
use std::path::{Path, PathBuf};

use millrace_types::TenantId;

use crate::checkpoint::StorePath;

/// A text that is not a location.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("\"{text}\" is not a valid storage location: {reason}; use an absolute path, file:///… or s3://bucket/prefix")]
pub struct LocationError {
    /// The text, truncated if it is long.
    pub text: String,
    pub reason: &'static str,
}

/// A local folder or a prefix of an S3 bucket.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum StorageLocation {
    /// An absolute path.
    Local(PathBuf),
    /// A prefix of a bucket's keys.
    S3 {
        bucket: String,
        /// The prefix, without `/` at its ends; empty for the whole bucket.
        key: String,
    },
}

impl StorageLocation {
    /// Reads an absolute path, `file:/path`, `file:///path` or `s3://bucket/prefix`.
    ///
    /// # Errors
    /// If the text is not a valid location.
    pub fn parse(text: &str) -> Result<Self, LocationError> {
        let refuse = |reason| Err(LocationError { text: text.chars().take(200).collect(), reason });
        // Flink's two S3 libraries have the schemes `s3a` and `s3p`.
        let s3 = ["s3://", "s3a://", "s3p://"].iter().find_map(|scheme| text.strip_prefix(scheme));
        if let Some(rest) = s3 {
            let (bucket, key) = rest.split_once('/').unwrap_or((rest, ""));
            if !is_bucket(bucket) {
                return refuse("a bucket name must have 3 to 255 lower-case letters, digits, '-', '_' and '.'");
            }
            let key = key.trim_end_matches('/');
            if !key.is_empty() && StorePath::parse(key).is_err() {
                return refuse("each part of a prefix must be one or more letters, digits, '.', '_' or '-'");
            }
            return Ok(Self::S3 { bucket: bucket.to_owned(), key: key.to_owned() });
        }
        let path = match text.strip_prefix("file:") {
            Some(rest) => rest.strip_prefix("//").unwrap_or(rest),
            None if text.contains("://") => return refuse("only local directories and S3 are supported"),
            None => text,
        };
        if path.contains('\0') || !Path::new(path).is_absolute() {
            return refuse("it is not an absolute path");
        }
        Ok(Self::Local(PathBuf::from(path)))
    }

    /// Returns whether a text has an S3 scheme. Does not validate the rest.
    pub fn is_s3_text(text: &str) -> bool {
        text.split_once("://").is_some_and(|(scheme, _)| matches!(scheme, "s3" | "s3a" | "s3p"))
    }

    /// Returns a folder or file in this folder. The name must come from the calling code, not from a client.
    #[must_use]
    pub fn join(&self, name: &str) -> Self {
        match self {
            Self::Local(path) => Self::Local(path.join(name)),
            Self::S3 { bucket, key } if key.is_empty() => Self::S3 { bucket: bucket.clone(), key: name.to_owned() },
            Self::S3 { bucket, key } => Self::S3 { bucket: bucket.clone(), key: format!("{key}/{name}") },
        }
    }

    /// Returns the parent folder. The root is its own parent.
    #[must_use]
    pub fn parent(&self) -> Self {
        match self {
            Self::Local(path) => Self::Local(path.parent().unwrap_or(path).to_owned()),
            Self::S3 { bucket, key } => {
                let key = key.rsplit_once('/').map_or("", |(parent, _)| parent).to_owned();
                Self::S3 { bucket: bucket.clone(), key }
            }
        }
    }

    /// Returns the last part of the path or prefix.
    pub fn name(&self) -> Option<&str> {
        match self {
            Self::Local(path) => path.file_name()?.to_str(),
            Self::S3 { key, .. } => key.rsplit('/').next().filter(|name| !name.is_empty()),
        }
    }

    /// Returns the key prefix for a store at this location. A local folder is its store's root and has an empty prefix.
    pub(crate) fn key(&self) -> object_store::path::Path {
        match self {
            Self::Local(_) => object_store::path::Path::default(),
            Self::S3 { key, .. } => key.as_str().into(),
        }
    }

    /// Returns whether this is `root` or below it. Does not follow links of a local folder.
    pub fn is_within(&self, root: &Self) -> bool {
        match (self, root) {
            (Self::Local(path), Self::Local(root)) => path.starts_with(root),
            (Self::S3 { bucket, key }, Self::S3 { bucket: root, key: prefix }) => {
                let below = |rest: &str| rest.is_empty() || rest.starts_with('/') || prefix.is_empty();
                bucket == root && key.strip_prefix(prefix.as_str()).is_some_and(below)
            }
            _ => false,
        }
    }
}

impl From<&Path> for StorageLocation {
    fn from(path: &Path) -> Self {
        Self::Local(path.to_owned())
    }
}

impl fmt::Display for StorageLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Local(path) => path.display().fmt(f),
            Self::S3 { bucket, key } if key.is_empty() => write!(f, "s3://{bucket}"),
            Self::S3 { bucket, key } => write!(f, "s3://{bucket}/{key}"),
        }
    }
}

/// The locations in S3 that clients may name. Cheap to clone.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum S3Roots {
    #[default]
    None,
    /// Everything that the process's credentials give access to.
    Unrestricted,
    /// These locations and everything below them.
    Only(Vec<StorageLocation>),
}

impl S3Roots {
    /// Returns whether a location lies within the roots.
    pub fn cover(&self, location: &StorageLocation) -> bool {
        match self {
            Self::None => false,
            Self::Unrestricted => true,
            Self::Only(roots) => roots.iter().any(|root| location.is_within(root)),
        }
    }

    /// Returns the roots of a tenant. The default tenant gets all roots. Any other tenant gets a subfolder with its
    /// name in each listed root.
    #[must_use]
    pub fn of_tenant(&self, tenant: &TenantId) -> Self {
        match self {
            _ if *tenant == TenantId::default_tenant() => self.clone(),
            Self::Only(roots) => {
                // A prefix with another root below it has the state of other tenants.
                let own = roots.iter().map(|root| root.join(tenant.as_str()));
                Self::Only(own.filter(|own| !roots.iter().any(|root| root.is_within(own))).collect())
            }
            Self::None | Self::Unrestricted => Self::None,
        }
    }
}

/// Has no upper-case letters, so that the check that keeps jobs out of the cluster's storage can ignore case.
fn is_bucket(name: &str) -> bool {
    let inner = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-_.".contains(&byte);
    let ends = |byte: Option<u8>| byte.is_some_and(|byte| byte.is_ascii_alphanumeric());
    (3..=255).contains(&name.len())
        && name.bytes().all(inner)
        && ends(name.bytes().next())
        && ends(name.bytes().next_back())
        && !name.contains("..")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn at(text: &str) -> StorageLocation {
        StorageLocation::parse(text).unwrap()
    }

    #[test]
    fn a_location_is_written_in_one_way() {
        for (text, written) in [
            ("/a/b", "/a/b"),
            ("file:/a/b", "/a/b"),
            ("file:///a/b", "/a/b"),
            ("s3://bucket", "s3://bucket"),
            ("s3://my_bucket", "s3://my_bucket"),
            ("s3://bucket/", "s3://bucket"),
            ("s3a://my.bucket-1/a/b/", "s3://my.bucket-1/a/b"),
        ] {
            assert_eq!(at(text).to_string(), written);
            assert_eq!(at(written), at(text));
        }
        for text in [
            "",
            "a",
            "./a",
            "file:a",
            "file://host",
            "gs://bucket/a",
            "s3://",
            "s3://ab",
            "s3://Bucket/a",
            "s3://key:secret@bucket/a",
            "s3://bucket//a",
            "s3://bucket/a/../b",
            "s3://bucket/a b",
            "s3://bucket/%2e",
            "s3://-bucket",
            "s3://a..b",
            "/a\0",
        ] {
            assert!(StorageLocation::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn parts_are_put_together_and_taken_apart() {
        for root in ["/root", "s3://bucket/root"] {
            let root = at(root);
            let inner = root.join("job").join("chk-1");
            assert_eq!(
                (inner.name(), inner.parent(), inner.parent().parent()),
                (Some("chk-1"), root.join("job"), root)
            );
        }
        assert_eq!(at("s3://bucket").join("a"), at("s3://bucket/a"));
        assert_eq!(at("s3://bucket/a").parent(), at("s3://bucket"));
        assert_eq!(at("s3://bucket").parent(), at("s3://bucket"));
    }

    #[test]
    fn roots_cover_what_is_below_them_and_no_namesakes() {
        for (root, inside, outside) in [
            ("s3://bucket/a", "s3://bucket/a/b", "s3://bucket/ab"),
            ("s3://bucket", "s3://bucket/x", "s3://bucket2/x"),
            ("s3://bucket/a", "s3://bucket/a", "s3://bucket"),
            ("s3://bucket/a", "s3://bucket/a", "/bucket/a"),
        ] {
            let roots = S3Roots::Only(vec![at(root)]);
            assert!(roots.cover(&at(inside)) && !roots.cover(&at(outside)), "{root}");
            assert!(!S3Roots::None.cover(&at(inside)) && S3Roots::Unrestricted.cover(&at(outside)));
        }
    }
}
