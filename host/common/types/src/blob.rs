//! Keys of the blob store.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{Digest, TenantId};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum BlobKind {
    /// A bundle as it was uploaded.
    Bundle,
    /// A component of a bundle.
    Component,
}

impl BlobKind {
    pub const ALL: [Self; 2] = [Self::Bundle, Self::Component];

    /// Returns the folder for blobs of this kind.
    pub const fn folder(self) -> &'static str {
        match self {
            Self::Bundle => "bundles",
            Self::Component => "components",
        }
    }
}

/// The key of a blob, which is displayed as its path in the blob store.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct BlobKey {
    pub tenant: TenantId,
    pub kind: BlobKind,
    /// The SHA-256 of its bytes.
    pub digest: Digest,
}

impl fmt::Display for BlobKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}", self.tenant, self.kind.folder(), self.digest)
    }
}
