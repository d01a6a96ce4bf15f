//! The shared state of handlers.

use std::net::SocketAddr;
use std::sync::Arc;

use millrace_jobmanager::Dispatcher;

use crate::events::hub::Hub;
use crate::options::RestOptions;
use crate::uploads::Uploads;

/// The state that handlers share during one leader epoch.
#[derive(Clone)]
pub(crate) struct RestState {
    pub(crate) dispatcher: Dispatcher,
    pub(crate) options: Arc<RestOptions>,
    pub(crate) address: SocketAddr,
    pub(crate) events: Hub,
    pub(crate) uploads: Uploads,
}
