//! The catalog entries and changes that the SQL planner and the JobManager exchange, as JSON.
//!
//! The JobManager parses no SQL. It passes a tenant's entries to the planner, which answers with the entries that a
//! script uses and the changes that it makes.
//!
//! Invariant: entries are also stored in the metadata log and in the arguments of jobs, so their serialized names never
//! change, and new fields need defaults.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// What a `CREATE` statement defines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ObjectKind {
    Table,
    MaterializedTable,
    View,
    Function,
}

/// What the planner needs to know about one object of the catalog.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// A function's name ends in `()`.
    pub name: String,
    /// The `CREATE` statement. Empty for a table that exists only because a job fills it.
    pub statement: String,
    /// The names of the entries that the statement refers to.
    pub uses: Vec<String>,
    /// Set if the cluster stores the table's rows.
    pub stored: Option<StoredColumns>,
}

/// The columns of a stored table, in the syntax of the `table` sink's options.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredColumns {
    /// The row type.
    pub schema: String,
    /// The columns of the primary key.
    pub key: Vec<String>,
}

/// What is known about the input of a table that is declared without columns. It is stored in the arguments of jobs.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct InputColumns {
    /// The row type.
    pub schema: String,
    /// The columns of the primary key.
    pub key: Vec<String>,
    /// The table options that were inferred from a sample.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub options: Vec<(String, String)>,
    /// The columns that are strings only because no SQL type can hold all their numbers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub text_numbers: Vec<String>,
}

/// What one statement does to the catalog.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CatalogChange {
    /// Creates or replaces a connector table, a view or a function.
    Put(ObjectKind, Entry),
    /// Creates or alters a materialized table.
    Materialize {
        entry: Entry,
        /// The script of the job that fills the table.
        script: String,
        /// The `SET` statements that precede the script, by key.
        settings: BTreeMap<String, String>,
        /// The job's options.
        options: BTreeMap<String, String>,
        /// Whether a changed query waits for `SWAP`.
        #[serde(rename = "held")]
        is_held: bool,
        /// Whether its sources use the declared slots, groups and client ids, instead of their own.
        uses_declared_names: bool,
        /// Whether the user accepts a rebuild that loses or distorts the table's history.
        allows_history_loss: bool,
        /// Whether the table is rebuilt even if its query is unchanged.
        is_refresh: bool,
    },
    /// Drops an object of any kind.
    Drop(String),
    /// Stops the jobs of a materialized table.
    Suspend(String),
    /// Restarts the jobs of a materialized table.
    Resume {
        name: String,
        /// The job options in its `WITH` clause.
        options: BTreeMap<String, String>,
        /// The job options of earlier `SET` statements.
        session_options: BTreeMap<String, String>,
    },
    /// Lets a materialized table's held query replace its current one.
    Swap(String),
}

/// How a script reads and changes the catalog.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct CatalogUse {
    /// The entries without which the script would be planned differently.
    pub used: BTreeSet<String>,
    /// In the order of the statements.
    pub changes: Vec<CatalogChange>,
}

/// The session option with which a user accepts a rebuild that loses or distorts a table's history.
pub const ALLOW_HISTORY_LOSS: &str = "table.rebuild.allow-history-loss";

/// What the rows of a stored table depend on. It is never stored: plans are compared only within one release.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TablePlan {
    /// A digest of the operators, and of the parts of their sources' definitions that can affect a row.
    pub rows: String,
    /// The addresses of servers that can prove their identity. They are not part of `rows`.
    pub addresses: Vec<String>,
    /// The state TTL, which is not part of `rows` either.
    pub ttl_ms: Option<i64>,
    /// One for each input. They are not part of `rows` either.
    pub validations: Vec<Validation>,
    /// Whether the watermark affects the rows, for example by making records late.
    pub uses_watermark: bool,
    /// The names and values of the settings that affect rows only through timing. They are not part of `rows` either.
    pub timing: BTreeSet<(String, String)>,
    pub hazards: BTreeSet<ReplayHazard>,
    /// By uid.
    pub sources: BTreeMap<String, SourceSpec>,
}

/// Which records of an input count as bad, and what becomes of them.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Validation {
    /// What a record needs besides valid values for the used columns.
    pub requirements: BTreeSet<String>,
    /// The options that keep a bad record from stopping the job.
    pub tolerances: BTreeSet<String>,
}

/// Whether the jobs before and after a change skip failed records.
#[derive(Debug, Clone, Copy, Default)]
pub struct Skipping {
    pub before: bool,
    pub after: bool,
}

impl Validation {
    fn keeps_rows_of(&self, earlier: &Self, skipping: Skipping) -> bool {
        if skipping.before || !earlier.tolerances.is_empty() {
            return self == earlier;
        }

        // All records so far were good. A new requirement could only drop some of them, or make a rebuild fail.
        let drops_bad_records = skipping.after || !self.tolerances.is_empty();
        !drops_bad_records || self.requirements.is_subset(&earlier.requirements)
    }
}

/// A native source.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceSpec {
    pub connector: String,
    /// A JSON object.
    pub options: String,
}

/// Why a query gives other rows when it reads its input a second time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ReplayHazard {
    /// It uses processing time or the current time.
    Clock,
    /// It uses the times or the earlier versions of a database's rows, which a snapshot lacks.
    ChangeHistory,
    /// It has a lookup join.
    Lookup,
    /// It draws random values.
    Random,
}

impl TablePlan {
    /// Returns whether this plan would alter none of the rows of an earlier one, provided it reads the same servers.
    pub fn keeps_rows_of(&self, earlier: &Self, skipping: Skipping) -> bool {
        let mut inputs = self.validations.iter().zip(&earlier.validations);
        let keeps_records = inputs.all(|(new, old)| new.keeps_rows_of(old, skipping));

        // A longer TTL would bring back what the earlier plan has forgotten.
        self.rows == earlier.rows
            && keeps_records
            && self.ttl_ms.unwrap_or(i64::MAX) <= earlier.ttl_ms.unwrap_or(i64::MAX)
    }
}
