//! Remembers the declarations that S3 may still change.
//!
//! A request that got no answer is repeated, and the first one may arrive much later. While a declaration exists, its
//! newest revision hides such a write. But after a removal, the write would bring the declaration back. So the removal of
//! such a name leaves an empty revision.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use millrace_types::TenantId;
use tokio::time::Instant;

use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;

/// A request is abandoned only after this long without an answer, or when it fails.
const SILENCE_MIN: Duration = Duration::from_secs(2);

/// Maximum number of names. The oldest one is forgotten first, and its write is the least likely to arrive.
const NAMES_MAX: usize = 10_000;

#[derive(Default)]
pub(super) struct LateWrites(Mutex<VecDeque<(TenantId, DeclaredName)>>);

impl LateWrites {
    /// Runs requests that change a declaration, and notes whether one of them may have been abandoned.
    pub(super) async fn watch<T>(
        &self,
        tenant: &TenantId,
        name: &DeclaredName,
        requests: impl Future<Output = Result<T, DispatcherError>>,
    ) -> Result<T, DispatcherError> {
        let began = Instant::now();
        let outcome = requests.await;

        if (outcome.is_err() || began.elapsed() >= SILENCE_MIN) && !self.may_arrive(tenant, name) {
            let mut names = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            if names.len() == NAMES_MAX {
                names.pop_front();
            }
            names.push_back((tenant.clone(), name.clone()));
        }
        outcome
    }

    pub(super) fn may_arrive(&self, tenant: &TenantId, name: &DeclaredName) -> bool {
        let names = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        names.iter().any(|(known_tenant, known)| known_tenant == tenant && known == name)
    }
}
