//! The scopes of a table that are never used again, until the host is told to delete them.

use hashbrown::HashTable;

use super::backend::Scope;
use super::keys::{are_equal, hash};

/// The prefix of such a scope is the end of a window, or a generation.
const PREFIX_BYTES: usize = size_of::<i64>();

/// The beginnings of their state keys.
#[derive(Default)]
pub(super) struct Retired {
    /// In the order of their retirement.
    scopes: Vec<Box<[u8]>>,
    positions: HashTable<u32>,
}

impl Retired {
    pub fn len(&self) -> usize {
        self.scopes.len()
    }

    #[inline(always)]
    pub fn is_empty(&self) -> bool {
        self.scopes.is_empty()
    }

    pub fn insert(&mut self, scope: Scope<'_>) {
        assert_eq!(scope.prefix.len(), PREFIX_BYTES, "an entry's scope could not be told from its key");
        let scope = scope.state_key(&[]);
        let rehash = |position: &u32| hash(0, &self.scopes[*position as usize]);
        self.positions.insert_unique(hash(0, &scope), self.scopes.len() as u32, rehash);
        self.scopes.push(scope.into());
    }

    /// Returns whether an entry belongs to one of the scopes.
    #[inline(always)]
    pub fn contains(&self, state_key: &[u8]) -> bool {
        !self.is_empty() && self.search(state_key)
    }

    #[inline(never)]
    fn search(&self, state_key: &[u8]) -> bool {
        let key_len = state_key.first_chunk().map_or(0, |length| u32::from_le_bytes(*length) as usize);
        let Some(scope) = state_key.get(..size_of::<u32>() + key_len + PREFIX_BYTES) else { return false };
        self.positions.find(hash(0, scope), |position| are_equal(&self.scopes[*position as usize], scope)).is_some()
    }

    pub fn take(&mut self) -> Vec<Box<[u8]>> {
        std::mem::take(self).scopes
    }
}
