//! Plans the statements of a script in order. A script is at most one job: all its `INSERT`s, or one `SELECT`.
//!
//! Planning has no side effects and keeps no state. Changes to the tenant's catalog are returned for the JobManager to
//! apply, and an interactive session replays its [declarations](Script::declarations) before each new statement.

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
mod repeating;
mod shadowing;

use std::collections::BTreeMap;

use millrace::Environment;
use millrace_formats::sample::SampledFile;
pub use millrace_sql_catalog::{CatalogChange, CatalogUse, Entry, InputColumns, StoredColumns, TablePlan};
use sql_syntax::ast::{Insert, Located, ObjectKind, Statement};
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
use repeating::Scope;

/// Maximum size of all files together.
const TEXT_BYTES_MAX: usize = 1024 * 1024;

/// The planner's input besides the script's text.
#[derive(Debug, Clone, Default)]
pub struct Options {
    /// The base directory of relative paths.
    pub folder: Option<String>,
    /// The values of `${name}` in string literals.
    pub variables: Vec<(String, String)>,
    /// The tenant's catalog, if the script may use it.
    pub catalog: Option<Vec<Entry>>,
    /// Whether the first file replays the declarations of an interactive session.
    pub continues: bool,
    /// The version of a materialized table whose sources get their own positions.
    pub input_owner: Option<String>,
    /// The schemas that [errors](SqlError::unknown_schema) have asked for, by the options of their connectors.
    pub schemas: BTreeMap<String, InputColumns>,
    /// A sample of the first input whose schema is missing, if that input has only text.
    pub sample: Option<Vec<SampledFile>>,
}

/// A planned script.
pub struct Script {
    pub outcome: Outcome,
    /// The text of `EXPLAIN`.
    pub plan: String,
    /// Whether all sources are bounded, so that the job finishes by itself.
    pub is_bounded: bool,
    /// The options of `SET` that are for the cluster.
    pub job_options: Vec<(String, String)>,
    /// The paths of the tables that the job reads or writes.
    pub paths: Vec<String>,
    /// Statements that recreate this script's tables, views, functions and options in a later script.
    pub declarations: String,
    pub warnings: Vec<String>,
    /// The accumulators of the data warnings that the plans of its job and its materialized tables raise.
    pub data_warnings: Vec<String>,
    /// Set if the script says `USE CATALOG millrace`.
    pub catalog: Option<CatalogUse>,
    /// Whether it is a query on stored tables.
    pub reads_stored: bool,
    /// Set if the job does nothing but fill one stored table.
    pub table_plan: Option<TablePlan>,
    /// Whether its answer lists materialized tables. Only the JobManager can add their status.
    pub lists_materialized: bool,
    graph: Graph,
}

impl Script {
    /// Adds the job's operators to an environment. Fails if the script has no job.
    pub fn build(&self, env: &Environment) -> millrace::Result<()> {
        if !matches!(self.outcome, Outcome::Query { .. } | Outcome::Insert) {
            return Err(millrace::Error::msg("the script starts no job; end it with INSERT INTO or SELECT"));
        }
        self.graph.build(env);
        Ok(())
    }
}

/// Plans the files as one script, and stops at the first error.
pub fn plan(files: &[File], options: &Options) -> std::result::Result<Script, SqlError> {
    let mut planner = ScriptPlanner::new(files, options);
    if let Err(error) = planner.plan_files(files) {
        let unknown_schema = planner.inference.unknown.map(Box::new);
        let inferred_schema = planner.inference.inferred.map(Box::new);
        return Err(SqlError { unknown_schema, inferred_schema, ..SqlError::new(&planner.persistent.files, error) });
    }
    Ok(planner.finish())
}

/// The state that one statement leaves for the next.
struct ScriptPlanner<'a> {
    options: &'a Options,
    catalog: Catalog,
    persistent: Persistent,
    session: Session,
    inference: Inference<'a>,
    job: Job,
    /// The result of the latest statement, if that was `EXPLAIN`, `SHOW` or `DESCRIBE`.
    answer: Option<Outcome>,
    lists_materialized: bool,
    declarations: String,
}

impl<'a> ScriptPlanner<'a> {
    fn new(files: &[File], options: &'a Options) -> Self {
        Self {
            options,
            catalog: Catalog { folder: options.folder.clone(), ..Catalog::default() },
            persistent: Persistent::new(files, options.catalog.as_deref()),
            session: Session::default(),
            inference: Inference {
                schemas: &options.schemas,
                sample: options.sample.as_deref(),
                unknown: None,
                inferred: None,
            },
            job: Job::default(),
            answer: None,
            lists_materialized: false,
            declarations: String::new(),
        }
    }

    fn plan_files(&mut self, files: &[File]) -> Result<()> {
        let text_bytes: usize = files.iter().map(|file| file.text.len()).sum();
        if text_bytes > TEXT_BYTES_MAX {
            return Position::default()
                .fail("the script is larger than 1 MiB; move inline data into a file, and read it as a table");
        }

        for (number, file) in files.iter().enumerate() {
            for statement in parse(number, &file.text, &self.options.variables)? {
                self.plan_statement(file, statement)?;
            }
            // A session has already shown the warnings about the declarations that it replays.
            if self.options.continues && number == 0 {
                self.catalog.warnings.get_mut().clear();
            }
        }
        Ok(())
    }

    fn plan_statement(&mut self, file: &File, located: Located) -> Result<()> {
        let Located { at, end, mut statement, mut is_temporary } = located;
        self.catalog.keeps_conditions = self.session.keeps_conditions;
        self.lists_materialized = matches!(statement, Statement::Show(ObjectKind::MaterializedTable));
        self.answer = answers::answer(at, &statement, &self.catalog, &self.session)?;
        let mut is_persistent = is_persistent(at, &statement, is_temporary, &self.catalog)?;

        // A session remembers inferred columns, so that it does not infer them again for every statement.
        let text = match self.inference.complete(&mut statement, &self.catalog, is_persistent, is_temporary)? {
            Some(table) => {
                let temporary = if is_temporary { "TEMPORARY " } else { "" };
                &format!("CREATE OR REPLACE {temporary}{}", printing::table(table))
            }
            None => file.text[at.offset..end].trim_end(),
        };
        if is_persistent
            && self.persistent.resolve_repetition(&mut statement, &self.catalog, &self.session)? == Scope::Script
        {
            is_persistent = false;
            is_temporary = true;
        }
        if !is_persistent && self.answer.is_none() {
            self.record_declaration(&statement, text);
        }

        if let Some(insert) = self.execute(at, statement, is_persistent, is_temporary)? {
            self.job.add(at, &Statement::Inserts(vec![insert]), &self.catalog, &self.session)?;
        }
        self.persistent.record_lookups(&self.catalog);
        Ok(())
    }

    /// Keeps a statement for replay, if later statements can depend on it.
    fn record_declaration(&mut self, statement: &Statement, text: &str) {
        // The ending starts a new line, because the text may end in a comment.
        let ending = match statement {
            Statement::Inserts(_) | Statement::Query(_) | Statement::NoEffect => return,
            // Replaying CREATE TABLE AS must not fill the table again.
            Statement::CreateTable { has_data: true, .. } => "\nWITH NO DATA;\n",
            _ => "\n;\n",
        };
        self.declarations.extend([text, ending]);
    }

    /// Applies a statement. For `CREATE TABLE AS`, returns the `INSERT` that fills the table.
    fn execute(
        &mut self,
        at: Position,
        statement: Statement,
        is_persistent: bool,
        is_temporary: bool,
    ) -> Result<Option<Insert>> {
        let Self { catalog, persistent, session, .. } = self;
        let Some((kind, name)) = subject(&statement) else {
            match statement {
                Statement::Set(key, value) => session.set(&key, Some(&value))?,
                Statement::Reset(Some(key)) => session.set(&key, None)?,
                Statement::Reset(None) => *session = Session::default(),
                Statement::UseCatalog { is_persistent: true } => persistent.open(at, catalog)?,
                Statement::UseCatalog { is_persistent: false } => catalog.persistent = None,
                other => self.job.add(at, &other, catalog, session)?,
            }
            return Ok(None);
        };

        let name = name.clone();
        if is_persistent {
            return catalog.on_permanent(kind, &name, |catalog| {
                PersistentStatement { persistent, catalog, session, kind, name: name.clone() }.execute(statement)
            });
        }

        let is_replayed = self.options.continues && at.file == 0;
        match catalog.declare(statement, kind, &name, is_temporary) {
            // Someone may have dropped a catalog entry that this declaration uses. That must not end the session.
            Err(error) if is_replayed && persistent.usage.is_some() => {
                catalog.forget(kind, &name.text);
                catalog.broken.insert(entry_name(kind, &name.text), error.message);
                Ok(None)
            }
            result => result,
        }
    }

    fn finish(self) -> Script {
        let (graph, outcome, table_plan) = self.job.finish(&self.catalog, self.options.input_owner.as_deref());
        let of_binding = Vec::from_iter(self.catalog.warnings.take());
        Script {
            lists_materialized: self.lists_materialized && outcome.is_none(),
            outcome: outcome.or(self.answer).unwrap_or(Outcome::Declared),
            plan: graph.explain(),
            is_bounded: !graph.has_endless_source,
            job_options: self.session.job_options(),
            paths: graph.paths.clone(),
            declarations: self.declarations,
            warnings: [self.persistent.warnings, of_binding, graph.warnings.clone()].concat(),
            data_warnings: self.persistent.data_warnings.union(&graph.data_warnings).cloned().collect(),
            catalog: self.persistent.usage,
            reads_stored: graph.stored_input.is_some(),
            table_plan,
            graph,
        }
    }
}

/// Returns whether a statement changes the tenant's catalog, as opposed to the script's own objects.
fn is_persistent(at: Position, statement: &Statement, is_temporary: bool, catalog: &Catalog) -> Result<bool> {
    let Some((kind, name)) = subject(statement) else { return Ok(false) };
    if catalog.persistent.is_none() {
        if kind == ObjectKind::MaterializedTable {
            return at.fail("a materialized table needs the persistent catalog; run USE CATALOG millrace first");
        }
        return Ok(false);
    }

    // ALTER and DROP apply to the object that the name currently resolves to.
    let is_change = matches!(statement, Statement::AlterTable { .. } | Statement::Drop { .. });
    let changes_own_object = is_change && catalog.has(kind, &name.text);
    Ok(!is_temporary && !changes_own_object)
}
