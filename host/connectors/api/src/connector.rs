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

use crate::change_events::{Description, Source};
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

/// What a savepoint or checkpoint has of a source.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Saved {
    /// The splits that were not read to the end, each with its offset. The offset is empty if reading has not begun.
    pub splits: Vec<(Vec<u8>, Vec<u8>)>,
    /// The last [`Listing::seen`].
    pub seen: Option<Vec<u8>>,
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

/// How much of its input's history a source would get if it started now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Replay {
    /// Everything.
    Complete,
    /// Everything from a declared offset or time, which `start` identifies.
    Partial { start: String },
    /// The beginning is missing. Two sources with an equal `start` miss the same records.
    Truncated { reason: String, start: String },
    /// None of it, or an unknown part.
    Unavailable { reason: String },
    /// Whatever its files contain now. An equal `fingerprint` means that they are the same, although others
    /// may have come and gone in a watched directory.
    Files { fingerprint: String, is_watched: bool },
}

/// Something on a server that holds the position of one reader, such as a replication slot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServerObject {
    /// Names it in messages.
    pub description: String,
    /// Set if the source has made up the name: the option and value with which [`SourceConnector::remove`] finds it.
    pub generated_name: Option<(&'static str, String)>,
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

    /// Finds out how much of the input's history a new job would get.
    ///
    /// # Errors
    /// If the service cannot be asked.
    async fn replay(&self, _policy: &AccessPolicy) -> Result<Replay, ConnectorError> {
        if !self.is_endless() {
            return Ok(Replay::Complete);
        }
        Ok(Replay::Unavailable { reason: "its connector cannot guarantee to deliver earlier records".to_owned() })
    }

    /// Returns the name of each input, as in a message, with an id that a later input of that name does not have.
    ///
    /// # Errors
    /// If the service cannot be asked.
    async fn input_ids(&self, _policy: &AccessPolicy) -> Result<Vec<(String, String)>, ConnectorError> {
        Ok(Vec::new())
    }

    /// Returns where the input ends now. A source that cannot [replay](Self::replay) has nothing to catch up with.
    ///
    /// # Errors
    /// If the service cannot be asked.
    async fn current_end(&self, _policy: &AccessPolicy) -> Result<Vec<u8>, ConnectorError> {
        Ok(Vec::new())
    }

    /// Returns whether a checkpoint covers all records before a [`current_end`](Self::current_end).
    ///
    /// # Errors
    /// If the state is not this source's.
    async fn has_reached(&self, _saved: &Saved, _end: &[u8], _policy: &AccessPolicy) -> Result<bool, ConnectorError> {
        Ok(true)
    }

    /// Returns what a job with this source and state keeps on the server after it has ended.
    fn server_object(&self, _saved: &Saved) -> Option<ServerObject> {
        None
    }

    /// Describes an idle object on the server that the options name, but that the source replaces with one of its own.
    ///
    /// # Errors
    /// If the service cannot be asked.
    async fn unused_object(&self, _policy: &AccessPolicy) -> Result<Option<String>, ConnectorError> {
        Ok(None)
    }

    /// Removes what the options name on the server, and what only this source's checkpoints need. Returns a line for each thing.
    ///
    /// # Errors
    /// If something is in use, or cannot be removed.
    async fn remove(&self, _policy: &AccessPolicy) -> Result<Vec<String>, ConnectorError> {
        Ok(Vec::new())
    }

    /// Creates a reader of splits. Does no IO before the first poll.
    ///
    /// # Errors
    /// If the source cannot be read here with these options.
    fn reader(self: Box<Self>, context: SourceContext) -> Result<Box<dyn SourceReader>, ConnectorError>;
}

/// Takes a row as a JSON object.
pub type EachRow = Box<dyn FnMut(&[u8]) + Send>;

/// A sink with parsed options.
#[async_trait]
pub trait SinkConnector: Send + Sync {
    /// Returns whether the sink accepts records of this format.
    fn accepts(&self, format: Format) -> bool;

    /// Returns whether the rows go to the client, through the JobManager.
    fn is_collected(&self) -> bool {
        false
    }

    /// Returns whether rows become visible only with a checkpoint, or when the sink ends.
    fn publishes_with_checkpoints(&self) -> bool {
        false
    }

    /// Returns whether the sink is exactly-once with checkpoints, and without them may repeat rows.
    fn repeats_without_checkpoints(&self) -> bool {
        false
    }

    /// Returns whether rows that the sink has got before a failure stay, if the job takes no periodic checkpoints.
    fn keeps_partial_output(&self) -> bool {
        !self.publishes_with_checkpoints()
    }

    /// Returns whether rows can stay in a journal after a checkpoint, which only that checkpoint leads to.
    fn journals_rows(&self) -> bool {
        false
    }

    /// Returns whether the result depends on the order of the rows of one key.
    fn depends_on_order(&self) -> bool {
        false
    }

    /// Returns whether a barrier must not overtake what the subtasks hand over to their committer.
    fn needs_aligned_barriers(&self) -> bool {
        false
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

    /// Reads the described columns of the table to which a source's change events go. A column that it lacks is left out.
    ///
    /// # Errors
    /// If the table cannot be read.
    async fn read_back(
        &self,
        _: &Source<'_>,
        _: &Description,
        _: &AccessPolicy,
        _: EachRow,
    ) -> Result<(), ConnectorError> {
        Err(ConnectorError::Service {
            message: "this sink does not support reading its output back".to_owned(),
            remedy: "compare the rows with another client",
        })
    }

    /// Returns a sentence for each difference between the described columns and those that [`Self::read_back`] reads.
    ///
    /// # Errors
    /// If the table's columns cannot be read.
    async fn compare_columns(
        &self,
        _: &Source<'_>,
        _: &Description,
        _: &AccessPolicy,
    ) -> Result<Vec<String>, ConnectorError> {
        Err(ConnectorError::Service {
            message: "this sink does not support reading its output back".to_owned(),
            remedy: "compare the columns with another client",
        })
    }

    /// Gives up the ownership of the target tables, once the sink's job has ended for good. Their rows stay.
    /// Returns whether the sink has owned a table.
    ///
    /// # Errors
    /// If the target cannot be changed.
    async fn release(&self, _policy: &AccessPolicy) -> Result<bool, ConnectorError> {
        Ok(false)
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
