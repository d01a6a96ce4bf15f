//! Collects the statements that run.

use sql_scalar::Field;
use sql_syntax::ast::Statement;
use sql_syntax::{Position, Result};

use super::outcome::Outcome;
use crate::bind::{Binder, unique};
use crate::catalog::Catalog;
use crate::lower::{Graph, Lowering, Target};
use crate::session::Session;

#[derive(Default)]
pub(super) struct Job {
    graph: Graph,
    targets: Vec<Target>,
    outcome: Option<Outcome>,
}

impl Job {
    pub fn add(&mut self, at: Position, statement: &Statement, catalog: &Catalog, session: &Session) -> Result<()> {
        let mut lowering = Lowering::new(&mut self.graph, session, catalog);
        match (statement, &self.outcome) {
            (Statement::Inserts(inserts), None | Some(Outcome::Insert)) => {
                if self.targets.iter().any(|target| target.session.settings.zone_name() != session.settings.zone_name())
                {
                    return at.fail(
                        "all statements of a job must use one time zone; SET 'table.local-time-zone' before the \
                         first INSERT",
                    );
                }
                for insert in inserts {
                    let (table, rel) = Binder::new(catalog).insert(insert)?;
                    lowering.insert(table, &rel, &mut self.targets)?;
                }
                self.outcome = Some(Outcome::Insert);
            }
            (Statement::Query(query), None) => {
                let bound = Binder::new(catalog).outermost_query(query)?;
                let selected = bound.names.len();
                let named = unique(bound.names)
                    .into_iter()
                    .chain(std::iter::repeat(String::new()))
                    .zip(bound.rel.all_columns());
                let mut fields: Vec<Field> = named.map(|(name, column)| Field { name, ty: column.ty }).collect();
                let is_updating = lowering.results(&bound.rel, &fields)?;
                self.outcome = Some(Outcome::Query {
                    sort_types: fields.split_off(selected).iter().map(|field| field.ty.to_string()).collect(),
                    columns: fields.into_iter().map(|field| (field.name, field.ty.to_string())).collect(),
                    is_updating,
                    order: bound.order.iter().map(|key| (key.column, key.is_descending, key.nulls_first)).collect(),
                    limit: query.limit.filter(|_| !is_updating),
                });
            }
            (Statement::Inserts(_) | Statement::Query(_), _) => {
                return at.fail(
                    "a script is one job, with one SELECT or any number of INSERTs; run this statement on its own",
                );
            }
            _ => {}
        }
        self.graph.check_stored_input(at, self.outcome != Some(Outcome::Insert))
    }

    pub fn finish(mut self, catalog: &Catalog) -> (Graph, Option<Outcome>) {
        for target in &self.targets {
            Lowering::new(&mut self.graph, &target.session, catalog).finish(target);
        }
        (self.graph, self.outcome)
    }
}
