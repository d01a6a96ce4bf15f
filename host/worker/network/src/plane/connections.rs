//! The connections of this TaskManager to others.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use millrace_types::TaskManagerId;

use crate::plane::outgoing::Outgoing;
use crate::plane::shared::Shared;

/// The connections that accept new channels, by TaskManager and address.
#[derive(Debug)]
pub(crate) struct Connections {
    shared: Arc<Shared>,
    open: Mutex<BTreeMap<(TaskManagerId, String), Arc<Outgoing>>>,
}

impl Connections {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        Self { shared, open: Mutex::default() }
    }

    /// Calls `use_it` with the existing connection to `peer`. If there is none, or `use_it` returns `None`, opens a new
    /// connection and calls `use_it` with that.
    pub(crate) fn with<T>(
        self: &Arc<Self>,
        peer: &TaskManagerId,
        address: &str,
        mut use_it: impl FnMut(&Arc<Outgoing>) -> Option<T>,
    ) -> Option<T> {
        let key = (peer.clone(), address.to_owned());
        let mut open = self.lock();
        if let Some(used) = open.get(&key).and_then(&mut use_it) {
            return Some(used);
        }
        let connection = Arc::new(Outgoing::new(Arc::clone(&self.shared), peer.clone(), address.to_owned()));
        let used = use_it(&connection);
        open.insert(key, Arc::clone(&connection));
        drop(open);
        let connections = Arc::clone(self);
        let counted = self.shared.gauges.connections.count();
        self.shared.spawn(async move {
            connection.run().await;
            connections.forget(&connection);
            drop(counted);
        });
        used
    }

    /// Removes a connection that has ended.
    fn forget(&self, connection: &Arc<Outgoing>) {
        let key = (connection.peer.clone(), connection.address.clone());
        let mut open = self.lock();
        if open.get(&key).is_some_and(|known| Arc::ptr_eq(known, connection)) {
            open.remove(&key);
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<(TaskManagerId, String), Arc<Outgoing>>> {
        // Poisoning is harmless: nothing can panic halfway through a change.
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
