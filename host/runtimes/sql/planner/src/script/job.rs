//! Binds and lowers the queries and `INSERT`s of a script into one job graph.

use millrace_sql_catalog::TablePlan;
use sql_scalar::Field;
use sql_syntax::ast::{Insert, Query, Statement};
use sql_syntax::{Position, Result};

use super::outcome::Outcome;
use crate::bind::{Binder, unique};
use crate::catalog::Catalog;
use crate::lower::{Graph, Lowering, Target};
use crate::plan::{Pitfalls, Rel, insert_pitfalls, query_pitfalls};
use crate::session::Session;

/// A job under construction.
#[derive(Default)]
pub(super) struct Job {
    pub graph: Graph,
    /// The tables that the `INSERT`s so far write to.
    targets: Vec<Target>,
    /// The queries of the `INSERT`s into stored tables.
    stored: Vec<Rel>,
    outcome: Option<Outcome>,
}

impl Job {
    /// Adds a query or `INSERT`s to the job, and ignores other statements.
    pub fn add(&mut self, at: Position, statement: &Statement, catalog: &Catalog, session: &Session) -> Result<()> {
        match (statement, &self.outcome) {
            (Statement::Inserts(inserts), None | Some(Outcome::Insert)) => {
                self.add_inserts(at, inserts, catalog, session)?
            }
            (Statement::Query(query), None) => self.add_query(query, catalog, session)?,
            (Statement::Inserts(_) | Statement::Query(_), _) => {
                return at.fail(
                    "a script is one job, with one SELECT or any number of INSERTs; run this statement on its own",
                );
            }
            _ => {}
        }
        self.graph.check_stored_input(at, self.outcome != Some(Outcome::Insert))
    }

    fn add_inserts(&mut self, at: Position, inserts: &[Insert], catalog: &Catalog, session: &Session) -> Result<()> {
        let zone = session.settings.zone_name();
        if self.targets.iter().any(|target| target.session.settings.zone_name() != zone) {
            return at.fail(
                "all statements of a job must use one time zone; SET 'table.local-time-zone' before the first INSERT",
            );
        }

        let mut pitfalls = Pitfalls::default();
        let mut lowering = Lowering::new(&mut self.graph, session, catalog);
        for insert in inserts {
            let (table, rel) = Binder::new(catalog).insert(insert)?;
            if table.is_stored {
                self.stored.push(rel.clone());
            }
            pitfalls.0.extend(insert_pitfalls(&rel, &table).0);
            lowering.insert(table, &rel, &mut self.targets)?;
        }
        self.warn(pitfalls);
        self.outcome = Some(Outcome::Insert);
        Ok(())
    }

    fn add_query(&mut self, query: &Query, catalog: &Catalog, session: &Session) -> Result<()> {
        let bound = Binder::new(catalog).outermost_query(query)?;
        let selected_count = bound.names.len();
        self.warn(query_pitfalls(&bound.rel, bound.order.iter().map(|key| key.column)));

        // Sort keys that are not selected follow as unnamed columns.
        let names = unique(bound.names).into_iter().chain(std::iter::repeat(String::new()));
        let fields: Vec<_> =
            names.zip(bound.rel.all_columns()).map(|(name, column)| Field { name, ty: column.ty }).collect();
        let is_updating = Lowering::new(&mut self.graph, session, catalog).results(&bound.rel, &fields)?;

        let (selected, sort_keys) = fields.split_at(selected_count);
        self.outcome = Some(Outcome::Query {
            columns: selected.iter().map(|field| (field.name.clone(), field.ty.to_string())).collect(),
            sort_types: sort_keys.iter().map(|field| field.ty.to_string()).collect(),
            is_updating,
            order: bound.order.iter().map(|key| (key.column, key.is_descending, key.nulls_first)).collect(),
            limit: if is_updating { None } else { query.limit },
        });
        Ok(())
    }

    fn warn(&mut self, pitfalls: Pitfalls) {
        for (counter, name) in pitfalls.0 {
            self.graph.warn(counter, &name);
        }
    }

    /// Adds the sinks, which come last because several `INSERT`s may share one. The outcome is `None` for an empty job.
    pub fn finish(
        mut self,
        catalog: &Catalog,
        input_owner: Option<&str>,
    ) -> (Graph, Option<Outcome>, Option<TablePlan>) {
        for target in &self.targets {
            Lowering::new(&mut self.graph, &target.session, catalog).finish(target);
        }
        if let Some(owner) = input_owner {
            self.graph.own_inputs(owner);
        }

        let mut table_plan = None;
        if let ([rel], [target]) = (self.stored.as_slice(), self.targets.as_slice()) {
            table_plan = Some(Lowering::new(&mut self.graph, &target.session, catalog).table_plan(rel, target));
        }
        (self.graph, self.outcome, table_plan)
    }
}
