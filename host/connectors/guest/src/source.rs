//! Lists the splits of a guest's source. The guest returns all of them each time, and the host finds the new ones.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use millrace_connector_api::{
    AccessPolicy, ConnectorError, Listing, Revision, Saved, ServerObject, ServerObjects, SourceConnector,
    SourceContext, SourceReader, SplitOrder, TaskLog,
};
use millrace_graph::{Format, GUEST_CONNECTOR};
use millrace_sandbox::ConnectorRole;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_128;

use crate::code::{self, Code, Subtask, failed};
use crate::reader::{GuestReader, SPLIT_V1};
use crate::spec::Spec;

/// Maximum number of splits that a source lists in its life.
const SPLITS_MAX: usize = 100_000;

/// Maximum size of those splits, in bytes.
const LISTING_BYTES_MAX: usize = 32 * 1024 * 1024;

/// Tells this state from that of other sources.
const MAGIC: [u8; 4] = *b"gst1";

/// What a source has listed. Checkpoints store this, so another form needs another magic.
#[derive(Serialize, Deserialize)]
struct Seen {
    magic: [u8; 4],
    hashes: BTreeSet<u128>,
    bytes: usize,
}

impl Seen {
    fn decode(bytes: Option<&[u8]>) -> Result<Self, ConnectorError> {
        let Some(bytes) = bytes else { return Ok(Self { magic: MAGIC, hashes: BTreeSet::new(), bytes: 0 }) };
        let seen = postcard::from_bytes::<Self>(bytes).ok().filter(|seen| seen.magic == MAGIC);
        seen.ok_or(ConnectorError::BadSplit { connector: GUEST_CONNECTOR })
    }
}

pub(crate) struct GuestSource {
    pub spec: Spec,
    pub code: Option<Code>,
}

/// A listing belongs to no task.
struct ProcessLog(millrace_connector_api::UsedSecrets);

impl TaskLog for ProcessLog {
    fn line(&self, text: &str) {
        tracing::info!(from = "connector", "{}", self.0.hide(text));
    }
}

impl GuestSource {
    async fn list(&self, spec: &Spec, readers: u32, policy: &AccessPolicy) -> Result<Vec<String>, ConnectorError> {
        let subtask = Subtask {
            role: ConnectorRole::Enumerator,
            index: 0,
            parallelism: readers,
            attempt: 0,
            checkpointed: false,
            policy: policy.clone(),
            log: Arc::new(ProcessLog(policy.secrets.used.clone())),
        };
        code::open(self.code.as_ref(), spec, subtask).await?.splits().await.map_err(failed)
    }
}

#[async_trait]
impl SourceConnector for GuestSource {
    fn format(&self) -> Format {
        Format::Raw
    }

    fn emits(&self, format: Format) -> bool {
        matches!(format, Format::Raw | Format::Json)
    }

    fn is_endless(&self) -> bool {
        !self.spec.is_bounded || self.spec.discovery_interval.is_some()
    }

    fn order(&self) -> SplitOrder {
        if self.spec.is_bounded { SplitOrder::InTurns } else { SplitOrder::Together }
    }

    async fn check(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        self.spec.check(policy)
    }

    async fn probe(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        self.spec.probe(policy).await
    }

    fn discovery_interval(&self) -> Option<Duration> {
        self.spec.discovery_interval
    }

    fn lists_once(&self) -> bool {
        true
    }

    async fn revise(&self, saved: &Saved, _: &AccessPolicy) -> Result<Option<Revision>, ConnectorError> {
        Seen::decode(Some(saved.seen.as_deref().unwrap_or_default())).map(|_| None)
    }

    async fn splits(
        &self,
        seen: Option<&[u8]>,
        readers: u32,
        policy: &AccessPolicy,
    ) -> Result<Listing, ConnectorError> {
        let mut seen = Seen::decode(seen)?;
        let listed = self.list(&self.spec, readers, policy).await?;
        let new = listed.iter().filter(|split| seen.hashes.insert(xxh3_128(split.as_bytes())));
        let splits: Vec<Vec<u8>> = new.map(|split| [&[SPLIT_V1], split.as_bytes()].concat()).collect();
        seen.bytes = splits.iter().fold(seen.bytes, |sum, split| sum.saturating_add(split.len()));
        for (what, count, limit) in
            [("splits", seen.hashes.len(), SPLITS_MAX), ("bytes of splits", seen.bytes, LISTING_BYTES_MAX)]
        {
            if count > limit {
                let what = format!("the source has listed {count} {what}");
                return Err(ConnectorError::Limit {
                    what,
                    limit: limit as u64,
                    remedy: "divide the input into fewer splits",
                });
            }
        }
        let seen = postcard::to_stdvec(&seen).map_err(|_| ConnectorError::BadSplit { connector: GUEST_CONNECTOR })?;
        Ok(Listing { splits, seen: Some(seen) })
    }

    fn server_objects(&self) -> &dyn ServerObjects {
        self
    }

    fn reader(self: Box<Self>, context: SourceContext) -> Result<Box<dyn SourceReader>, ConnectorError> {
        Ok(Box::new(GuestReader::new(self.spec, self.code, context)))
    }
}

#[async_trait]
impl ServerObjects for GuestSource {
    fn kept(&self, _: &Saved) -> Option<ServerObject> {
        Some(ServerObject { description: self.spec.session()?, generated_name: None })
    }

    async fn remove(&self, policy: &AccessPolicy) -> Result<bool, ConnectorError> {
        if self.spec.session().is_none() {
            return Ok(false);
        }

        // The guest interface has no call for this, so an option makes the listing do it.
        let mut spec = self.spec.clone();
        spec.options.insert("ends-session".to_owned(), true.into());
        self.list(&spec, 1, policy).await?;
        Ok(true)
    }
}
