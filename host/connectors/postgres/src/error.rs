//! The errors of this crate, and what users can do about each.

use std::fmt;

use millrace_connector_api::ConnectorError;
use millrace_types::RemedyCode;

pub type Result<T, E = Error> = std::result::Result<T, E>;

/// Maximum length of a user's or a server's text in an error, in characters.
const SHOWN_CHARS_MAX: usize = 500;

const PUBLICATION_TOO_YOUNG: &str = "set \"publication\" (SQL: 'debezium.publication.name') to a publication that \
                                     is older than the changes in the slot; or drop the slot and run the job \
                                     without its savepoint to take a new snapshot (`millrace mirror resync NAME '*'`)";

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{0}")]
    Server(ServerError),
    /// A statement for several rows has failed, and does not say for which.
    #[error("{0}")]
    InCombinedRows(ServerError),
    /// The sink cannot write to the table of the statement at this position in a part.
    #[error("{1}")]
    InStatement(usize, Box<Self>),
    #[error("the connection failed: {0}")]
    Connection(#[from] std::io::Error),
    #[error("unexpected response from the server: {0}")]
    Protocol(&'static str),
    #[error("{message}")]
    Unusable { message: String, remedy: &'static str },
    #[error(transparent)]
    Other(#[from] ConnectorError),
}

/// An `ErrorResponse`.
#[derive(Debug, Clone, Default)]
pub struct ServerError {
    /// The SQLSTATE.
    pub code: String,
    pub message: String,
    pub detail: Option<String>,
    /// Whether a publication does not exist, or did not when a change was made.
    pub lacks_publication: bool,
    pub objects: Box<Objects>,
}

/// The names that the server reports with a violated constraint.
#[derive(Debug, Clone, Default)]
pub struct Objects {
    pub schema: Option<String>,
    pub table: Option<String>,
    pub column: Option<String>,
    pub domain: Option<String>,
    pub constraint: Option<String>,
    /// Whether the error has a call stack, as it does within a function or a `COPY`.
    pub has_context: bool,
}

impl ServerError {
    /// Returns whether the server has refused a row, and would take others.
    pub fn is_about_row(&self) -> bool {
        // Bad data, a constraint, a view's check, or a trigger's exception. An exhausted sequence refuses all rows.
        let is_refused =
            ["22", "23", "44", "P0"].iter().any(|class| self.code.starts_with(class)) && self.code != "2200H";
        // An index entry that is too large, but not a database that must be vacuumed.
        is_refused || (self.code == "54000" && self.objects.table.is_some())
    }

    /// Returns whether the transaction lost against another one, and may be repeated.
    pub fn is_conflict(&self) -> bool {
        matches!(self.code.as_str(), "40001" | "40P01")
    }

    fn remedy(&self) -> &'static str {
        match self.code.as_str() {
            // PgBouncer gives this code to its own errors.
            "08P01" if self.message.contains("startup parameter") || self.message.contains("statement pooling") => {
                "connect directly to PostgreSQL, because the connection pooler at this address does not support that"
            }
            "22021" | "22P05" => {
                "correct the row that contains invalid UTF-8; if the row came from the WAL, also take a new snapshot \
                 (`millrace mirror resync NAME '*'`)"
            }
            "28P01" => "check the user name, and the secret that \"password\" refers to",
            "28000" => {
                "check the user name, and that pg_hba.conf allows connections from this machine with the TLS mode in \
                 use"
            }
            "3D000" => "correct the database name in the URL (for postgres-cdc in SQL: 'database-name')",
            "42501" => "grant the user the privileges listed in docs/connect/postgres.md",
            _ if self.lacks_publication => PUBLICATION_TOO_YOUNG,
            "53300" => "raise max_connections or max_wal_senders",
            "53400" => "drop unused replication slots with pg_drop_replication_slot, or raise max_replication_slots",
            "55006" => {
                "stop the other consumer of the replication slot, or choose another \"slot\" (SQL: 'slot.name'; \
                 mirror: --source slot=NAME)"
            }
            code if code.starts_with("57P") => "the job resumes when the server is available again",
            _ => "see the log of the server",
        }
    }
}

impl fmt::Display for ServerError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (SQLSTATE {})", self.message, self.code)?;
        self.detail.iter().try_for_each(|detail| write!(f, ": {}", detail.trim_end_matches('.')))
    }
}

impl From<bytes::TryGetError> for Error {
    fn from(_: bytes::TryGetError) -> Self {
        Self::Protocol("a message is truncated")
    }
}

impl Error {
    pub fn unusable(message: impl Into<String>, remedy: &'static str) -> Self {
        Self::Unusable { message: message.into(), remedy }
    }

    pub fn needs_checkpoints(message: &str) -> Self {
        let remedy = "enable checkpoints with -D execution.checkpointing.interval=10s";
        Self::Other(ConnectorError::recommending(RemedyCode::EnableCheckpoints, message.to_owned(), remedy))
    }

    pub fn has_code(&self, code: &str) -> bool {
        matches!(self, Self::Server(error) if error.code == code)
    }

    /// Gives a missing privilege a remedy that names it.
    pub fn if_denied(self, remedy: &'static str) -> Self {
        if self.has_code("42501") { Self::unusable(self.to_string(), remedy) } else { self }
    }

    /// Adds the database that the error is about, and a remedy.
    pub fn at(self, database: &impl fmt::Display) -> ConnectorError {
        let message = format!("{database}: {self}");
        let remedy = match self {
            Self::Other(error) => return error,
            Self::InStatement(_, error) => return error.at(database),
            Self::Server(error) | Self::InCombinedRows(error) => error.remedy(),
            Self::Connection(_) => {
                "check that the server is running, and that its host and port are reachable from this machine"
            }
            Self::Protocol(_) => {
                "check that the host and port belong to a PostgreSQL server, and connect directly if that is a pooler"
            }
            Self::Unusable { remedy, .. } => remedy,
        };
        ConnectorError::Service { message, remedy }
    }
}

/// Cuts a text to a length that fits an error.
pub fn shortened(text: &str) -> String {
    match text.char_indices().nth(SHOWN_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
