//! SQL statements and their results. Millrace extensions.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::state::JsonText;

/// The body of `POST /sql/check`, `/sql/run` and `/sql/query`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct SqlRequest {
    /// A script: declarations, followed by one query or by inserts.
    pub statement: String,
    /// What errors call the script, such as the name of its file.
    pub name: Option<String>,
    /// Statements that come before the script, such as `USE CATALOG millrace`.
    pub declarations: Option<String>,
    /// The values of `${name}` in string literals.
    pub variables: Option<BTreeMap<String, String>>,
    /// The folder to which the paths of tables are relative.
    pub folder: Option<String>,
    /// The id of an uploaded bundle, whose components `CREATE FUNCTION` may name.
    pub functions: Option<String>,
    /// The default parallelism of operators.
    pub parallelism: Option<u32>,
    /// Options of the run. They override those that the script sets.
    pub options: Option<BTreeMap<String, String>>,
    /// The job's id. With one, a repeated request starts only one job.
    pub jobid: Option<String>,
    /// A query is cancelled if nobody asks for its changes for this long. One minute by default.
    pub idle_timeout_ms: Option<u64>,
}

/// What running a script does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SqlOutcome {
    /// The script has a mistake.
    Error,
    /// It only creates, drops or sets something, until the end of the session.
    Declared,
    /// It changes the tenant's catalog, and does nothing else.
    Catalog,
    /// It ends with `EXPLAIN`, `SHOW` or `DESCRIBE`, and the description has the rows.
    Answer,
    /// Its rows go to the client. They come from a job, unless it reads stored tables.
    Query,
    /// It starts a job that writes to tables.
    Insert,
}

/// What the planner makes of a script.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct SqlDescription {
    pub outcome: SqlOutcome,
    pub error: Option<SqlError>,
    /// The columns of a query or an answer.
    pub columns: Vec<SqlColumn>,
    /// The types of further values at the end of a query's rows, which are only for `order`.
    #[serde(default)]
    pub sort_types: Vec<String>,
    /// The rows of an answer.
    pub rows: Vec<Vec<String>>,
    /// The plan, as `EXPLAIN` shows it.
    pub plan: String,
    /// Whether all inputs end.
    pub bounded: bool,
    /// Whether a query takes back rows.
    pub updating: bool,
    /// The order in which the client should show a query's rows.
    pub order: Vec<SqlOrder>,
    /// If set, the query's table is final once it has this many rows.
    pub limit: Option<u64>,
    /// The options of the run that the script sets.
    pub options: BTreeMap<String, String>,
    /// The script's statements, also if it has a mistake.
    #[serde(default)]
    pub statements: Vec<String>,
    /// Whether the last statement lacks its semicolon, or a comment its end.
    #[serde(default)]
    pub unfinished: bool,
    /// The `declarations` for a later script that continues this one.
    #[serde(default)]
    pub declarations: Option<String>,
    /// Whether running the script changes the tenant's catalog, whatever its outcome is.
    #[serde(default)]
    pub changes_catalog: bool,
    /// What may go wrong when the script runs.
    #[serde(default)]
    pub warnings: Vec<String>,
}

/// A mistake in a script.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SqlError {
    /// The script's name, or `declarations`.
    pub file: String,
    /// Counted from 1.
    pub line: u32,
    /// In characters, counted from 1.
    pub column: u32,
    pub message: String,
    /// The line, with a caret below the mistake.
    pub excerpt: String,
}

impl std::fmt::Display for SqlError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}:{}: {}\n{}", self.file, self.line, self.column, self.message, self.excerpt)
    }
}

/// A column of a result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SqlColumn {
    pub name: String,
    /// Its type, such as `DECIMAL(10, 2)`.
    #[serde(rename = "type")]
    pub type_name: String,
}

/// A key of `ORDER BY`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct SqlOrder {
    /// The column's position, counted from 0.
    pub column: u32,
    pub descending: bool,
    pub nulls_first: bool,
}

/// The response to `POST /sql/run`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SqlStarted {
    pub description: SqlDescription,
    /// The job of a query or of inserts.
    pub jobid: Option<String>,
    pub warnings: Vec<String>,
    /// The result of a query on stored tables, in its order. Each row is the text of a JSON array.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rows: Option<Vec<String>>,
}

/// The response to `POST /sql/query`.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct SqlResult {
    pub columns: Vec<SqlColumn>,
    /// Each is an array with a value for each column.
    pub rows: Vec<JsonText>,
    /// A notice for each table of the query that is not up to date, and for each of its data warnings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// Changes of a query's table, as `GET /jobs/:jobid/changes` returns them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SqlChanges {
    /// JSON texts with the removed row as `before` and the added row as `after`; either may be missing. They are texts
    /// so that no client rounds their numbers by accident.
    pub changes: Vec<String>,
    /// The position to request next.
    pub next: u64,
    /// Whether the table is final: the job has finished, and these were its last changes.
    pub end: bool,
}
