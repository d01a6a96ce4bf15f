//! Commits the offsets of completed checkpoints to a consumer group, so that tools can show the lag.
//!
//! Invariant: one commit runs at a time, and only the newest offsets wait for it. So commits neither overtake each
//! other nor pile up while the coordinator is away.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use millrace_connector_api::TaskLog;
use millrace_kafka::{Client, TopicPartition};
use tokio::sync::watch;

use crate::split::{Split, decode_position};

/// When this is dropped, the last offsets are still committed.
pub struct GroupOffsets(watch::Sender<BTreeMap<TopicPartition, i64>>);

impl GroupOffsets {
    pub fn new(client: Client, group: String, log: Arc<dyn TaskLog>) -> Self {
        let (sender, mut newest) = watch::channel(BTreeMap::new());
        tokio::spawn(async move {
            while newest.changed().await.is_ok() {
                let offsets = newest.borrow_and_update().clone();
                if let Err(error) = client.commit_offsets(&group, &offsets).await {
                    log.line(&format!(
                        "cannot commit offsets for group \"{group}\": {error}. The group's reported lag is stale, and \
                         a job that starts from its offsets will reread records"
                    ));
                }
            }
        });
        Self(sender)
    }

    /// Takes splits with their positions.
    pub fn commit(&self, positions: &[(Bytes, Bytes)]) {
        let offset = |(split, position): &(Bytes, Bytes)| {
            Some((Split::decode(split).ok()?.of, decode_position(position).ok()??.offset))
        };
        let offsets: BTreeMap<_, _> = positions.iter().filter_map(offset).collect();
        if !offsets.is_empty() {
            self.0.send_replace(offsets);
        }
    }
}
