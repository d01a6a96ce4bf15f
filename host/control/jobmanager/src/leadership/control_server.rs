//! The optional control server. Remote TaskManagers and other members connect to it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use millrace_network::control::{ControlServer, ControlServerStats};

/// Holds the server while it runs; cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct ControlServerSlot(Arc<Mutex<Option<ControlServer>>>);

impl ControlServerSlot {
    fn lock(&self) -> MutexGuard<'_, Option<ControlServer>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn open(&self, server: ControlServer) {
        *self.lock() = Some(server);
    }

    /// Stops the server and closes its connections.
    pub(crate) fn close(&self) {
        self.lock().take();
    }

    pub(crate) fn is_open(&self) -> bool {
        self.lock().is_some()
    }

    pub(crate) fn stats(&self) -> ControlServerStats {
        self.lock().as_ref().map(ControlServer::stats).unwrap_or_default()
    }
}
