//! Lets a script run a second time, although its first run has put its definitions into the catalog.
//!
//! Invariant: a plain `CREATE` never changes the text of a stored definition, except for the comments of inference.

use sql_syntax::Result;
use sql_syntax::ast::{ObjectKind, OnConflict, Statement};

use super::persistent::Persistent;
use super::persistent_statements::subject;
use super::printing;
use crate::catalog::{Catalog, entry_name};
use crate::plan::{TEXT_NUMBER_COMMENT, resolve_paths};
use crate::session::Session;

/// Where a statement applies.
#[derive(PartialEq, Eq)]
pub(super) enum Scope {
    Catalog,
    /// As if it said `TEMPORARY`.
    Script,
}

/// Returns the text that a `CREATE` would store. `CREATE TABLE AS` has none, because repeating it writes rows.
fn stored_text(statement: &Statement, catalog: &Catalog) -> Result<Option<String>> {
    Ok(Some(match statement {
        Statement::CreateTable { table, query: None, .. } => {
            let mut table = table.clone();
            catalog.inherit(&mut table)?;
            resolve_paths(&mut table, catalog.folder.as_deref())?;
            printing::table_statement(&table)
        }
        Statement::CreateView { view, written, .. } => printing::view_statement(&view.name.text, written),
        Statement::CreateFunction { function, written, .. } => {
            printing::function_statement(&function.name.text, written)
        }
        Statement::CreateMaterialized { table, .. } => printing::materialized_statement(table),
        _ => return Ok(None),
    }))
}

/// Returns the conflict rule of a `CREATE` that has neither `IF NOT EXISTS` nor `OR REPLACE`.
fn plain_create(statement: &mut Statement) -> Option<&mut OnConflict> {
    match statement {
        Statement::CreateTable { on_conflict, .. }
        | Statement::CreateView { on_conflict, .. }
        | Statement::CreateFunction { on_conflict, .. }
        | Statement::CreateMaterialized { on_conflict, .. } => {
            (*on_conflict == OnConflict::Fail).then_some(on_conflict)
        }
        _ => None,
    }
}

impl Persistent {
    /// Accepts a `CREATE` that equals the stored definition. One that differs becomes temporary if the session asks for
    /// that, and is otherwise left to fail.
    pub fn resolve_repetition(
        &mut self,
        statement: &mut Statement,
        catalog: &Catalog,
        session: &Session,
    ) -> Result<Scope> {
        if plain_create(statement).is_none() {
            return Ok(Scope::Catalog);
        }
        let Some((kind, name)) = subject(statement) else { return Ok(Scope::Catalog) };
        let name = name.text.clone();

        // Later definitions may build on the temporary one, which a stored definition cannot do.
        let may_be_temporary = session.redefines_temporarily && kind != ObjectKind::MaterializedTable;
        if may_be_temporary && self.has_diverged {
            return Ok(Scope::Script);
        }

        let Some(entry) = self.entry(&entry_name(kind, &name)) else { return Ok(Scope::Catalog) };
        // Release 0.5 stored inferred columns without this comment.
        let is_same =
            |text: String| text == entry.statement || text.replace(TEXT_NUMBER_COMMENT, "") == entry.statement;
        if stored_text(statement, catalog)?.is_some_and(is_same) {
            if let Some(on_conflict) = plain_create(statement) {
                *on_conflict = OnConflict::Replace;
            }
        } else if may_be_temporary {
            self.has_diverged = true;
            self.warnings.push(format!(
                "the catalog has another definition of '{name}', so this one and the following ones apply only to this \
                 run; write CREATE OR REPLACE to store them"
            ));
            return Ok(Scope::Script);
        }
        Ok(Scope::Catalog)
    }
}
