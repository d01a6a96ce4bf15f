//! Sources. A table is read once, however often a script uses it.

use std::rc::Rc;

use millrace::graph::{Format, NativeConnector, NodeKind};
use sql_operators::changelog::{Check, Latest, Updates};
use sql_operators::keyed::Factory;
use sql_operators::steps::Step;
use sql_scalar::{Expr, Type};
use sql_syntax::{Position, Result};
use sql_tables::ChangelogMode;

use super::changes::{Changes, Replay, Sender};
use super::encoding::{Encode, digest};
use super::flow::{Field, Flow, Partial, new_field};
use super::graph::{Code, SharingKey, SlotReader, own_kind};
use super::lowering::{Lowering, Stateful};
use super::relations::passed;
use super::show::show;
use crate::exprs::{columns_in, folded, intern};
use crate::plan::{Node, Op, Scan};

impl Lowering<'_> {
    /// Returns a flow of one empty row. Its source is new, and so emits again, when `content` changes.
    pub(super) fn unit(&mut self, content: &dyn Encode) -> Flow {
        let rows = digest(&("values", content, self.graph.reader));
        let node = self.find_or_add(SharingKey { content: rows, ..SharingKey::default() }, &|graph| {
            let connector = NativeConnector { connector: "datagen".to_owned(), options: r#"{"rows":1}"#.to_owned() };
            let source = graph.add("values", rows, "VALUES", NodeKind::NativeSource(connector), Code::Foreign, true);
            graph.connect_decoder(source, Format::Raw);
            graph.add("rows", rows, "Values", own_kind(), Code::Unit, true)
        });
        Flow::of_head(node, Vec::new(), rows)
    }

    /// For a look-up, one subtask reads the table, and sends no watermark before its end.
    pub(super) fn scan(&mut self, at: Position, scan: &Scan, needed: &[usize], is_lookup: bool) -> Result<Partial> {
        self.filtered_scan(at, scan, needed, &[], is_lookup)
    }

    /// The source may leave out rows that do not meet the conditions.
    pub(super) fn filtered_scan(
        &mut self,
        at: Position,
        scan: &Scan,
        needed: &[usize],
        conditions: &[Expr],
        is_lookup: bool,
    ) -> Result<Partial> {
        let known = self
            .graph
            .scans
            .iter()
            .find(|(table, reader, _)| table.is_same(&scan.table) && *reader == self.graph.reader);
        let flow = known.map(|(.., flow)| flow.clone()).map_or_else(|| self.add_source(at, scan, is_lookup), Ok)?;
        let mut used = columns_in(scan.watermark.iter().flat_map(|watermark| [&watermark.time, &watermark.value]));
        used.extend(needed.iter().chain(&scan.table.table.primary_key));
        if has_stamps(scan) && needed.contains(&(flow.width() - 1)) {
            used.insert(scan.table.table.columns.len());
        }
        // Without the other rows, the watermark of an endless source could stand still.
        let conditions = if scan.watermark.is_some() && self.graph.has_endless_source { &[] } else { conditions };
        if let Code::Decode { needed, uses, projection, .. } = &mut self.graph.nodes[flow.tails[0].node].code {
            needed.iter_mut().enumerate().for_each(|(column, is_needed)| *is_needed |= used.contains(&column));
            uses.push(conditions.iter().map(|condition| folded(condition, &self.session.settings)).collect());
            if let Some((source, connector)) = projection.as_ref().map(|(node, narrow)| (*node, narrow(needed, uses))) {
                let reader = self.graph.slot_readers.iter_mut().find(|reader| reader.decoder == flow.tails[0].node);
                reader.into_iter().for_each(|reader| reader.connector.clone_from(&connector));
                self.graph.nodes[source].node.kind = NodeKind::NativeSource(connector);
                self.graph.share_source(source);
            }
        }
        Ok(Partial { columns: (0..flow.width()).collect(), flow })
    }

    fn add_source(&mut self, at: Position, scan: &Scan, is_lookup: bool) -> Result<Flow> {
        let table = &scan.table.table;
        let settings = &self.session.settings;
        let sql_tables::Source { endpoint, is_bounded, decoder, projection, sharing } =
            scan.table.locate(sql_tables::source(table, settings))?;
        if is_lookup && (!is_bounded || scan.mode != ChangelogMode::Append) {
            return at.fail(
                "this table cannot be looked up, because it is unbounded or a changelog; use an event-time temporal \
                 join, or join without FOR SYSTEM_TIME",
            );
        }
        self.graph.has_endless_source |= !is_bounded;
        let input = if scan.table.is_stored { &mut self.graph.stored_input } else { &mut self.graph.other_input };
        input.get_or_insert(table.name.clone());
        self.graph.paths.extend(scan.table.path());
        let is_single = endpoint.is_single || is_lookup;
        let identity = digest(&(&table.name, &endpoint.identity, &scan.table.hint, self.graph.reader));
        let is_watching = !is_bounded && endpoint.connector.connector == "file";
        let kind = NodeKind::NativeSource(endpoint.connector.clone());
        let shares = |reader: &&SlotReader| sharing.as_ref().is_some_and(|own| own.slot == reader.sharing.slot);
        let shared = self.graph.slot_readers.iter().find(shares).map(|reader| reader.source);
        let source = shared.unwrap_or_else(|| {
            self.graph.add(&format!("source {}", table.name), identity, &table.name, kind, Code::Foreign, is_single)
        });
        self.graph.connect_decoder(source, endpoint.format);
        let upsert_key = (scan.mode == ChangelogMode::Upsert).then(|| table.primary_key.clone());
        let needed = vec![false; table.columns.len() + usize::from(has_stamps(scan))];
        let projection = projection.map(|narrow| (source, narrow));
        let code = Code::Decode { decoder, needed, uses: Vec::new(), projection, upsert_key };
        let title = format!("Decode {}", table.name);
        let node = self.graph.add(&title, identity, &title, own_kind(), code, is_single);
        let reader = |sharing| SlotReader { sharing, connector: endpoint.connector, source, decoder: node };
        self.graph.slot_readers.extend(sharing.map(reader));
        if !self.graph.share_source(source) {
            return at.fail(
                "tables that share a 'slot.name' must read different tables of the database, and their other options \
                 must be equal",
            );
        }
        // A change of unused columns still prolongs the life of its row.
        self.graph.nodes[node].steps.passes_unchanged =
            self.session.ttl_ms.is_some() && scan.mode != ChangelogMode::Append;
        let fields = table.columns.iter().map(|column| Field {
            name: column.name.clone(),
            ty: column.ty.clone(),
            digest: digest(&(&column.name, column.ty.to_string(), &column.metadata)),
        });
        let fields = fields.chain(has_stamps(scan).then(|| new_field("$stamp", &Type::BYTES)));
        let mut flow = Flow {
            updates: (scan.mode != ChangelogMode::Append).then_some(at),
            key: Some(table.primary_key.clone()).filter(|key| !key.is_empty() && scan.mode == ChangelogMode::Retract),
            changes: Changes {
                origins: Vec::from_iter((scan.mode != ChangelogMode::Append).then_some(source)),
                ..Changes::default()
            },
            ..Flow::of_head(node, fields.collect(), digest(&self.graph.nodes[shared.map_or(source, |_| node)].node.uid))
        };
        if let Some(watermark) = &scan.watermark {
            let mut columns = flow.all_columns();
            let stamp = columns.split_off(table.columns.len());
            let time = intern(&mut columns, watermark.time.clone());
            columns.extend(stamp);
            flow = self.step(flow, &[], &[columns]);
            flow.fields[time].name.clone_from(&watermark.name);
            if !is_lookup {
                let text = format!("watermark {}", show(&watermark.value, &flow.fields));
                self.graph.append(&mut flow, &Step::Watermark(folded(&watermark.value, settings)), settings, &text);
                let planned = &mut self.graph.nodes[node];
                let node = &mut planned.node;
                node.generates_watermarks = true;
                node.idle_timeout_ms = scan.table.idle_timeout_ms.or(self.session.idle_timeout_ms).filter(|ms| *ms > 0);
                node.alignment.clone_from(&scan.table.alignment);
                planned.may_idle = node.idle_timeout_ms.is_some();
                planned.is_watching = is_watching && node.idle_timeout_ms.is_none();
            }
        }
        self.graph.scans.push((scan.table.clone(), self.graph.reader, flow.clone()));
        Ok(flow)
    }

    pub(super) fn normalize(&mut self, input: &Node, key: &[usize], needed: &[usize]) -> Result<Partial> {
        let retracting = match &input.op {
            Op::Scan(scan) if scan.mode == ChangelogMode::Retract && !self.session.has_duplicate_changes => Some(scan),
            _ => None,
        };
        if let Some(scan) = retracting.filter(|scan| !scan.is_unchecked || self.copies_upserts) {
            return self.scan(input.at, scan, needed, false);
        }
        let mut others: Vec<&usize> = needed.iter().filter(|column| !key.contains(column)).collect();
        if let Some(scan) = retracting {
            // The check keeps its state if the table's columns are declared in another order.
            others.sort_by_key(|column| scan.table.table.columns.get(**column).map(|column| &column.name));
        }
        let (columns, mut exprs) = passed(input, &key.iter().chain(others).copied().collect::<Vec<_>>());
        let width = exprs.len();
        if retracting.is_some_and(|scan| has_stamps(scan)) {
            exprs.push(Expr::column(input.width(), Type::BYTES));
        }
        let mut flow = self.lower(input, &[], &exprs)?;
        // The check removes the stamp, which is no part of its uid either.
        flow.fields.truncate(width);
        let key: Vec<usize> = (0..key.len()).collect();
        if retracting.is_some() {
            flow.changes.sender = Sender::State;
            // A sink may have rows from elsewhere, whereas an operator could take an unknown row for another one.
            let drops_unknown = self.feeds_state;
            let check: Factory = Rc::new(move |states| Ok(Box::new(Check::new(states, drops_unknown, width))));
            let name = if drops_unknown { "CheckChanges" } else { "CompleteChanges" };
            let flow = self.transparent(name, flow, &Step::Hash(key), &check);
            self.graph.note_late_start(flow.tails[0].node, &flow.changes.origins);
            return Ok(Partial { flow, columns });
        }
        let mut normalized = self.latest("ChangelogNormalize", &flow, key, Updates::ByKeyOrPassed);
        let node = normalized.tails[0].node;
        // Other statements may share the node, and only a sink can use a delete that has no more than its key.
        if let (Code::Keyed(head), false) = (&mut self.graph.nodes[node].code, self.copies_upserts) {
            head.factory = latest(Updates::ByKey);
            self.graph.require_all_changes(node, &flow.changes.origins);
        }
        normalized.changes.sender = Sender::ExpiringState;
        normalized.changes.replay = Replay::SameChanges;
        Ok(Partial { flow: normalized, columns })
    }

    pub(super) fn latest(&mut self, name: &str, flow: &Flow, key: Vec<usize>, updates: Updates) -> Flow {
        let latest = self.add_stateful(Stateful {
            name,
            details: format!("by ({})", flow.names(key.clone())),
            parameters: &(),
            inputs: vec![(flow, Step::Hash(key.clone()))],
            factory: latest(updates),
            expires: true,
            fields: flow.fields.clone(),
            updates: flow.updates,
        });
        Flow { key: Some(key), ..latest }
    }
}

/// Returns whether a table's flow has a last column with [stamps](sql_tables::Stamp), by which [`Check`] recognises repeated events.
fn has_stamps(scan: &Scan) -> bool {
    let table = &scan.table.table;
    // Only our own reader of the database is known to send each change once.
    let may_repeat = !table.options.iter().any(|(key, value)| key == "connector" && value == "postgres-cdc");
    may_repeat && scan.is_unchecked && scan.mode == ChangelogMode::Retract && !table.primary_key.is_empty()
}

fn latest(updates: Updates) -> Factory {
    Rc::new(move |states| Ok(Box::new(Latest::new(states, updates))))
}
