//! The admin token that the configuration names.

use millrace_storage::digest_of;
use millrace_types::{Digest, TokenId};

/// An admin token from the configuration. With it, the cluster does not have to generate and print a token.
#[derive(Clone)]
pub struct AdminToken(Digest);

impl AdminToken {
    pub fn new(text: &str) -> Self {
        Self(digest_of(text.as_bytes()))
    }

    pub(crate) fn id(&self) -> TokenId {
        self.0.into()
    }

    /// Returns whether this is the digest of the token's text.
    pub(crate) fn has_digest(&self, digest: &Digest) -> bool {
        self.0 == *digest
    }
}

impl std::fmt::Debug for AdminToken {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "AdminToken({})", TokenId::from(self.0))
    }
}
