//! Messages between the PostgreSQL port, the leader and the query engine (`docs/decisions/089-postgres-port.md`).
//!
//! The port keeps sessions, and posts a [`Request`] to the leader for each statement. The leader hands it to an
//! instance in the sandbox, and serves it the rows of stored tables. Only that instance parses SQL.
//!
//! Port and leader may be of neighbouring releases, so new fields need defaults.

pub mod settings;

use serde::{Deserialize, Serialize};

use settings::Settings;

/// Maximum size of a result's rows.
pub const ROWS_BYTES_MAX: usize = 32 * 1024 * 1024;

/// Maximum size of a message from a client.
pub const MESSAGE_BYTES_MAX: usize = 2 * 1024 * 1024;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Request {
    /// Only its first statement is answered.
    pub text: String,
    /// Whether the text is a whole script. None of that runs if a later statement cannot be parsed.
    pub is_whole: bool,
    /// Ids of types. 0 asks for one to be inferred.
    pub parameter_types: Vec<u32>,
    /// Without them, the statement is only described.
    pub arguments: Option<Arguments>,
    pub settings: Settings,
    /// The time zone of a prepared statement's literals.
    pub prepared_in_zone: Option<String>,
    /// When the transaction began, in microseconds since 1970.
    pub now_us: i64,
    pub is_aborted: bool,
    pub user: String,
    pub database: String,
    /// What `pg_backend_pid()` returns.
    pub process_id: u32,
    /// Set in a transaction whose statements all read the same checkpoints.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub snapshot: Option<Snapshot>,
}

/// The checkpoints that the leader holds for a transaction. A session has at most one snapshot at a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// A random number.
    pub session: u64,
    /// Counts the snapshots of the session.
    pub number: u64,
    pub step: SnapshotStep,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum SnapshotStep {
    Take,
    Reuse,
    Release,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Arguments {
    pub values: Vec<Option<Vec<u8>>>,
    pub formats: Formats,
    pub result_formats: Formats,
}

/// Whether values are binary. One flag stands for all values, and none for text.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Formats(pub Vec<bool>);

impl Formats {
    pub fn is_binary(&self, at: usize) -> bool {
        self.0.get(at).or(self.0.first()).is_some_and(|flag| *flag)
    }

    pub fn fit(&self, count: usize) -> bool {
        self.0.len() <= 1 || self.0.len() == count
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Answer {
    pub command: Command,
    /// The offset of the text's next statement.
    pub next: Option<usize>,
    pub parameter_types: Vec<u32>,
    pub columns: Vec<Column>,
    /// The `SET` that a call of `set_config` stands for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub side_effect: Option<Command>,
    /// Warnings about tables that are not up to date. The leader adds them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notices: Vec<String>,
    /// The leader's confirmation of [`Request::snapshot`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub used_snapshot: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Column {
    pub name: String,
    pub type_id: u32,
    /// -1 if it varies.
    pub bytes: i16,
    pub modifier: i32,
}

/// What a statement asks of the session. A missing name stands for all.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    #[default]
    Empty,
    Select,
    /// `COPY TO STDOUT`. Its reply has `CopyData` messages instead of `DataRow` messages.
    Copy {
        is_binary: bool,
        rows: u64,
    },
    Show,
    Begin,
    BeginWithIsolation(String),
    Commit,
    Rollback,
    /// `COMMIT AND CHAIN` or `ROLLBACK AND CHAIN`.
    Chain {
        commits: bool,
    },
    Savepoint(String),
    Release(String),
    RollbackTo(String),
    Set {
        name: String,
        value: Option<String>,
        is_local: bool,
    },
    Reset(Option<String>),
    DiscardAll,
    Deallocate(Option<String>),
    Declare {
        cursor: String,
        is_held: bool,
    },
    Fetch {
        cursor: String,
        count: Option<u64>,
    },
    Close(Option<String>),
    /// Has no effect here, and completes with this tag.
    Other(String),
}

impl Command {
    pub fn is_query(&self) -> bool {
        matches!(self, Self::Select | Self::Copy { .. } | Self::Declare { .. })
    }

    pub fn runs_when_aborted(&self) -> bool {
        matches!(self, Self::Commit | Self::Rollback | Self::Chain { .. } | Self::RollbackTo(_) | Self::Empty)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Error {
    /// The SQLSTATE.
    pub code: String,
    pub message: String,
    /// The offset of the mistake in the text.
    pub offset: Option<usize>,
}

impl Error {
    pub fn new(code: &str, message: impl Into<String>) -> Self {
        Self { code: code.to_owned(), message: message.into(), offset: None }
    }

    /// Returns whether the error says that the client's token is no longer accepted.
    pub fn ends_session(&self) -> bool {
        self.code.starts_with("28")
    }

    pub fn lost_snapshot() -> Self {
        Self::new(
            "40001",
            "the transaction's snapshot has expired, or the cluster has a new leader; retry the transaction",
        )
    }

    pub fn aborted() -> Self {
        Self::new("25P02", "current transaction is aborted, commands ignored until end of transaction block")
    }
}

/// Returns the first line of a reply. The messages `DataRow` follow it.
pub fn reply_head(outcome: &Result<Answer, Error>) -> Vec<u8> {
    let mut line = serde_json::to_vec(outcome).unwrap_or_default();
    line.push(b'\n');
    line
}

/// Returns the answer of a reply, and the offset of its rows.
pub fn read_reply(reply: &[u8]) -> Result<(Answer, usize), Error> {
    let head = reply.split_inclusive(|byte| *byte == b'\n').next().unwrap_or_default();
    let unreadable = |error| Error::new("XX000", format!("the leader's reply cannot be read: {error}"));
    let outcome: Result<Answer, Error> = serde_json::from_slice(head).map_err(unreadable)?;
    Ok((outcome?, head.len()))
}

/// One of the tenant's stored tables. The engine has a list of all of them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredTable {
    pub name: String,
    pub schema: String,
    pub key: Vec<String>,
}
