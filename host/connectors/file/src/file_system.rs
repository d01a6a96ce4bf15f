//! File systems: local folders and S3.
//!
//! Invariant: every call checks its path against what the job may reach, since paths also come from savepoints and
//! catalogs.

mod interface;
pub mod listing;
pub mod local;
mod s3;
mod s3_client;
mod s3_key;
pub mod s3_options;
mod s3_pattern;
mod s3_response;
pub mod sink_order;
pub mod stamp;

use std::sync::Arc;

use millrace_connector_api::AccessPolicy;

use s3_options::{S3Options, without_s3_scheme};

pub use interface::{FileSystem, Found, Input, Staged, Upload, Watched, in_parallel};
pub use s3_key::Key;
pub use s3_options::check_options;

/// The file systems of a connector. Cheap to clone.
#[derive(Clone)]
pub struct FileSystems {
    local: Arc<local::Local>,
    s3: Arc<s3::S3>,
}

impl FileSystems {
    /// Must be called in the runtime. Does no IO.
    pub fn new(policy: &AccessPolicy, s3: Option<&S3Options>) -> Self {
        let s3 = s3::S3::new(policy, s3.cloned().unwrap_or_default());
        Self { local: Arc::new(local::Local::new(policy)), s3: Arc::new(s3) }
    }

    pub fn of(&self, path: &str) -> &dyn FileSystem {
        if without_s3_scheme(path).is_some() { &*self.s3 } else { &*self.local }
    }

    /// Uses this region for the bucket of a path, in all clones. Does nothing for a local path.
    pub fn set_region(&self, path: &str, region: &str) -> Result<(), String> {
        let Some(rest) = without_s3_scheme(path) else { return Ok(()) };
        self.s3.set_region(rest.split('/').next().unwrap_or_default(), region)
    }
}
