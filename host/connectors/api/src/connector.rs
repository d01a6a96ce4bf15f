//! The interfaces of connectors whose options are parsed.
//!
//! They follow Flink's FLIP-27 and Sink V2. A [`SourceConnector`] lists splits and creates [readers](SourceReader). A
//! [`SinkConnector`] creates [writers](Sink), which commit their output in two phases.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_formats::sample::SampledFile;
use millrace_formats::typed::RowType;
use millrace_graph::Format;

use crate::history::{FIXED_HISTORY, SourceHistory, UNKNOWN_HISTORY};
use crate::mirror_target::MirrorTarget;
use crate::saved::Saved;
use crate::server_objects::{NoServerObjects, ServerObjects};
use crate::table::Table;
use crate::{
    AccessPolicy, AsyncFunction, AsyncSettings, ConnectorError, Sink, SinkContext, SourceContext, SourceReader,
};

/// The order in which the splits of a source are read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SplitOrder {
    /// One after the other, since switching between splits is expensive.
    Whole,
    /// In turns. The reader requests more splits once its current splits seem endless.
    InTurns,
    /// In turns, with all splits started at once. Otherwise a watermark could pass the records of an unstarted split.
    Together,
}

/// The splits of a source.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Listing {
    /// Splits that were not listed before, always in the same order. May be empty.
    pub splits: Vec<Vec<u8>>,
    /// Opaque state for the next call of [`SourceConnector::splits`] or [`SourceConnector::revise`]. Required if the
    /// source has a discovery interval.
    pub seen: Option<Vec<u8>>,
}

impl From<Vec<Vec<u8>>> for Listing {
    fn from(splits: Vec<Vec<u8>>) -> Self {
        Self { splits, seen: None }
    }
}

/// The result of [`SourceConnector::revise`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Revision {
    /// What the source starts with instead.
    pub saved: Saved,
    /// Lines for the log, which name the input that was dropped or skipped.
    pub notes: Vec<String>,
}

/// The columns that a source's input has.
#[derive(Debug, Clone, PartialEq)]
pub struct InputSchema {
    pub row_type: RowType,
    /// Empty if it has no primary key.
    pub key: Vec<String>,
    /// The columns that are strings only because no type can hold all their numbers.
    pub text_numbers: Vec<String>,
}

/// A source with parsed options.
#[async_trait]
pub trait SourceConnector: Send + Sync {
    /// Returns the format of the rows' payloads.
    fn format(&self) -> Format;

    /// Returns whether the source can emit this format. The reader is [told](SourceReader::emit_as) which.
    fn emits(&self, format: Format) -> bool {
        format == self.format()
    }

    /// Returns whether the source never ends by itself.
    fn is_endless(&self) -> bool {
        false
    }

    /// Returns the order in which the splits are read.
    fn order(&self) -> SplitOrder {
        SplitOrder::InTurns
    }

    /// Checks that connectors may access the paths and addresses in the options. Contacts no service.
    ///
    /// # Errors
    /// If a path or address is not allowed.
    async fn check(&self, policy: &AccessPolicy) -> Result<(), ConnectorError>;

    /// Asks the service whether the source can be read. Runs during job submission, while the user waits.
    ///
    /// # Errors
    /// If the source cannot be read. The probe must return within seconds.
    async fn probe(&self, _policy: &AccessPolicy) -> Result<(), ConnectorError> {
        Ok(())
    }

    /// Returns the statements that an administrator has to run before the source can start. Empty if there are none.
    ///
    /// # Errors
    /// If the source's server cannot be asked.
    async fn setup_script(&self, _policy: &AccessPolicy) -> Result<String, ConnectorError> {
        Ok(String::new())
    }

    /// Asks the input for its columns, whatever types the options declare.
    ///
    /// # Errors
    /// If it has no schema, or cannot be read.
    async fn schema(&self, _policy: &AccessPolicy) -> Result<InputSchema, ConnectorError> {
        Err(ConnectorError::no_schema("this connector cannot infer them from its input"))
    }

    /// Returns a limited part of an input that has no schema, if SQL can infer its columns from that.
    ///
    /// # Errors
    /// If the input is empty, or cannot be read.
    async fn sample(&self, _policy: &AccessPolicy) -> Result<Option<Vec<SampledFile>>, ConnectorError> {
        Ok(None)
    }

    /// Returns how often to look for new splits while the job runs, or `None` if splits are listed only once.
    fn discovery_interval(&self) -> Option<Duration> {
        None
    }

    /// Returns whether the first listing fixes where the job begins or ends, such as "from now on". The source is then
    /// listed when the job is submitted, and every restart before the first checkpoint uses that listing.
    fn lists_once(&self) -> bool {
        false
    }

    /// Fits the state that another job has saved to these options and to the input as it is now. Runs once, when a job
    /// is submitted with a savepoint or checkpoint. Returns `None` to start from that state unchanged.
    ///
    /// # Errors
    /// If the source cannot continue from that state. The job is then refused.
    async fn revise(&self, _saved: &Saved, _policy: &AccessPolicy) -> Result<Option<Revision>, ConnectorError> {
        Ok(None)
    }

    /// Cuts the input into splits for `readers` readers. Pass an earlier [`Listing::seen`] as `seen` to get only the
    /// splits of input that has appeared since that listing.
    ///
    /// # Errors
    /// If the input cannot be listed. A running job continues, and retries after the interval.
    async fn splits(&self, seen: Option<&[u8]>, readers: u32, policy: &AccessPolicy)
    -> Result<Listing, ConnectorError>;

    /// As [`splits`](Self::splits). In the first call after a restore, `unfinished` has the restored splits with their
    /// offsets. A source can use them to list anew what readers cannot find any more.
    ///
    /// # Errors
    /// As [`splits`](Self::splits).
    async fn splits_after_restore(
        &self,
        seen: Option<&[u8]>,
        _unfinished: Vec<(Bytes, Bytes)>,
        readers: u32,
        policy: &AccessPolicy,
    ) -> Result<Listing, ConnectorError> {
        self.splits(seen, readers, policy).await
    }

    /// Returns what materialized tables need to know about the input's earlier records.
    fn history(&self) -> &dyn SourceHistory {
        if self.is_endless() { &UNKNOWN_HISTORY } else { &FIXED_HISTORY }
    }

    /// Returns access to what the source keeps on its server.
    fn server_objects(&self) -> &dyn ServerObjects {
        &NoServerObjects
    }

    /// Creates a reader of splits. Does no IO before the first poll.
    ///
    /// # Errors
    /// If the source cannot be read here with these options.
    fn reader(self: Box<Self>, context: SourceContext) -> Result<Box<dyn SourceReader>, ConnectorError>;
}

/// When the rows of a sink become visible, and so what a failure leaves behind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Delivery {
    /// At once, so a restart may repeat rows.
    #[default]
    AtLeastOnce,
    /// With a checkpoint, or when the sink ends.
    ExactlyOnce,
    /// With a checkpoint. A job without checkpoints writes at once, and may repeat rows.
    ExactlyOnceWithCheckpoints,
    /// The rows go to the client, through the JobManager.
    ToClient,
    /// The sink has no output that a restart could repeat.
    NoOutput,
}

impl Delivery {
    /// Returns whether rows that the sink has got before a failure stay, if the job takes no periodic checkpoints.
    pub fn keeps_partial_output(self) -> bool {
        matches!(self, Self::AtLeastOnce | Self::ExactlyOnceWithCheckpoints)
    }
}

/// What the cluster needs to know about a sink to plan its job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SinkProperties {
    pub delivery: Delivery,
    /// Whether rows can stay in a journal after a checkpoint, which only that checkpoint leads to.
    pub journals_rows: bool,
    /// Whether the result depends on the order of the rows of one key.
    pub depends_on_order: bool,
    /// Whether a barrier must not overtake what the subtasks hand over to their committer.
    pub needs_aligned_barriers: bool,
    /// Whether the server aborts a transaction that waits too long for its checkpoint.
    pub transactions_expire: bool,
    /// Whether it commits within the cluster, so that frequent checkpoints add no files or transactions elsewhere.
    pub commits_cheaply: bool,
}

/// Fails for a record that a sink would refuse.
pub type RecordCheck = Box<dyn FnMut(&[u8]) -> Result<(), ConnectorError> + Send>;

/// A sink with parsed options.
#[async_trait]
pub trait SinkConnector: Send + Sync {
    /// Returns whether the sink accepts records of this format.
    fn accepts(&self, format: Format) -> bool;

    fn properties(&self) -> SinkProperties {
        SinkProperties::default()
    }

    /// Returns the sink's one committer, if it has one: another sink, which runs with a single subtask and gets what all
    /// subtasks of this one [hand over](Sink::hand_over) as raw records.
    fn committer(&self) -> Option<Box<dyn SinkConnector>> {
        None
    }

    /// Returns the table that the sink fills, if the cluster stores it. A second vertex then keeps the
    /// [rows that the sink passes on](Sink::take_rows) as keyed state.
    fn table(&self) -> Option<Table> {
        None
    }

    /// Returns the check that the sink applies to each record, if that needs no contact with its service.
    fn record_check(&self, _format: Format) -> Option<RecordCheck> {
        None
    }

    /// Returns what no other running job may use as well, in words that follow "uses" in an error.
    fn claims(&self) -> Vec<String> {
        Vec::new()
    }

    /// As [`SourceConnector::check`].
    ///
    /// # Errors
    /// If a path or address is not allowed.
    async fn check(&self, _policy: &AccessPolicy) -> Result<(), ConnectorError> {
        Ok(())
    }

    /// As [`SourceConnector::probe`].
    ///
    /// # Errors
    /// If the sink cannot be written to. The probe must return within seconds.
    async fn probe(&self, _policy: &AccessPolicy) -> Result<(), ConnectorError> {
        Ok(())
    }

    /// Returns access to the tables that a mirror has written, if the sink supports that.
    fn mirror_target(&self) -> Option<&dyn MirrorTarget> {
        None
    }

    /// Creates a writer. Commits the prepared output of the restored checkpoint. Then removes the output that earlier
    /// attempts of the subtask wrote after that checkpoint.
    ///
    /// # Errors
    /// If the output cannot be written.
    async fn open(self: Box<Self>, context: SinkContext) -> Result<Box<dyn Sink>, ConnectorError>;
}

/// An operator with parsed options, which sends a request to a service for each record.
#[async_trait]
pub trait OperatorConnector: Send + Sync {
    /// Returns the format of the records that the operator accepts.
    fn accepts(&self) -> Format;

    /// Returns the format of the rows' payloads.
    fn format(&self) -> Format;

    /// As [`SourceConnector::check`].
    ///
    /// # Errors
    /// If an address is not allowed.
    fn check(&self, policy: &AccessPolicy) -> Result<(), ConnectorError>;

    /// As [`SourceConnector::probe`].
    ///
    /// # Errors
    /// If the service cannot be asked. The probe must return within seconds.
    async fn probe(&self, _policy: &AccessPolicy) -> Result<(), ConnectorError> {
        Ok(())
    }

    /// Returns the result that a record would have if the service gave an answer that a test has prepared.
    ///
    /// # Errors
    /// If no request can be made from the record, or the answer cannot be used.
    fn prepared_result(&self, _record: &Bytes, _answer: &[u8]) -> Result<Bytes, ConnectorError> {
        let message = "only an HTTP lookup takes prepared answers".to_owned();
        Err(ConnectorError::Service { message, remedy: "name that lookup, as in answers.NAME" })
    }

    /// Prepares for requests, without sending any.
    ///
    /// # Errors
    /// If the service's address is not allowed.
    fn open(self: Box<Self>, policy: &AccessPolicy) -> Result<AsyncOperator, ConnectorError>;
}

/// An operator that sends a request for each record. The task runs it with [`AsyncRequests`](crate::AsyncRequests).
pub struct AsyncOperator {
    pub function: Arc<dyn AsyncFunction>,
    pub settings: AsyncSettings,
}

/// Notifies a task that a reader has new input, so that it polls idle splits again.
pub type Arrived = Arc<tokio::sync::Notify>;
