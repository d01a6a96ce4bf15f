//! Plans the statements of a script, one after the other. A script is one job: all its `INSERT`s, or one `SELECT`.

mod alter;
mod answers;
mod declarations;
mod inference;
mod job;
mod materialized;
mod outcome;
mod passwords;
mod persistent;
mod persistent_statements;
mod printing;
mod shadowing;

use std::collections::BTreeMap;

use millrace::Environment;
pub use millrace_sql_catalog::{CatalogChange, CatalogUse, Entry, StoredColumns};
use sql_syntax::ast::{Located, ObjectKind, Statement};
use sql_syntax::{Position, Result, parse};

use crate::catalog::{Catalog, entry_name};
use crate::error::{File, SqlError};
use crate::lower::Graph;
use crate::session::Session;
use inference::Inference;
use job::Job;
pub use outcome::Outcome;
use persistent::Persistent;
use persistent_statements::{PersistentStatement, subject};

/// Maximum size of all files together.
const TEXT_BYTES_MAX: usize = 1024 * 1024;

#[derive(Debug, Clone, Default)]
pub struct Options {
    /// The folder of relative paths.
    pub folder: Option<String>,
    /// The values of `${name}` in string literals.
    pub variables: Vec<(String, String)>,
    /// The tenant's catalog, if the script may use it.
    pub catalog: Option<Vec<Entry>>,
    /// Whether the first file repeats what earlier scripts of a session have declared.
    pub continues: bool,
    /// The schemas that [errors](SqlError::unknown_schema) have asked for, by the options of their connectors.
    pub schemas: BTreeMap<String, StoredColumns>,
}

pub struct Script {
    pub outcome: Outcome,
    /// The text of `EXPLAIN`.
    pub plan: String,
    pub is_bounded: bool,
    /// The options of `SET` that are for the cluster.
    pub job_options: Vec<(String, String)>,
    /// The paths of the tables that the job reads or writes.
    pub paths: Vec<String>,
    /// The statements that leave a later script with the tables, views, functions and options that this one has at its end.
    pub declarations: String,
    pub warnings: Vec<String>,
    /// Set if the script says `USE CATALOG millrace`.
    pub catalog: Option<CatalogUse>,
    /// Whether it is a query on stored tables.
    pub reads_stored: bool,
    graph: Graph,
}

impl Script {
    pub fn build(&self, env: &Environment) -> millrace::Result<()> {
        if !matches!(self.outcome, Outcome::Query { .. } | Outcome::Insert) {
            return Err(millrace::Error::msg("the script starts no job; end it with INSERT INTO or SELECT"));
        }
        self.graph.build(env);
        Ok(())
    }
}

pub fn plan(files: &[File], options: &Options) -> std::result::Result<Script, SqlError> {
    let mut persistent = Persistent::new(files, options.catalog.as_deref());
    let mut inference = Inference { schemas: &options.schemas, unknown: None };
    plan_statements(files, options, &mut persistent, &mut inference).map_err(|error| SqlError {
        unknown_schema: inference.unknown.map(Box::new),
        ..SqlError::new(&persistent.files, error)
    })
}

fn plan_statements(
    files: &[File],
    options: &Options,
    persistent: &mut Persistent,
    inference: &mut Inference<'_>,
) -> Result<Script> {
    if files.iter().map(|file| file.text.len()).sum::<usize>() > TEXT_BYTES_MAX {
        return Position::default()
            .fail("the script is larger than 1 MiB; move inline data into a file, and read it as a table");
    }
    let mut catalog = Catalog { folder: options.folder.clone(), ..Catalog::default() };
    let mut session = Session::default();
    let mut job = Job::default();
    let mut answer = None;
    let mut declarations = String::new();
    for (number, file) in files.iter().enumerate() {
        for Located { at, end, mut statement, is_temporary } in parse(number, &file.text, &options.variables)? {
            catalog.keeps_conditions = session.keeps_conditions;
            answer = answers::answer(at, &statement, &catalog, &session)?;
            let is_persistent = is_persistent(at, &statement, is_temporary, &catalog)?;
            // A session keeps the columns that it has got, and does not ask again.
            let completed = inference.complete(&mut statement, &catalog, is_persistent, is_temporary)?;
            let temporary = if is_temporary { "TEMPORARY " } else { "" };
            let completed = completed.map(|table| format!("CREATE OR REPLACE {temporary}{}", printing::table(table)));
            let text = completed.as_deref().unwrap_or(file.text[at.offset..end].trim_end());
            // The text may end in a comment.
            let ending = match statement {
                _ if is_persistent => None,
                Statement::CreateTable { has_data: true, .. } => Some("\nWITH NO DATA;\n"),
                Statement::Inserts(_) | Statement::Query(_) | Statement::NoEffect => None,
                _ => answer.is_none().then_some("\n;\n"),
            };
            declarations.extend(ending.iter().flat_map(|ending| [text, ending]));
            let subject = subject(&statement).map(|(kind, name)| (kind, name.clone()));
            let insert = match (statement, subject) {
                (statement, Some((kind, name))) if is_persistent => catalog.on_permanent(kind, &name, |catalog| {
                    PersistentStatement { persistent, catalog, session: &session, kind, name: name.clone() }
                        .execute(statement)
                })?,
                (statement, Some((kind, name))) => match catalog.declare(statement, kind, &name, is_temporary) {
                    // Others may have dropped what it uses. That must not end the session.
                    Err(error) if options.continues && number == 0 && persistent.usage.is_some() => {
                        catalog.forget(kind, &name.text);
                        catalog.broken.insert(entry_name(kind, &name.text), error.message);
                        None
                    }
                    declared => declared?,
                },
                (statement, None) => {
                    match statement {
                        Statement::Set(key, value) => session.set(&key, Some(&value))?,
                        Statement::Reset(Some(key)) => session.set(&key, None)?,
                        Statement::Reset(None) => session = Session::default(),
                        Statement::UseCatalog { is_persistent: true } => persistent.open(at, &mut catalog)?,
                        Statement::UseCatalog { is_persistent: false } => catalog.persistent = None,
                        other => job.add(at, &other, &catalog, &session)?,
                    }
                    None
                }
            };
            if let Some(insert) = insert {
                job.add(at, &Statement::Inserts(vec![insert]), &catalog, &session)?;
            }
            persistent.note_lookups(&catalog);
        }
    }
    let (graph, outcome) = job.finish(&catalog);
    Ok(Script {
        outcome: outcome.or(answer).unwrap_or(Outcome::Declared),
        plan: graph.explain(),
        is_bounded: !graph.has_endless_source,
        job_options: session.job_options(),
        paths: graph.paths.clone(),
        declarations,
        warnings: graph.warnings.clone(),
        catalog: persistent.usage.take(),
        reads_stored: graph.stored_input.is_some(),
        graph,
    })
}

/// Returns whether a statement changes the tenant's catalog. `ALTER` and `DROP` are about what their name means now.
fn is_persistent(at: Position, statement: &Statement, is_temporary: bool, catalog: &Catalog) -> Result<bool> {
    let Some((kind, name)) = subject(statement) else { return Ok(false) };
    let is_change = matches!(statement, Statement::AlterTable { .. } | Statement::Drop { .. });
    match (&catalog.persistent, kind) {
        (None, ObjectKind::MaterializedTable) => {
            at.fail("a materialized table needs the persistent catalog; run USE CATALOG millrace first")
        }
        (persistent, _) => Ok(persistent.is_some() && !is_temporary && !(is_change && catalog.has(kind, &name.text))),
    }
}
