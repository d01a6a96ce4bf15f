//! What the planner says about a table, and what it gets to read, write or ask that table.

use std::borrow::Cow;
use std::rc::Rc;

use millrace::Result;
use millrace::batch::{BatchWriter, Rows};
use millrace::graph::{Format, NativeConnector, NodeKind};
use sql_scalar::{Change, ChunkBuilder, Expr, Row, Type, Value};

/// A table without its computed columns. As a sink it has no virtual columns either.
#[derive(Debug, Clone)]
pub struct Table {
    pub name: String,
    pub columns: Vec<Column>,
    /// Positions in `columns`.
    pub primary_key: Vec<usize>,
    pub partition_keys: Vec<usize>,
    /// The columns that are `NOT NULL`, and those that have such parts.
    pub required: Vec<usize>,
    pub with_required_parts: Vec<usize>,
    /// The `WITH` clause. No key occurs twice.
    pub options: Vec<(String, String)>,
}

impl Table {
    /// Returns an option as it is written, without validating it.
    pub fn option(&self, key: &str) -> Option<&str> {
        self.options.iter().find(|(name, _)| name == key).map(|(_, value)| value.as_str())
    }
}

#[derive(Debug, Clone)]
pub struct Column {
    pub name: String,
    pub ty: Type,
    /// The key of a metadata column.
    pub metadata: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableError {
    /// The option or column at which the error is shown.
    pub subject: Option<String>,
    pub message: String,
}

impl TableError {
    pub(crate) fn at(subject: &str, message: impl Into<String>) -> Self {
        Self { subject: Some(subject.to_owned()), message: message.into() }
    }
}

/// The changes that a source gives, or that a sink takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChangelogMode {
    /// Only inserts.
    Append,
    /// Any change. `before` is exactly the row that was inserted.
    Retract,
    /// `after` replaces the row with its primary key. Only the primary key of `before` counts.
    Upsert,
}

/// The connector of a table.
#[derive(Debug, Clone)]
pub struct Endpoint {
    pub connector: NativeConnector,
    pub format: Format,
    pub mode: ChangelogMode,
    /// Says which data the table is, for the uid: its topic or path, but no password, rate or address of a broker.
    pub identity: String,
    /// Whether it must run with one subtask, to keep the changes of a row in order.
    pub is_single: bool,
    /// Whether a sink keeps what it wrote after the last checkpoint, when the job fails.
    pub is_at_least_once: bool,
    /// Whether a source's old rows may be incomplete, or its events repeated. Its mode then only says what they should be.
    pub is_unchecked: bool,
}

/// Creates a decoder. It may leave those columns null for which the argument is `false`. For a Debezium format, one more
/// element asks for a last column with each row's [`Stamp`](crate::Stamp).
pub type DecoderFactory = Rc<dyn Fn(&[bool]) -> Box<dyn Decoder>>;

/// Returns a connector that reads less. It gets the columns that are needed, and the conditions of each use of the table. It
/// may still give rows that meet none.
pub type Projection = Rc<dyn Fn(&[bool], &[Vec<Expr>]) -> NativeConnector>;

#[derive(Clone)]
pub struct Source {
    pub endpoint: Endpoint,
    pub is_bounded: bool,
    pub decoder: DecoderFactory,
    pub projection: Option<Projection>,
    pub sharing: Option<Sharing>,
}

/// Tables that name the same replication slot have one source.
#[derive(Clone)]
pub struct Sharing {
    pub slot: String,
    /// Skips the records of the other tables.
    pub decoder: DecoderFactory,
}

/// What a decoder has failed to read.
pub enum Unread<'a> {
    /// The whole record, which may be skipped.
    Record,
    /// One row of a change. The rest, which may be the delete of its key, has to be applied even if the job skips it.
    Half { rest: Change<'a> },
    /// A change without which every later result would be wrong.
    LostChange,
}

pub trait Decoder {
    /// Takes records that are plain inserts, and adds their rows to a chunk. Stops when the chunk is full, or before a record
    /// that needs [`Self::decode`].
    fn fill(&mut self, records: &mut Rows<'_>, chunk: &mut ChunkBuilder);

    /// Decodes a record into rows that have all the table's columns. An empty change skips the record.
    fn decode(&mut self, timestamp: i64, payload: &[u8]) -> Result<Change<'_>>;

    /// Explains the error that [`Self::decode`] has just returned.
    fn unread(&self) -> Unread<'_> {
        Unread::Record
    }

    /// Returns the next change of a record that has several, such as a JSON array. Call it until it returns `None`.
    fn more(&mut self) -> Option<Change<'_>> {
        None
    }

    /// Counts the declared fields that no record has had so far. Call it after each batch.
    fn report_missing_fields(&mut self) {}

    /// Returns the number of malformed records that were skipped since the last call.
    fn take_skipped(&mut self) -> i64 {
        0
    }
}

#[derive(Clone)]
pub struct Sink {
    pub endpoint: Endpoint,
    /// Without one, each change is an empty record, which the sink's metrics count.
    pub encoder: Option<Rc<dyn Fn() -> Box<dyn Encoder>>>,
    pub warning: Option<String>,
    /// Takes its place if a query updates or deletes rows.
    pub for_updates: Option<Box<Sink>>,
}

pub trait Encoder {
    /// Appends the records of a change to a batch without keys and timestamps. It gets the rows before and after the change, at
    /// least one. For upserts, both have the same key.
    fn encode(&mut self, change: [Option<Row<'_>>; 2], out: &mut BatchWriter) -> Result<()>;

    /// Appends the rows that are held back to share a record.
    fn flush(&mut self, _out: &mut BatchWriter) {}
}

/// A node outside the SQL runtime that answers each JSON record with one JSON record: a user's function, or a look-up.
#[derive(Clone)]
pub struct Remote {
    pub kind: NodeKind,
    pub codec: Rc<dyn RemoteCodec>,
}

pub trait RemoteCodec {
    /// Appends a request. `context` is base64, and comes back with the response. Each call is a list of arguments; a
    /// function gets up to two calls, and a look-up exactly one.
    fn request(&self, context: &str, calls: &[&[Value]], out: &mut Vec<u8>) -> Result<()>;
    /// Appends the result of each call to `results`, and returns the context. A table is an array of rows.
    fn response<'a>(&self, payload: &'a [u8], results: &mut Vec<Value>) -> Result<Cow<'a, str>>;
}
