//! Summarises what the rows of a stored table depend on, so that the JobManager can tell whether a change needs a
//! rebuild.
//!
//! Equal uids only mean that a job can restore another's state. They leave out the last filters and projections, the
//! options of sources and the watermarks, all of which can alter rows.

use std::collections::{BTreeMap, BTreeSet};

use millrace::graph::NodeKind;
use millrace_sql_catalog::{ReplayHazard, SourceSpec, TablePlan, Validation};
use sql_scalar::{Expr, is_volatile};
use sql_tables::{Column, RowOptions};

use super::encoding::{Digest, digest};
use super::flow::Flow;
use super::graph::Code;
use super::lowering::Lowering;
use super::sinks::Target;
use crate::exprs::{CURRENT_WATERMARK, calls, walk};
use crate::plan::{JoinMode, Node, Op, Order, Role, Scan};

/// Returns a relation and all relations below it.
fn descendants(rel: &Node) -> Vec<&Node> {
    std::iter::once(rel).chain(rel.inputs.iter().flat_map(|input| descendants(input))).collect()
}

fn is_cdc(scan: &Scan) -> bool {
    scan.table.table.options.iter().any(|(key, value)| key == "connector" && value.eq_ignore_ascii_case("postgres-cdc"))
}

/// Returns whether an operation may drop late rows, or read the watermark.
fn uses_watermark(rel: &Node) -> bool {
    match &rel.op {
        Op::Window { .. } | Op::Aggregate { window: Some(_), .. } | Op::Match { .. } => true,
        Op::Join { .. } | Op::Rank(_) | Op::Over { .. } => {
            rel.inputs.iter().flat_map(|input| &input.columns).any(|column| column.role == Role::EventTime)
        }
        other => other.exprs().into_iter().any(|expr| calls(expr, CURRENT_WATERMARK)),
    }
}

/// Merely ordering by processing time is no hazard, because a replay keeps the order.
fn hazard_of(rel: &Node) -> Option<ReplayHazard> {
    let input = rel.inputs.first()?;
    let is_by_clock = |order: &[Order]| order.iter().any(|key| input.role_of(&key.expr) == Role::ProcessingTime);

    let reads_clock = match &rel.op {
        Op::Window { time, .. } | Op::Aggregate { window: Some((_, time)), .. } => {
            input.columns[*time].role == Role::ProcessingTime
        }
        Op::Over { order, frame, .. } => is_by_clock(order) && !frame.is_rows && frame.preceding.is_some(),
        Op::Match { order, pattern, .. } => is_by_clock(order) && pattern.within_ms.is_some(),
        Op::Join { mode: JoinMode::Lookup, .. } => return Some(ReplayHazard::Lookup),
        Op::Join { mode: JoinMode::Temporal { .. }, .. } => {
            let reads_cdc = |node: &Node| matches!(&node.op, Op::Scan(scan) if is_cdc(scan));
            return descendants(&rel.inputs[1]).into_iter().any(reads_cdc).then_some(ReplayHazard::ChangeHistory);
        }
        Op::Join { conditions, .. } => {
            let columns: Vec<_> = rel.inputs.iter().flat_map(|input| &input.columns).collect();
            conditions.iter().flat_map(Expr::columns).any(|at| columns[at].role == Role::ProcessingTime)
        }
        _ => false,
    };
    reads_clock.then_some(ReplayHazard::Clock)
}

fn add_hazards(expr: &Expr, hazards: &mut BTreeSet<ReplayHazard>) {
    walk(expr, &mut |part| {
        hazards.extend(match part.as_call() {
            Some(("RAND" | "RAND_INTEGER" | "UUID", _)) => Some(ReplayHazard::Random),
            Some((name, _)) if name != CURRENT_WATERMARK && is_volatile(name) => Some(ReplayHazard::Clock),
            _ => None,
        });
    });
}

/// Even a column that the query does not use can decide whether a record is bad.
fn validation_of(columns: &[Column], options: &RowOptions) -> Validation {
    let physical = columns.iter().filter(|column| column.metadata.is_none());

    let mut requirements = BTreeSet::new();
    if options.requires_fields {
        requirements.extend(physical.clone().map(|column| format!("field {} {}", column.name, column.ty)));
    }
    if options.is_positional {
        let types: Vec<_> = physical.map(|column| column.ty.to_string()).collect();
        requirements.insert(format!("layout {types:?}"));
    }
    Validation { requirements, tolerances: options.tolerances.iter().cloned().collect() }
}

impl Lowering<'_> {
    /// Describes a finished graph that writes `rel` to `target`, and nothing else.
    pub fn table_plan(&self, rel: &Node, target: &Target) -> TablePlan {
        let relations = descendants(rel);
        let mut plan = TablePlan {
            rows: String::new(),
            addresses: Vec::new(),
            ttl_ms: self.session.ttl_ms,
            validations: Vec::new(),
            uses_watermark: relations.iter().copied().any(uses_watermark),
            timing: BTreeSet::new(),
            hazards: relations.iter().copied().filter_map(hazard_of).collect(),
            sources: BTreeMap::new(),
        };
        for expr in &self.graph.volatile {
            add_hazards(expr, &mut plan.hazards);
        }

        let mut inputs = BTreeSet::new();
        for relation in relations {
            let Op::Scan(scan) = &relation.op else { continue };
            self.add_timing(scan, &mut plan);
            for (.., flow) in self.graph.scans.iter().filter(|(table, ..)| table.is_same(&scan.table)) {
                inputs.insert(self.input_digest(scan, flow, &mut plan));
            }
        }

        let mut uids = BTreeSet::new();
        for node in self.graph.nodes.iter().map(|planned| &planned.node) {
            uids.insert(&node.uid);
            if let NodeKind::NativeSource(source) = &node.kind {
                let source = SourceSpec { connector: source.connector.clone(), options: source.options.clone() };
                plan.sources.insert(node.uid.clone(), source);
            }
        }

        // A table that is computed once has no history.
        if !self.graph.has_endless_source {
            plan.hazards.clear();
        }
        let results: Vec<_> = target.flows.iter().map(Flow::digest).collect();
        plan.rows = format!("{:x}", digest(&(uids, inputs, results)));
        plan
    }

    fn add_timing(&self, scan: &Scan, plan: &mut TablePlan) {
        let table = &scan.table;
        let mut add = |setting: &str, value: String| {
            plan.timing.insert((format!("the {setting} of \"{}\"", table.table.name), value));
        };

        if let Some(timeout) = table.table.option("source.last-line-timeout") {
            add("last-line timeout", timeout.to_owned());
        }
        if !plan.uses_watermark || scan.watermark.is_none() {
            return;
        }

        if let Some(timeout_ms) = table.idle_timeout_ms.or(self.session.idle_timeout_ms).filter(|ms| *ms > 0) {
            add("idle timeout", timeout_ms.to_string());
        }
        if let Some(alignment) = &table.alignment {
            add("watermark alignment", format!("{} {}", alignment.group, alignment.max_drift_ms));
        }
    }

    /// Returns a digest of how a table is read, and adds its addresses, validation and hazards to the plan.
    fn input_digest(&self, scan: &Scan, flow: &Flow, plan: &mut TablePlan) -> Digest {
        let table = &scan.table.table;
        let is_bounded = sql_tables::source(table, &self.session.settings).is_ok_and(|source| source.is_bounded);
        let options = RowOptions::of(table, is_bounded);
        plan.validations.push(validation_of(&table.columns, &options));
        plan.addresses.extend(options.addresses);

        let needed = match &self.graph.nodes[flow.tails[0].node].code {
            Code::Decode { needed, .. } => needed.as_slice(),
            _ => &[],
        };
        let is_used = |at: usize| needed.get(at) == Some(&true);
        let used: Vec<&Column> =
            (0..table.columns.len()).filter(|at| is_used(*at)).map(|at| &table.columns[at]).collect();
        if is_cdc(scan) && used.iter().any(|column| column.metadata.as_deref() == Some("op_ts")) {
            plan.hazards.insert(ReplayHazard::ChangeHistory);
        }

        let mut positions = Vec::new();
        if options.is_positional {
            let physical = (0..table.columns.len()).filter(|at| table.columns[*at].metadata.is_none());
            let read = physical.enumerate().filter(|(_, at)| is_used(*at));
            positions.extend(read.map(|(position, at)| (position, &table.columns[at].name)));
        }

        let mut watermark = None;
        if plan.uses_watermark
            && let Some(declared) = &scan.watermark
        {
            add_hazards(&declared.value, &mut plan.hazards);
            watermark = Some(self.digest_of(&declared.value, &flow.fields));
        }

        // A decoder may convert metadata and timestamps in the session's time zone.
        let is_zoned = |column: &&Column| column.metadata.is_some() || column.ty.to_string().contains("TIMESTAMP");
        let zone = used.iter().any(is_zoned).then(|| self.session.settings.zone_name());
        let keys = [&table.primary_key, &table.partition_keys]
            .map(|key| key.iter().map(|at| &table.columns[*at].name).collect::<Vec<_>>());
        digest(&((flow.rows, is_bounded), options.contents, positions, watermark, zone, keys))
    }
}
