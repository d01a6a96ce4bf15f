//! The shared state of handlers.

use std::net::SocketAddr;
use std::sync::Arc;

use millrace_jobmanager::Services;

use crate::events::hub::Hub;
use crate::limits::Limits;
use crate::options::RestOptions;
use crate::uploads::Uploads;

/// The state that handlers share during one leader epoch.
#[derive(Clone)]
pub(crate) struct RestState {
    pub(crate) services: Arc<Services>,
    pub(crate) options: Arc<RestOptions>,
    pub(crate) address: SocketAddr,
    pub(crate) events: Hub,
    pub(crate) uploads: Uploads,
    /// Tests and previews have limits of their own, so that no deployment waits for them.
    pub(crate) test_uploads: Uploads,
    pub(crate) limits: Arc<Limits>,
}

impl RestState {
    pub(crate) fn requires_tokens(&self) -> bool {
        self.options.authentication
    }
}
