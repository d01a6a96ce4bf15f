//! Compares each table with its copy: first by checksums of ranges of the keys' hashes, then row by row in the ranges that differ.
//!
//! The copy is always a little behind. So a row counts as different only if it is so twice, and has not changed in between.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use millrace_connector_api::change_events::{Change, Description, Event, Source};
use millrace_connector_api::{AccessPolicy, MirrorTarget, PollStatus, SinkConnector, SourceContext, TaskLog};
use millrace_graph::NativeConnector;
use millrace_jobmanager::MirrorPlan;
use millrace_wire::{BatchBuilder, BatchFlags};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::commands::print_json;
use crate::progress::{Progress, plural, println_stdout, span};

const RANGES: u64 = 1 << 16;

/// Maximum number of rows of one table that are compared one by one, and of those that are named.
const COMPARED_MAX: u64 = 1_000_000;
const NAMED_MAX: usize = 100;

const POLL_BYTES: usize = 1024 * 1024;

/// The dates by which typed rows, and so Iceberg tables, represent `infinity` and `-infinity`.
const INFINITY: &str = "294247-01-01";
const NEGATIVE_INFINITY: &str = "-290307-01-01";

struct Table {
    source: Source<'static>,
    description: Description,
}

/// The number of rows with some keys, and the sum of their hashes.
type Checksum = (u64, u64);

/// What one side has of a table.
#[derive(Default)]
struct Rows {
    ranges: BTreeMap<u64, Checksum>,
    /// By key, within the chosen ranges.
    keys: BTreeMap<String, Checksum>,
    /// The columns that have finite dates in place of infinite ones.
    infinite_columns: BTreeSet<String>,
}

struct Reader {
    hasher: RandomState,
    description: Description,
    chosen: BTreeSet<u64>,
    rows: Rows,
}

/// Spells a number or a truth value alike in a column that the copy has as text or as `numeric`.
fn unquoted(json: &str) -> &str {
    let text = json.trim_matches('"');
    if text.parse::<f64>().is_ok() || text.parse::<bool>().is_ok() { text } else { json }
}

impl Reader {
    fn add(&mut self, json: &[u8]) {
        let members: BTreeMap<String, &RawValue> = serde_json::from_slice(json).unwrap_or_default();
        let value = |name: &String| members.get(name).map_or("null", |value| unquoted(value.get()));
        let Description { columns, key, .. } = &self.description;
        for column in
            columns.iter().filter(|column| column.typed.contains("DATE") || column.typed.contains("TIMESTAMP"))
        {
            let text = value(&column.name);
            if text.contains(INFINITY) || text.contains(NEGATIVE_INFINITY) {
                self.rows.infinite_columns.insert(column.name.clone());
            }
        }

        let names = columns.iter().map(|column| &column.name);
        let of_key: Vec<&String> = if key.is_empty() { names.clone().collect() } else { key.iter().collect() };
        let key = of_key.iter().map(|name| format!("{name} = {}", value(name))).collect::<Vec<_>>().join(", ");
        let range = self.hasher.hash_one(&key) % RANGES;
        let hash = self.hasher.hash_one(names.map(value).collect::<Vec<_>>());
        let of_key = self.chosen.contains(&range).then(|| self.rows.keys.entry(key).or_default());
        for (count, sum) in [self.rows.ranges.entry(range).or_default()].into_iter().chain(of_key) {
            *count += 1;
            *sum = sum.wrapping_add(hash);
        }
    }
}

/// Collects the source's warnings, which are about tables and columns that it leaves out.
#[derive(Default)]
struct Warnings(Mutex<BTreeSet<String>>);

impl TaskLog for Warnings {
    fn line(&self, _: &str) {}

    fn warn(&self, text: &str) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(text.to_owned());
    }
}

/// Reads a snapshot, until it ends or `each` returns false.
async fn read_source(options: &Value, log: Arc<Warnings>, mut each: impl FnMut(Event<'_>) -> bool) -> Result<()> {
    let source = millrace_connector_registry::source(&NativeConnector {
        connector: "postgres".to_owned(),
        options: options.to_string(),
    })?;
    source.probe(&AccessPolicy::unrestricted()).await?;
    let mut reader = source.reader(SourceContext::alone(AccessPolicy::unrestricted(), log))?;
    let arrived = reader.arrived().context("the source cannot wake its reader")?;
    let mut offset = Vec::new();
    loop {
        let mut out = BatchBuilder::new(BatchFlags::default());
        let polled = reader.poll(&[], &offset, &mut out, POLL_BYTES).await?;
        for record in out.finish_view().rows() {
            if !Event::parse(record.payload).map_err(|reason| anyhow!(reason))?.is_none_or(&mut each) {
                return Ok(());
            }
        }
        match polled.status {
            PollStatus::Finished => return Ok(()),
            PollStatus::More => {}
            _ => arrived.notified().await,
        }
        offset = polled.offset;
    }
}

struct Sides {
    source: Value,
    sink: Box<dyn SinkConnector>,
    hasher: RandomState,
}

impl Sides {
    fn target(&self) -> Result<&dyn MirrorTarget> {
        self.sink.mirror_target().context(
            "this sink does not support reading its output back\nWhat to do: compare the rows with another client",
        )
    }

    async fn tables(&self, progress: &Progress) -> Result<Vec<Table>> {
        let mut tables = Vec::new();
        let warnings = Arc::new(Warnings::default());
        read_source(&self.source, Arc::clone(&warnings), |Event { source, change }| {
            let Change::Describe(description) = change else { return false };
            let source =
                Source { db: None, schema: source.schema.into_owned().into(), table: source.table.into_owned().into() };
            tables.push(Table { source, description });
            true
        })
        .await?;

        for warning in warnings.0.lock().unwrap_or_else(PoisonError::into_inner).iter() {
            progress.warn(&format!("Warning: {warning}."));
        }
        Ok(tables)
    }

    /// Returns what the source has of a table, and then what its copy has.
    async fn read(&self, Table { source, description }: &Table, chosen: &BTreeSet<u64>) -> Result<[Rows; 2]> {
        let reader = || Reader {
            hasher: self.hasher.clone(),
            description: description.clone(),
            chosen: chosen.clone(),
            rows: Rows::default(),
        };
        let mut original = reader();
        let copy = Arc::new(Mutex::new(reader()));
        let mut options = self.source.clone();
        let quoted = [&source.schema, &source.table].map(|name| format!("\"{}\"", name.replace('"', "\"\"")));
        options["tables"] = json!([quoted.join(".")]);
        options["include"] = json!([]);
        options["exclude"] = json!([]);

        read_source(&options, Arc::default(), |event| {
            if let Change::Insert(row) = event.change {
                original.add(row.as_bytes());
            }
            true
        })
        .await?;

        let shared = Arc::clone(&copy);
        let add = move |json: &[u8]| shared.lock().unwrap_or_else(PoisonError::into_inner).add(json);
        self.target()?.read_back(source, description, &AccessPolicy::unrestricted(), Box::new(add)).await?;
        let copy = std::mem::take(&mut copy.lock().unwrap_or_else(PoisonError::into_inner).rows);
        Ok([original.rows, copy])
    }
}

fn differing<K: Ord>([one, other]: [&BTreeMap<K, Checksum>; 2]) -> BTreeSet<&K> {
    one.keys().chain(other.keys()).filter(|key| one.get(key) != other.get(key)).collect()
}

/// What is known about a table.
#[derive(Default)]
struct Finding {
    /// How the columns of the copy differ.
    columns: Vec<String>,
    warnings: Vec<String>,
    rows: u64,
    chosen: BTreeSet<u64>,
    /// The number of ranges that differ, and are not compared row by row.
    unexamined: usize,
    /// The keys that differed, with the source's rows then.
    suspects: BTreeMap<String, Option<Checksum>>,
    /// Each key with what is wrong.
    different: Vec<(String, &'static str)>,
    /// The number of rows that differed, and have changed since.
    changing: u64,
}

impl Finding {
    fn is_suspect(&self) -> bool {
        !self.columns.is_empty() || !self.suspects.is_empty()
    }
}

async fn first_look(sides: &Sides, table: &Table) -> Result<Finding> {
    let columns =
        sides.target()?.compare_columns(&table.source, &table.description, &AccessPolicy::unrestricted()).await?;
    let [original, copy] = sides.read(table, &BTreeSet::new()).await?;
    let rows = original.ranges.values().map(|(count, _)| count).sum();
    let mut finding = Finding { columns, rows, ..Finding::default() };

    if sides.source["typed"] == true {
        let warning =
            |name| format!("the copy of {name:?} has {INFINITY} for infinity, or {NEGATIVE_INFINITY} for -infinity");
        finding.warnings = copy.infinite_columns.iter().map(warning).collect();
    }

    let mut compared = 0;
    for range in differing([&original.ranges, &copy.ranges]) {
        compared += [&original, &copy].iter().filter_map(|side| Some(side.ranges.get(range)?.0)).max().unwrap_or(0);
        if compared <= COMPARED_MAX || finding.chosen.is_empty() {
            finding.chosen.insert(*range);
        } else {
            finding.unexamined += 1;
        }
    }

    if !finding.chosen.is_empty() {
        let [original, copy] = sides.read(table, &finding.chosen).await?;
        let keys = differing([&original.keys, &copy.keys]).into_iter();
        finding.suspects = keys.map(|key| (key.clone(), original.keys.get(key).copied())).collect();
    }
    Ok(finding)
}

async fn second_look(sides: &Sides, table: &Table, finding: &mut Finding) -> Result<()> {
    finding.columns =
        sides.target()?.compare_columns(&table.source, &table.description, &AccessPolicy::unrestricted()).await?;
    let [original, copy] = sides.read(table, &finding.chosen).await?;
    for (key, before) in std::mem::take(&mut finding.suspects) {
        match (original.keys.get(&key).copied(), copy.keys.get(&key).copied()) {
            (now, copied) if copied == now || copied == before => {}
            (now, _) if now != before => finding.changing += 1,
            (_, None) => finding.different.push((key, "is missing in the copy")),
            (None, _) => finding.different.push((key, "is only in the copy")),
            _ => finding.different.push((key, "differs")),
        }
    }
    Ok(())
}

/// `column_advice` says what to do about a table whose columns differ.
pub(super) async fn run(plan: &MirrorPlan, wait: Option<&str>, is_json: bool, column_advice: &str) -> Result<()> {
    let wait_ms = wait.map_or(Ok(plan.delay_ms), millrace_types::parse_duration_ms).context("--wait")?;
    let mut source = plan.source.clone();
    source["snapshot"] = json!("initial-only");
    source["truncate-first"] = json!(false);
    source["mark-snapshots"] = json!(false);
    let sides = Sides { source, sink: millrace_connector_registry::sink(&plan.sink())?, hasher: RandomState::new() };
    let progress = Progress::new(is_json);

    let tables = sides.tables(&progress).await?;
    let name = |table: &Table| format!("{}.{}", table.source.schema, table.source.table);
    let mut findings = Vec::new();
    for table in &tables {
        progress.set_step(format!("comparing {}", name(table)));
        findings.push(first_look(&sides, table).await.with_context(|| name(table))?);
    }

    if findings.iter().any(Finding::is_suspect) {
        progress.set_step(format!(
            "some tables differ: waiting {} for the mirror to catch up",
            span(wait_ms.cast_signed())
        ));
        tokio::time::sleep(Duration::from_millis(wait_ms)).await;
    }
    for (table, finding) in tables.iter().zip(&mut findings).filter(|(_, finding)| finding.is_suspect()) {
        second_look(&sides, table, finding).await.with_context(|| name(table))?;
    }

    progress.done();
    let named: Vec<_> = tables.iter().map(name).zip(&findings).collect();
    print(&named, is_json)?;

    let misshapen = findings.iter().filter(|finding| !finding.columns.is_empty()).count() as u64;
    ensure!(
        misshapen == 0,
        "the columns of {} differ from the database\n{column_advice}",
        plural(misshapen, "table", "tables")
    );
    let different = findings.iter().map(|finding| finding.different.len() as u64).sum();
    ensure!(different == 0, "{} from the database", plural(different, "row differs", "rows differ"));
    let is_certain = findings.iter().all(|finding| finding.changing == 0 && finding.unexamined == 0);
    ensure!(
        is_certain,
        "verification is inconclusive: no mismatch was found, but some rows change too often to compare\n\
         Verify again when the source database has fewer writes."
    );
    Ok(())
}

fn print(findings: &[(String, &Finding)], is_json: bool) -> Result<()> {
    if is_json {
        let table =
            |(name, Finding { columns, warnings, rows, different, changing, unexamined, .. }): &(String, &Finding)| {
                let named: Vec<_> = different
                    .iter()
                    .take(NAMED_MAX)
                    .map(|(key, fault)| json!({ "key": key, "fault": fault }))
                    .collect();
                json!({
                    "table": name, "rows": rows, "different": different.len(), "named": named, "changing": changing,
                    "unexaminedRanges": unexamined, "columns": columns, "warnings": warnings,
                })
            };
        return print_json(&json!({ "tables": findings.iter().map(table).collect::<Vec<_>>() }));
    }
    for (name, Finding { columns, warnings, rows, different, changing, unexamined, .. }) in findings {
        let counts = [
            (columns.len() as u64, "mismatched in the schema"),
            (different.len() as u64, "different"),
            (*changing, "still changing"),
            (*unexamined as u64, "further ranges differ"),
        ];
        let faults: Vec<_> =
            counts.iter().filter(|(count, _)| *count > 0).map(|(count, what)| format!("{count} {what}")).collect();
        let outcome = if faults.is_empty() { "equal".to_owned() } else { faults.join(", ") };
        println_stdout(&format!("{name}: {}, {outcome}", plural(*rows, "row", "rows")));
        columns.iter().for_each(|difference| println_stdout(&format!("  {difference}")));
        warnings.iter().for_each(|warning| println_stdout(&format!("  warning: {warning}")));
        different.iter().take(NAMED_MAX).for_each(|(key, fault)| println_stdout(&format!("  {key:.300} {fault}")));
    }
    Ok(())
}
