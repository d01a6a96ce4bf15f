//! Errors of connectors, with their location and remedy.

use std::io;
use std::path::Path;
use std::time::Duration;

use millrace_formats::line::Malformed;
use millrace_types::{Failure, FailureKind, Grant, GrantError, RemedyCode};

/// Why a connector cannot be used, or failed.
#[derive(Debug, thiserror::Error)]
pub enum ConnectorError {
    /// No connector has this name.
    #[error("there is no native {kind} \"{name}\"")]
    UnknownConnector {
        /// `source`, `operator` or `sink`.
        kind: &'static str,
        name: String,
        /// The known names.
        known: String,
    },
    /// The options are wrong.
    #[error("invalid options for the native {kind} \"{connector}\": {reason}")]
    Options {
        /// `source`, `operator` or `sink`.
        kind: &'static str,
        connector: &'static str,
        /// The wrong option, and the reason.
        reason: String,
    },
    /// The path lies outside the folders that connectors may reach.
    #[error("the path \"{path}\" is outside the directories that file connectors may access ({roots})")]
    OutsideRoots {
        /// The path, as given.
        path: String,
        /// The allowed folders.
        roots: String,
    },
    /// The input does not exist.
    #[error("{what}")]
    NotFound {
        /// The whole message.
        what: String,
    },
    /// The path is not suitable.
    #[error("the path \"{path}\" cannot be used: {reason}")]
    Path { path: String, reason: String },
    /// An IO operation failed.
    #[error("cannot {action} \"{path}\": {source}")]
    Io {
        /// The failed action.
        action: &'static str,
        /// The file or folder.
        path: String,
        source: io::Error,
    },
    /// A limit of the connectors is exceeded.
    #[error("{what}, and the limit is {limit}")]
    Limit {
        /// What exceeds the limit.
        what: String,
        limit: u64,
        remedy: &'static str,
    },
    /// The file was changed after its splits were planned.
    #[error("the file \"{path}\" changed while the job was reading it: {detail}")]
    Changed {
        path: String,
        /// What differs.
        detail: String,
    },
    /// No file has the bytes of a split any more.
    #[error("the file \"{path}\" was removed or changed before the job had read it: {detail}")]
    FileLost {
        path: String,
        /// What differs.
        detail: String,
    },
    /// The input violates its format.
    #[error("bad record in \"{path}\"{} at byte {offset}: {reason}", line.map_or_else(String::new, |line| format!(", line {line},")))]
    BadRecord {
        path: String,
        /// The number of the record's first line, if known.
        line: Option<u64>,
        /// Where the record begins, in bytes from the beginning of the file's text.
        offset: u64,
        reason: String,
        remedy: &'static str,
    },
    /// The header of a CSV file does not fit the options.
    #[error("the header of \"{path}\" does not match the options: {reason}")]
    Header { path: String, reason: String },
    /// No value of a stored type can be converted to the declared one.
    #[error("the types of {what} do not match the declared types: {reason}")]
    Types { what: String, reason: String },
    /// The compressed file cannot be decompressed.
    #[error("cannot decompress \"{path}\": {reason}")]
    Compression { path: String, reason: String },
    /// The file is not text.
    #[error("\"{path}\" is not a text file: it is {what}")]
    NotText { path: String, what: &'static str, remedy: &'static str },
    /// A split or offset does not belong to this source.
    #[error("a split or offset of the native source \"{connector}\" cannot be read")]
    BadSplit { connector: &'static str },
    /// The sink cannot decode a committable.
    #[error("the native sink \"{connector}\" cannot read its pending commits")]
    BadCommittable { connector: &'static str },
    /// Prepared output no longer exists.
    #[error("cannot publish \"{path}\": its pending file is missing")]
    PreparedLost {
        /// The final path of the output.
        path: String,
    },
    /// A sink was closed before checkpoints covered all of its output.
    #[error("the sink to \"{path}\" was closed before all of its output was committed")]
    Uncommitted {
        /// The folder.
        path: String,
    },
    /// A request timed out.
    #[error("a request to {service} got no response within {} ms", after.as_millis())]
    Timeout {
        service: String,
        /// The time limit.
        after: Duration,
    },
    /// No grant covers an endpoint.
    #[error("the endpoint \"{wanted}\" is not allowed ({allowed})")]
    NotGranted {
        wanted: Box<Grant>,
        /// The allowed endpoints of the same kind.
        allowed: String,
    },
    #[error(transparent)]
    Endpoint(#[from] GrantError),
    /// A complete failure, as when the leader refuses a call or a connector's guest code fails.
    #[error("{}", .0.message)]
    Refused(Box<Failure>),
    /// No leader has answered a call.
    #[error("the leading JobManager is not available: {0}")]
    NoLeader(String),
    /// The text is not an origin.
    #[error("\"{text}\" cannot be allowed as an HTTP origin: {reason}")]
    Origin { text: String, reason: String },
    /// A request failed.
    #[error("a request to {service} failed: {reason}")]
    Request { service: String, reason: String },
    /// No request can be made for a record.
    #[error("cannot build a request to {service} from a record: {reason}")]
    BadRow {
        service: String,
        /// What is wrong with the record.
        reason: String,
    },
    /// The rows restored from a checkpoint cannot be read.
    #[error("cannot read the rows of in-flight requests from the checkpoint")]
    BadSnapshot,
    /// A service refuses, cannot be reached or sends a wrong response.
    #[error("{message}")]
    Service {
        /// Which service, and what is wrong.
        message: String,
        remedy: &'static str,
    },
    /// A storage service refuses access to a path. Other paths may still be accessible.
    #[error("{message}")]
    Denied { message: String, remedy: &'static str },
    /// No client receives the rows of a `collect` sink.
    #[error("cannot deliver the rows of the \"collect\" sink: {reason}")]
    CollectClosed { reason: String },
    /// The process is shutting down.
    #[error("a file operation was interrupted")]
    Interrupted,
}

impl ConnectorError {
    /// Wraps an error of the operating system.
    pub fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.display().to_string();
        move |source| Self::Io { action, path, source }
    }

    /// Returns the error of a source that cannot tell the columns of its input.
    pub fn no_schema(reason: impl std::fmt::Display) -> Self {
        Self::Service {
            message: format!("the table has no columns, and {reason}"),
            remedy: "declare the columns, as in (id BIGINT, name STRING)",
        }
    }

    /// Returns an error whose remedy recommends a job option.
    pub fn recommending(code: RemedyCode, message: String, remedy: &str) -> Self {
        Self::Refused(Box::new(Failure::new(FailureKind::Connector, message).with_remedy(remedy).recommending(code)))
    }

    /// Returns the error for a record of a file.
    pub fn bad_record(path: &str, offset: u64, reason: impl Into<String>, remedy: &'static str) -> Self {
        Self::BadRecord { path: path.to_owned(), line: None, offset, reason: reason.into(), remedy }
    }

    /// Returns the error for a record of a file that violates its format.
    pub fn malformed(path: &str, Malformed { position, reason, remedy }: Malformed) -> Self {
        Self::bad_record(path, position, reason, remedy)
    }

    /// Returns what the user can do about the error.
    pub fn remedy(&self) -> Option<String> {
        let remedy = match self {
            Self::UnknownConnector { known, .. } => return Some(format!("use one of {known}")),
            Self::Limit { remedy, .. }
            | Self::BadRecord { remedy, .. }
            | Self::NotText { remedy, .. }
            | Self::Denied { remedy, .. }
            | Self::Service { remedy, .. } => remedy,
            Self::Options { .. } => {
                "correct the connector's options in the application, the SQL table's WITH clause, or the mirror's \
                 --source or --sink; `millrace connectors` lists the options"
            }
            Self::OutsideRoots { .. } => {
                "use files://PATH or a path inside one of these directories, or allow another directory by starting \
                 the cluster with --file-root DIR"
            }
            Self::NotFound { .. } => {
                "check the path: `millrace files ls` lists the files:// paths, and local paths are resolved on the \
                 cluster's machines"
            }
            Self::Path { .. } => "use a different path",
            Self::Io { source, .. } => match source.kind() {
                io::ErrorKind::PermissionDenied => {
                    "give the operating system user that runs the cluster access to this path"
                }
                io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
                    "make sure that the disk has free space, or write to another file system"
                }
                io::ErrorKind::InvalidData => "correct the file, or convert it to UTF-8",
                _ => "check the file system",
            },
            Self::Changed { .. } | Self::FileLost { .. } => {
                "restore the file on every machine that runs the job; or set \"lost-files\" to \"skip\" (SQL: \
                 'source.lost-files') to skip its unread records; or rerun the job from the beginning (for a \
                 materialized table, run ALTER MATERIALIZED TABLE … REFRESH)"
            }
            Self::Header { .. } => {
                "correct the file, or the options \"columns\", \"header\" and \"delimiter\" (SQL: the table's \
                 columns, 'csv.header' and 'csv.field-delimiter')"
            }
            Self::Types { .. } => "declare the stored type, and convert the value in the query or the application",
            Self::Compression { .. } => {
                "check the file with `gzip -t` or `zstd -t`; set \"compression\" to \"none\" if it is not compressed"
            }
            Self::NotGranted { wanted, .. } => return Some(how_to_grant(wanted)),
            Self::Refused(failure) => return failure.remedy.clone(),
            Self::NoLeader(_) => "check `millrace cluster status`, and the cluster's storage",
            Self::Origin { .. } | Self::Endpoint(_) => "write https://HOST or http://HOST:PORT",
            Self::Request { .. } => "check that the service responds; the job resumes from its last checkpoint",
            Self::BadRow { .. } => {
                "correct the placeholders in the URL, or fix or filter out the record before the lookup"
            }
            Self::Timeout { .. } => {
                "check that the service responds; if it is only slow, raise the lookup's timeout or lower its \
                 capacity (SQL: 'lookup.timeout' and 'lookup.capacity'). In an SDK, an HTTP lookup with \"on-failure\" set \
                 to \"emit\" continues instead"
            }
            Self::BadCommittable { .. } | Self::BadSnapshot => {
                "if the uid belonged to another connector, give this one a new uid; otherwise restore the job with the \
                 version of Millrace that took the checkpoint"
            }
            Self::PreparedLost { .. } => {
                "make sure that no other process removes files from the job's output directory; the job resumes from \
                 its checkpoint"
            }
            Self::BadSplit { .. } | Self::Uncommitted { .. } | Self::CollectClosed { .. } | Self::Interrupted => {
                return None;
            }
        };
        Some(remedy.to_owned())
    }
}

fn how_to_grant(wanted: &Grant) -> String {
    let (grant, or_else) = match wanted.is_http() {
        true => (format!("http={wanted}"), ", or start all processes of the cluster with --http-origin"),
        false => (format!("{}={}", wanted.scheme, wanted.authority()), ""),
    };
    format!("use an allowed endpoint, or ask an admin to run `millrace tenant allow TENANT {grant}`{or_else}")
}

impl From<ConnectorError> for Failure {
    fn from(error: ConnectorError) -> Self {
        let kind = match error {
            ConnectorError::Refused(failure) => return *failure,
            // A restart would not help.
            ConnectorError::UnknownConnector { .. }
            | ConnectorError::Options { .. }
            | ConnectorError::Types { .. }
            | ConnectorError::Header { .. } => FailureKind::InvalidApplication,
            ConnectorError::BadSplit { .. }
            | ConnectorError::BadCommittable { .. }
            | ConnectorError::BadSnapshot
            | ConnectorError::Uncommitted { .. }
            | ConnectorError::Interrupted => FailureKind::Internal,
            _ => FailureKind::Connector,
        };
        let failure = Failure::new(kind, error.to_string());
        match error.remedy() {
            Some(remedy) => failure.with_remedy(remedy),
            None => failure,
        }
    }
}
