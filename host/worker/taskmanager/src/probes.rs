//! The probes that the leader asks for. Only this machine can tell which storages and peers it reaches.

use std::time::{SystemTime, UNIX_EPOCH};

use futures::future::join_all;
use millrace_network::DataPlane;
use millrace_protocol::Answer;
use millrace_storage::{StorageLocation, StorageProbe};
use millrace_types::TaskManagerId;

pub(crate) async fn storage(probe: &StorageProbe, location: &str) -> Answer {
    match StorageLocation::parse(location) {
        Ok(location) => Answer::Storage(probe.probe(&location).await),
        Err(error) => Answer::Storage(Err(error.to_string())),
    }
}

pub(crate) async fn links(data: Option<&DataPlane>, peers: Vec<(TaskManagerId, String)>) -> Answer {
    let Some(data) = data else { return Answer::Links(Vec::new()) };
    let probes = peers.into_iter().map(async |(peer, address)| {
        let outcome = data.probe(&peer, &address).await;
        (peer, outcome)
    });
    Answer::Links(join_all(probes).await)
}

#[allow(clippy::disallowed_methods, reason = "the leader compares the clocks of the machines")]
pub(crate) fn clock() -> Answer {
    let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Answer::Clock(u64::try_from(since_1970.as_millis()).unwrap_or(u64::MAX))
}
