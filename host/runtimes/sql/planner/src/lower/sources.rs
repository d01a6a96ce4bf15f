//! Lowers table scans and `VALUES`. All scans of a table share one source, except in the static input of a join.

use std::collections::BTreeSet;

use millrace::graph::{Format, NativeConnector, NodeKind};
use sql_operators::steps::{FailedRow, Step};
use sql_scalar::{Expr, Type};
use sql_syntax::{Position, Result};
use sql_tables::ChangelogMode;

use super::changes::Changes;
use super::encoding::{Digest, Encode, digest};
use super::flow::{Field, Flow, Partial, new_field};
use super::graph::{Code, SharingKey, SlotReader, own_kind};
use super::lowering::Lowering;
use super::show::show;
use crate::exprs::{columns_in, folded, intern};
use crate::plan::Scan;

impl Lowering<'_> {
    /// Returns a flow of one row without columns. If `content` changes, the source gets a new uid and emits its row
    /// again.
    pub(super) fn unit(&mut self, content: &dyn Encode) -> Flow {
        let rows = digest(&("values", content, self.graph.owning_join));
        let node = self.find_or_add(SharingKey { content: rows, ..SharingKey::default() }, &|graph| {
            let connector = NativeConnector { connector: "datagen".to_owned(), options: r#"{"rows":1}"#.to_owned() };
            let source = graph.add("values", rows, "VALUES", NodeKind::NativeSource(connector), Code::Foreign, true);
            graph.connect_decoder(source, Format::Raw);
            graph.add("rows", rows, "Values", own_kind(), Code::Unit, true)
        });
        Flow::of_head(node, Vec::new(), rows)
    }

    /// Lowers a scan. With `is_lookup`, one subtask reads the table, and sends no watermark before its end.
    pub(super) fn scan(&mut self, at: Position, scan: &Scan, needed: &[usize], is_lookup: bool) -> Result<Partial> {
        self.filtered_scan(at, scan, needed, &[], is_lookup)
    }

    /// Like [`Self::scan`], but the source may skip rows that fail the conditions. The caller still has to apply them.
    pub(super) fn filtered_scan(
        &mut self,
        at: Position,
        scan: &Scan,
        needed: &[usize],
        conditions: &[Expr],
        is_lookup: bool,
    ) -> Result<Partial> {
        let mut scans = self.graph.scans.iter();
        let known = scans.find(|(table, owner, _)| table.is_same(&scan.table) && *owner == self.graph.owning_join);
        let flow = match known {
            Some((.., flow)) => flow.clone(),
            None => self.add_source(at, scan, is_lookup)?,
        };

        let mut used = columns_in(scan.watermark.iter().flat_map(|watermark| [&watermark.time, &watermark.value]));
        used.extend(needed.iter().chain(&scan.table.table.primary_key));
        if has_stamps(scan) && needed.contains(&(flow.width() - 1)) {
            used.insert(scan.table.table.columns.len());
        }

        // Skipped rows would not advance the watermark, which could then stall an unbounded job.
        let conditions = if scan.watermark.is_some() && self.graph.has_endless_source { &[] } else { conditions };
        self.push_down(flow.tails[0].node, &used, conditions);
        Ok(Partial { columns: (0..flow.width()).collect(), flow })
    }

    /// Adds one scan's columns and conditions to what a table's decoder reads, and to its connector if that supports
    /// it.
    ///
    /// ```sql
    /// -- before
    /// SELECT a FROM t WHERE a > 1 UNION ALL SELECT b FROM t WHERE b > 2
    /// -- after
    /// WITH s AS (SELECT a, b FROM t WHERE a > 1 OR b > 2)
    /// SELECT a FROM s WHERE a > 1 UNION ALL SELECT b FROM s WHERE b > 2
    /// ```
    fn push_down(&mut self, decoder: usize, used: &BTreeSet<usize>, conditions: &[Expr]) {
        let Code::Decode { needed, uses, projection, .. } = &mut self.graph.nodes[decoder].code else {
            return;
        };
        for (column, is_needed) in needed.iter_mut().enumerate() {
            *is_needed |= used.contains(&column);
        }
        uses.push(conditions.iter().map(|condition| folded(condition, &self.session.settings)).collect());

        let Some((source, narrow)) = projection else {
            return;
        };
        let source = *source;
        let connector = narrow(needed, uses);
        if let Some(reader) = self.graph.slot_readers.iter_mut().find(|reader| reader.decoder == decoder) {
            reader.connector.clone_from(&connector);
        }
        self.graph.nodes[source].node.kind = NodeKind::NativeSource(connector);
        self.graph.share_source(source);
    }

    /// Adds a table's connector, and the node that decodes its records and generates its watermark.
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
        let identity = digest(&(&table.name, &endpoint.identity, &scan.table.hint, self.graph.owning_join));
        let is_watching = !is_bounded && endpoint.connector.connector == "file";
        let kind = NodeKind::NativeSource(endpoint.connector.clone());

        // A replication slot allows only one reader, so the tables that name it share a source.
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
        let (label, content) = match inferred_columns(table) {
            // The JobMaster knows this label, and refuses to resume if the digest after it has changed.
            Some(columns) => (format!("inferred columns {}", table.name), columns),
            None => (title.clone(), identity),
        };
        let node = self.graph.add(&label, content, &title, own_kind(), code, is_single);

        if let Some(sharing) = sharing {
            self.graph.slot_readers.push(SlotReader { sharing, connector: endpoint.connector, source, decoder: node });
        }
        if !self.graph.share_source(source) {
            return at.fail(
                "tables that share a 'slot.name' must read different tables of the database, and their other options \
                 must be equal",
            );
        }

        // If the source was added for another table, only the decoder's uid identifies this one.
        let identifying_node = if shared.is_some() { node } else { source };
        let mut flow = decoded_rows(scan, node, digest(&self.graph.nodes[identifying_node].node.uid));
        if scan.mode != ChangelogMode::Append {
            flow.updates = Some(at);
            flow.changes = Changes { origins: vec![source], ..Changes::default() };
            self.graph.nodes[node].steps.takes_changes = true;
            // An update of unused columns still refreshes the TTL of its row.
            self.graph.nodes[node].steps.passes_unchanged = self.session.ttl_ms.is_some();
        }

        if let Some(watermark) = &scan.watermark {
            // A computed event time goes after the physical columns, and the stamp stays last.
            let mut columns = flow.all_columns();
            let stamp = columns.split_off(table.columns.len());
            let time = intern(&mut columns, watermark.time.clone());
            columns.extend(stamp);
            flow = self.step(flow, &[], &[columns]);
            flow.fields[time].name.clone_from(&watermark.name);

            if !is_lookup {
                self.generate_watermarks(&mut flow, scan, &watermark.value, is_watching);
            }
            self.graph.nodes[node].steps.set_failed_row(&failed_row_of(scan));
        }

        self.graph.scans.push((scan.table.clone(), self.graph.owning_join, flow.clone()));
        Ok(flow)
    }

    /// Appends the watermark step to a table's decoder, and sets its idle timeout and watermark alignment.
    fn generate_watermarks(&mut self, flow: &mut Flow, scan: &Scan, watermark: &Expr, is_watching: bool) {
        let settings = &self.session.settings;
        let text = format!("watermark {}", show(watermark, &flow.fields));
        self.graph.append(flow, &Step::Watermark(folded(watermark, settings)), settings, &text);

        let idle_timeout_ms = scan.table.idle_timeout_ms.or(self.session.idle_timeout_ms).filter(|ms| *ms > 0);
        let decoder = &mut self.graph.nodes[flow.tails[0].node];
        decoder.node.generates_watermarks = true;
        decoder.node.idle_timeout_ms = idle_timeout_ms;
        decoder.node.alignment.clone_from(&scan.table.alignment);
        decoder.may_idle = idle_timeout_ms.is_some();
        decoder.is_watching = is_watching && idle_timeout_ms.is_none();
    }
}

/// If a table's columns were inferred from a sample, returns a digest of their types and date formats. These can change
/// although the script does not.
fn inferred_columns(table: &sql_tables::Table) -> Option<Digest> {
    let mark = table.options.iter().position(|(key, _)| sql_tables::is_inference_mark(key))?;
    let types: BTreeSet<_> = table.columns.iter().map(|column| (&column.name, column.ty.to_string())).collect();
    let formats: BTreeSet<_> = table.options[mark..].iter().filter(|(key, _)| key.ends_with(".date-format")).collect();
    Some(digest(&(&table.name, types, formats)))
}

/// Returns what becomes of a row whose event time fails. That time is computed before the old rows are completed.
fn failed_row_of(scan: &Scan) -> FailedRow {
    let table = &scan.table.table;
    if scan.mode == ChangelogMode::Upsert {
        FailedRow::Deleted
    } else if scan.is_unchecked && !table.primary_key.is_empty() {
        FailedRow::DeletedIfBlank((0..table.columns.len()).filter(|at| !table.primary_key.contains(at)).collect())
    } else {
        FailedRow::LeftOut
    }
}

/// Returns the output of a table's decoder. Columns are identified by name and type, so their order affects no digest.
fn decoded_rows(scan: &Scan, decoder: usize, rows: Digest) -> Flow {
    let table = &scan.table.table;
    let mut fields = Vec::new();
    for column in &table.columns {
        let digest = digest(&(&column.name, column.ty.to_string(), &column.metadata));
        fields.push(Field { name: column.name.clone(), ty: column.ty.clone(), digest });
    }
    if has_stamps(scan) {
        fields.push(new_field("$stamp", &Type::BYTES));
    }

    let mut flow = Flow::of_head(decoder, fields, rows);
    if scan.mode == ChangelogMode::Retract && !table.primary_key.is_empty() {
        flow.key = Some(table.primary_key.clone());
    }
    flow
}

/// Returns whether a table's flow has a last column with [stamps](sql_tables::Stamp), by which [`Check`] recognises
/// repeated events.
pub(super) fn has_stamps(scan: &Scan) -> bool {
    let table = &scan.table.table;
    // Only our own reader of the database is known to send each change once.
    let may_repeat = !table.options.iter().any(|(key, value)| key == "connector" && value == "postgres-cdc");
    may_repeat && scan.is_unchecked && scan.mode == ChangelogMode::Retract && !table.primary_key.is_empty()
}
