//! Runs the changes of a part on the server.

use std::collections::{HashMap, HashSet};
use std::iter::repeat_n;

use millrace_connector_api::{DataCounter, TaskLog};

use super::options::Rejected;
use super::part::{Change, Part};
use super::repairs::{self, MATCH_SOURCE};
use super::statement::Action;
use super::table_errors::in_statement;
use super::target::MISFIT;
use crate::catalog::{Table, TableName};
use crate::client::{Connection, Encoding, Outcome, Pipeline, number_array};
use crate::error::{Error, Result, ServerError, shortened};
use crate::from_json::text_array;
use crate::types::Kinds;

/// Number of changes between two savepoints, if rejected ones are skipped.
const CHANGES_PER_SAVEPOINT: usize = 500;

/// The server answers at least this often, so that slow statements do not pass for silence.
const CHANGES_PER_ANSWER: usize = 32;

/// Rows that follow each other share a statement with about this many values.
const VALUES_PER_STATEMENT: usize = 256;

/// This many rows that follow each other are worth a `COPY`.
const COPIED_ROWS_MIN: usize = 100;

/// What to do about a row that a checkpoint has, so that no new code can change it.
const STUCK: &str = "a checkpoint already has this row, so a change of the job's code does not remove it. Fix the \
                     target table so that the job can resume; or run the job from its checkpoint with \
                     rejected = \"skip\" (SQL: 'sink.rejected' = 'skip')";

/// What to do if such a row is appended although its key exists.
const STUCK_AT_DUPLICATE: &str = "to update the existing row, set \"key\" (SQL: declare a PRIMARY KEY), and deploy the \
                                  job again or run it from its checkpoint. To drop the new row, set rejected = \"skip\" \
                                  (SQL: 'sink.rejected' = 'skip') instead";

const UNIQUE_VIOLATION: &str = "23505";

/// What happens to changes that fail.
#[derive(Clone, Copy)]
pub struct Rules<'a> {
    pub rejected: Rejected,
    /// Whether the changes may have been applied before, so that a missing row is no fault.
    pub may_repeat: bool,
    /// Whether a checkpoint has the changes.
    pub is_staged: bool,
    /// Whether a failure pauses its table instead of failing the job.
    pub pauses_tables: bool,
    /// The tables whose rows only the source may change. With `None`, the actions of foreign keys are not checked.
    pub mirrored: Option<&'a HashSet<TableName>>,
    pub combining: Combining,
    /// The sink's option `key`.
    pub key: &'a [String],
    pub log: &'a dyn TaskLog,
}

impl Rules<'_> {
    fn is_mirror(self) -> bool {
        self.pauses_tables || self.mirrored.is_some()
    }
}

/// Which rows may share a statement. If such a statement fails, the transaction is repeated with the next way.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Combining {
    /// Also upserts are copied, in the hope that their rows are new. That is three times as fast.
    NewRows,
    AnyRows,
    Never,
}

/// A part whose statements the server has prepared.
pub struct Prepared<'a> {
    pub connection: &'a mut Connection,
    pub part: &'a Part<'a>,
    /// The SQL of each statement.
    texts: Vec<String>,
    /// For each statement, the number of rows that its second form takes; 1 if it has none.
    combined: Vec<usize>,
    /// The part's tables as they are now, by the names in its statements.
    pub tables: HashMap<&'a TableName, Table>,
    /// The table that errors name for each statement. The statement itself may write to a snapshot table.
    pub targets: Vec<TableName>,
}

impl<'a> Prepared<'a> {
    pub async fn new(connection: &'a mut Connection, kinds: &mut Kinds, part: &'a Part<'a>) -> Result<Self> {
        let names: Vec<TableName> = part.statements.iter().map(|statement| statement.table.clone()).collect();
        let found = part.statements.iter().zip(Table::find_all(connection, kinds, &names).await?);
        let tables: HashMap<_, _> = found.filter_map(|(statement, table)| Some((&statement.table, table?))).collect();

        let mut texts = Vec::new();
        let mut pipeline = Pipeline::default();
        // The position in the part of each statement in the pipeline.
        let mut positions = Vec::new();
        let mut combined = Vec::new();
        let mut longest_runs = vec![0; part.statements.len()];
        for run in runs(&part.changes) {
            longest_runs[run[0].statement] = run.len().max(longest_runs[run[0].statement]);
        }
        for (at, statement) in part.statements.iter().enumerate() {
            let Some(table) = tables.get(&statement.table) else {
                let message = format!("there is no table {:?}", statement.table.to_string());
                return Err(in_statement(at, Error::unusable(message, "create the table (`millrace mirror resync`)")));
            };
            texts.push(statement.sql(table, 1).map_err(|error| in_statement(at, error))?);
            positions.push(at);
            pipeline.prepare(&statement_name(at, false), &with_types(&texts[at], table))?;
            let rows = statement.combined_width(table).map(|width| VALUES_PER_STATEMENT.div_ceil(width));
            combined.push(rows.filter(|rows| *rows <= longest_runs[at]).unwrap_or(1));
            if combined[at] > 1 {
                positions.push(at);
                pipeline
                    .prepare(&statement_name(at, true), &with_types(&statement.sql(table, combined[at])?, table))?;
            }
        }

        let Outcome { parsed, error, .. } = connection.run(pipeline).await?;
        match (error, positions.get(parsed)) {
            (Some(error), Some(at)) => Err(in_statement(*at, Error::Server(error))),
            (Some(error), None) => Err(Error::Server(error)),
            (None, _) => Ok(Self { connection, part, texts, combined, tables, targets: names }),
        }
    }

    /// Has the server parse the values, without changing a row.
    pub async fn check(mut self, is_mirror: bool) -> Result<()> {
        let changes = &self.part.changes;
        self.connection.execute("SAVEPOINT millrace").await?;
        if self.run_combined(changes, None).await?.0.error.is_none() {
            return Ok(());
        }

        self.connection.execute("ROLLBACK TO millrace").await?;
        let Outcome { bound, error, .. } = self.run(changes, false).await?;
        error.map_or(Ok(()), |error| Err(self.refused(changes.get(bound), error, is_mirror, MISFIT)))
    }

    /// Applies changes of the part within the connection's transaction.
    pub async fn apply(&mut self, changes: &[Change<'_>], rules: Rules<'_>) -> Result<()> {
        if rules.rejected == Rejected::Skip {
            return self.apply_or_skip(changes, rules).await;
        }
        if rules.combining == Combining::Never {
            self.combined.fill(1);
        }
        let (Outcome { changed, error, .. }, sizes) = self.run_combined(changes, Some(rules.combining)).await?;
        let is_combined = sizes.get(changed.len()) > Some(&1);
        let changed: Vec<u64> = changed.into_iter().zip(sizes).flat_map(|(rows, size)| repeat_n(rows, size)).collect();
        let stuck = if rules.is_mirror() { MATCH_SOURCE } else { STUCK };
        match error {
            Some(error) if is_combined && !error.is_conflict() => return Err(Error::InCombinedRows(error)),
            Some(error) => {
                let change = changes.get(changed.len());
                let action = change.map(|change| &self.part.statements[change.statement].action);
                let remedy = match action {
                    _ if !rules.is_staged => MISFIT,
                    Some(Action::Insert { .. }) if error.code == UNIQUE_VIOLATION => STUCK_AT_DUPLICATE,
                    _ => STUCK,
                };
                return Err(self.refused(change, error, rules.is_mirror(), remedy));
            }
            None => {}
        }
        let mut faults = self.without_row(changes, &changed);
        if rules.may_repeat {
            faults.by_ref().for_each(|(_, fault)| {
                rules.log.line(&format!("skipped a change that may already have been applied: {fault}"))
            });
        }
        faults.next().map_or(Ok(()), |(at, fault)| Err(in_statement(at, Error::unusable(fault, stuck))))
    }

    async fn apply_or_skip(&mut self, mut rest: &[Change<'_>], rules: Rules<'_>) -> Result<()> {
        let log = rules.log;

        // A deferred constraint would fail the commit, where no row can be skipped.
        self.connection.execute("SET CONSTRAINTS ALL IMMEDIATE").await?;
        let mut count = CHANGES_PER_SAVEPOINT;
        while !rest.is_empty() {
            let changes = &rest[..count.min(rest.len())];
            self.connection.execute("SAVEPOINT millrace").await?;
            let Outcome { changed, error, .. } = self.run(changes, true).await?;
            let Some(error) = error else {
                self.connection.execute("RELEASE millrace").await?;
                for (_, fault) in self.without_row(changes, &changed) {
                    log.line(&format!("skipped: {fault}"));
                    log.count(DataCounter::RejectedOutput, "", 1);
                }
                (rest, count) = (&rest[changes.len()..], CHANGES_PER_SAVEPOINT);
                continue;
            };
            if !error.is_about_row() || changed.len() >= changes.len() {
                return Err(self.refused(changes.get(changed.len()), error, rules.is_mirror(), MISFIT));
            }
            self.connection.execute("ROLLBACK TO millrace; RELEASE millrace").await?;
            if changed.is_empty() {
                log.line(&format!("skipped: {}", self.describe(&rest[0], &error.to_string())));
                log.count(DataCounter::RejectedOutput, "", 1);
                rest = &rest[1..];
            } else {
                count = changed.len();
            }
        }
        Ok(())
    }

    /// Runs changes, or without `combining` only binds them. Also returns the number of rows in each statement.
    async fn run_combined(
        &mut self,
        changes: &[Change<'_>],
        combining: Option<Combining>,
    ) -> Result<(Outcome, Vec<usize>)> {
        let mut pipeline = Pipeline::default();
        let mut sizes = Vec::new();
        for run in runs(changes) {
            let at = run[0].statement;
            if let Some(sql) = combining.and_then(|combining| self.copy_sql(run, combining)) {
                pipeline.copy(&sql, run.iter().map(|change| &change.values[..]))?;
                sizes.push(run.len());
                continue;
            }
            let whole = run.chunks_exact(self.combined[at]);
            for rows in whole.clone().chain(whole.remainder().chunks(1)) {
                let values: Vec<_> = rows.iter().flat_map(|row| row.values.iter().copied()).collect();
                pipeline.bind(&statement_name(at, rows.len() > 1), &values, Encoding::Text)?;
                if combining.is_some() {
                    pipeline.execute()?;
                }
                sizes.push(rows.len());
                if sizes.len() % CHANGES_PER_ANSWER == 0 {
                    pipeline.flush();
                }
            }
        }
        Ok((self.connection.run(pipeline).await?, sizes))
    }

    fn copy_sql(&self, run: &[Change<'_>], combining: Combining) -> Option<String> {
        if run.len() < COPIED_ROWS_MIN || combining == Combining::Never {
            return None;
        }
        let statement = &self.part.statements[run[0].statement];
        statement.copy_sql(self.tables.get(&statement.table)?, combining == Combining::NewRows)
    }

    async fn run(&mut self, changes: &[Change<'_>], executes: bool) -> Result<Outcome> {
        let mut pipeline = Pipeline::default();
        for (number, change) in (1..).zip(changes) {
            pipeline.bind(&statement_name(change.statement, false), &change.values, Encoding::Text)?;
            if executes {
                pipeline.execute()?;
            }
            if number % CHANGES_PER_ANSWER == 0 {
                pipeline.flush();
            }
        }
        self.connection.run(pipeline).await
    }

    /// Describes the changes that had to find a row, and have not, each with the position of its statement.
    fn without_row(&self, changes: &[Change<'_>], changed: &[u64]) -> impl Iterator<Item = (usize, String)> {
        let fault = |change: &Change<'_>| {
            let statement = &self.part.statements[change.statement];
            let fault = statement.fault_without_row(self.tables.get(&statement.table)?)?;
            Some((change.statement, self.describe(change, fault)))
        };
        changes.iter().zip(changed).filter(|(_, rows)| **rows == 0).filter_map(move |(change, _)| fault(change))
    }

    /// Explains why the server has refused a change. A mirror gets its own advice instead of `remedy`.
    fn refused(&self, change: Option<&Change<'_>>, error: ServerError, is_mirror: bool, remedy: &'static str) -> Error {
        let Some(change) = change else { return Error::Server(error) };
        let error = if !error.is_about_row() {
            Error::Server(error)
        } else if is_mirror && let Some(sql) = self.repair_sql(change, &error) {
            repairs::refusal(&self.targets[change.statement], &error, &sql)
        } else {
            Error::unusable(self.describe(change, &error.to_string()), if is_mirror { MATCH_SOURCE } else { remedy })
        };
        in_statement(change.statement, error)
    }

    fn repair_sql(&self, change: &Change<'_>, error: &ServerError) -> Option<String> {
        let statement = &self.part.statements[change.statement];
        repairs::drop_constraint(&self.targets[change.statement], error)
            .or_else(|| repairs::add_enum_values(self.tables.get(&statement.table)?, statement, &change.values))
    }

    fn describe(&self, change: &Change<'_>, reason: &str) -> String {
        let table = &self.targets[change.statement];
        let values = shortened(&serde_json::json!(change.values).to_string());
        if *table != self.part.statements[change.statement].table {
            return format!("the snapshot of {table} failed: {reason}. The values were {values}");
        }

        let sql = shortened(&self.texts[change.statement]);
        format!("a change of {table} failed: {reason}. The statement was {sql} with {values}")
    }
}

/// Makes a part upsert its rows by the sink's key. It may have been staged by an earlier version of the job, which had no
/// key or another one, and has failed for that reason.
pub async fn adopt_key(
    connection: &mut Connection,
    kinds: &mut Kinds,
    part: &mut Part<'_>,
    key: &[String],
) -> Result<()> {
    for statement in &mut part.statements {
        let Some(columns) = statement.columns_to_upsert_by(key) else { continue };
        let table = Table::find_exactly(connection, kinds, &statement.table).await?;
        // The earlier version may have written to another table.
        if !table.has_unique_index_on(key) {
            continue;
        }

        let positions = |names: &[String]| names.iter().map(|name| table.position(name)).collect::<Result<Vec<_>>>();
        let upsert = Action::upsert(&table, positions(columns)?, positions(key)?);
        statement.action = upsert.named(|columns| columns.iter().map(|at| table.columns[*at].name.clone()).collect());
    }
    Ok(())
}

/// A pooler may reuse a prepared statement with the same text, whose parameters have the types from before an `ALTER TABLE`.
fn with_types(sql: &str, table: &Table) -> String {
    format!("{sql} /* {} */", number_array(table.columns.iter().map(|column| column.type_oid)))
}

/// The prefix keeps the name apart from those that other clients have left in a pooled session.
fn statement_name(position: usize, is_combined: bool) -> String {
    format!("mr{position}{}", if is_combined { "+" } else { "" })
}

/// Returns the changes that follow each other and have one statement.
pub fn runs<'a>(changes: &'a [Change<'a>]) -> impl Iterator<Item = &'a [Change<'a>]> {
    changes.chunk_by(|one, next| one.statement == next.statement)
}

/// Returns an SQL array with a JSON array of the values of each change.
pub fn values_as_json<'a>(changes: impl IntoIterator<Item = &'a Change<'a>>) -> String {
    let rows: Vec<String> = changes.into_iter().map(|change| serde_json::json!(change.values).to_string()).collect();
    text_array(rows.iter().map(|row| Some(row.as_str())))
}
