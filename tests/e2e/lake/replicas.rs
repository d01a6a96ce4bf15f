//! Iceberg tables that follow described source tables: snapshots, defaults, omitted values, pauses and owners.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use millrace_connector_api::change_events::{Change, Event, UNAVAILABLE};
use millrace_tests::wait;
use millrace_types::SnapshotKind;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::harness::{Lake, refused, seeds, sink, with};
use super::job::Job;

/// Rolls the files, whatever the interval.
const ROLLING: SnapshotKind = SnapshotKind::Upgrade;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tables_are_replicated() -> Result<()> {
    let lake = &mut Lake::start()?;
    a_snapshot_replaces_rows_types_and_key_at_once(lake).await.context("snapshots")?;
    a_default_reaches_the_rows_of_a_table_without_a_key(lake).await.context("defaults")?;
    only_the_table_with_a_problem_is_paused(lake).await.context("pauses")?;
    changes_by_other_engines_pause_a_table(lake).await.context("other engines")?;
    a_forbidden_table_is_paused_and_gains_no_files(lake).await.context("permissions")?;
    a_pause_publishes_no_part_of_a_transaction(lake).await.context("transactions")?;
    infinite_dates_are_reported(lake).await.context("infinities")?;
    a_table_has_one_owner(lake).await.context("owners")?;
    for seed in seeds(1) {
        omitted_values_are_kept(lake, seed).await.with_context(|| format!("seed {seed}"))?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn problems_in_the_lake_are_reported_by_table() -> Result<()> {
    let lake = &mut Lake::start()?;
    a_forbidden_location_pauses_only_its_table(lake).await.context("locations")?;
    a_damaged_file_pauses_its_table(lake).await.context("damaged files")?;
    idle_tables_report_their_problems(lake).await.context("idle tables")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_change_of_destination_hides_missed_changes() -> Result<()> {
    let lake = &mut Lake::start()?;
    let table = Source::new("resumed", &[("id", "INT")]);
    let resume = |id: u32| [table.describe("none"), table.insert(&json!({ "id": id }))];
    let mut job = start(lake).await?;
    let original = job.options.clone();
    let without_pauses = with(&original, &json!({ "pause-tables": false }));

    // Like a checkpoint of release 0.4, this one names no destination.
    job.options = without_pauses.clone();
    job.start(1, None).await?;
    job.write(0, &table.snapshot(&json!({ "id": 1 }))).await?;
    let old = job.complete(ROLLING).await?;
    job.options = with(&original, &json!({ "namespace": "other" }));
    job.start(1, Some(&old)).await?;
    job.write(0, &resume(2)).await?;
    refused(job.complete(ROLLING).await, "none of its tables")?;

    job.options = original.clone();
    job.start(1, Some(&old)).await?;
    job.write(0, &resume(2)).await?;
    let saved = job.complete(ROLLING).await?;
    for change in [
        json!({ "namespace": "other" }),
        json!({ "namespace": null }),
        json!({ "namespace": null, "table": "a.b", "pause-tables": false }),
    ] {
        job.options = with(&original, &change);
        refused(job.start(1, Some(&saved)).await, "has written to the namespace")?;
    }

    // The same catalog has a new address.
    job.options = original.clone();
    job.options["catalog"]["url"] = lake.oracle.call("relays.start", json!(["restricted"]))?;
    job.start(1, Some(&saved)).await?;
    job.write(0, &resume(3)).await?;
    job.complete(ROLLING).await?;
    let moved = job.complete(ROLLING).await?;
    table.expect_rows(lake, &["1", "2", "3"])?;

    // An older copy of the catalog has the table's UUID, but not the marks of its commits.
    let properties = lake.oracle.call("iceberg.properties", table.copy())?;
    let keys = properties.as_object().context("properties")?.keys();
    let marks: Vec<_> = keys.filter(|key| key.starts_with("millrace.committed.")).collect();
    let removal = json!({ "action": "remove-properties", "removals": marks });
    lake.oracle.call("iceberg.send_updates", json!([table.copy()[0], [removal]]))?;

    let mut latest = moved.clone();
    for options in [without_pauses, original] {
        job.options = options;
        job.start(1, Some(&latest)).await?;
        job.write(0, &resume(4)).await?;
        latest = job.complete(ROLLING).await?;
        table.expect_status(&job, "lacks an earlier commit")?;
    }
    job.write(0, &table.snapshot(&json!({ "id": 5 }))).await?;
    job.complete(ROLLING).await?;
    table.expect_status(&job, "None")?;
    table.expect_rows(lake, &["5"])?;

    // Another address without any of the tables is another catalog.
    lake.oracle.call("iceberg.drop", table.copy())?;
    refused(job.start(1, Some(&moved)).await, "none of its tables")
}

/// Makes the events of a source table.
#[derive(Clone)]
pub struct Source {
    name: String,
    columns: Vec<Value>,
    key: Value,
}

impl Source {
    pub fn new(name: &str, columns: &[(&str, &str)]) -> Self {
        let columns = columns.iter().map(|(name, typed)| json!({ "name": name, "type": "", "typed": typed }));
        Self { name: name.to_owned(), columns: columns.collect(), key: json!(["id"]) }
    }

    fn event(&self, fields: &Value) -> String {
        with(fields, &json!({ "source": { "schema": "public", "table": self.name } })).to_string()
    }

    pub fn describe(&self, snapshot: &str) -> String {
        let continues = snapshot != "begins";
        self.event(&json!({ "op": "s", "columns": self.columns, "key": self.key, "snapshot": snapshot, "continues": continues }))
    }

    pub fn insert(&self, row: &Value) -> String {
        self.event(&json!({ "op": "c", "after": row }))
    }

    pub fn snapshot(&self, row: &Value) -> [String; 3] {
        [self.describe("begins"), self.insert(row), self.event(&json!({ "op": "e" }))]
    }

    fn add_text_column(&mut self, name: &str, default: &str) -> String {
        let column = json!({ "name": name, "type": "", "typed": "STRING" });
        let mut filling = self.clone();
        filling.columns.push(with(&column, &json!({ "fill": json!(default).to_string() })));
        self.columns.push(with(&column, &json!({ "continues": true })));
        filling.describe("none")
    }

    /// Returns the arguments for an oracle.
    pub fn copy(&self) -> Value {
        json!([format!("copies.{}", self.name)])
    }

    fn expect_rows(&self, lake: &mut Lake, expected: &[impl AsRef<str>]) -> Result<()> {
        let expected: Value = expected.iter().map(AsRef::as_ref).collect();
        let found = lake.oracle.call("iceberg.lines", self.copy())?;
        ensure!(found == expected, "{}: {found} instead of {expected}", self.name);
        Ok(())
    }

    pub fn expect_status(&self, job: &Job, words: &str) -> Result<()> {
        let log = job.log.text();
        let prefix = format!("public.{} is ", self.name);
        ensure!(
            log.lines().rfind(|line| line.starts_with(&prefix)).is_some_and(|line| line.contains(words)),
            "{prefix}not {words}: {log}"
        );
        Ok(())
    }
}

pub async fn start(lake: &Lake) -> Result<Job> {
    let options = json!({
        "table": null, "namespace": "copies", "format": "debezium-json", "evolve": true, "commit-interval": "100000 h",
        "pause-tables": true, "owner": "first",
    });
    let mut job = Job::new(&lake.table("", &options), &lake.policy);
    job.start(1, None).await.map(|()| job)
}

async fn a_snapshot_replaces_rows_types_and_key_at_once(lake: &mut Lake) -> Result<()> {
    let mut job = start(lake).await?;
    let old = Source::new("swapped", &[("id", "INT"), ("v", "INT")]);
    job.write(0, &old.snapshot(&json!({ "id": 1, "v": 5 }))).await?;
    job.complete(SnapshotKind::Checkpoint).await?;
    old.expect_rows(lake, &["1 5"])?;

    // The first of these two snapshots is abandoned.
    let mut new = Source::new("swapped", &[("id", "INT"), ("v", "STRING"), ("w", "INT")]);
    new.key = json!(["id", "v"]);
    for id in [9, 2] {
        job.write(0, &[new.describe("begins"), new.insert(&json!({ "id": id, "v": "a", "w": 0 }))]).await?;
        job.complete(ROLLING).await?;
    }
    job.write(0, &[new.insert(&json!({ "id": 2, "v": "b", "w": 1 }))]).await?;
    let halfway = job.complete(SnapshotKind::Checkpoint).await?;
    old.expect_rows(lake, &["1 5"])?;
    old.expect_status(&job, "Snapshotting")?;
    ensure!(differences(lake, &job, &new).await?.len() == 2);

    job.start(1, Some(&halfway)).await?;
    job.write(0, &[new.describe("continues"), new.event(&json!({ "op": "e" }))]).await?;
    let ended = job.complete(SnapshotKind::Checkpoint).await?;
    new.expect_status(&job, "None")?;
    job.start(1, Some(&ended)).await?;

    new.expect_rows(lake, &["2 a 0", "2 b 1"])?;
    ensure!(lake.oracle.call("iceberg.snapshots", new.copy())? == 2);
    ensure!(lake.oracle.call("iceberg.identifiers", new.copy())? == new.key);
    ensure!(differences(lake, &job, &new).await?.is_empty());
    Ok(())
}

async fn differences(lake: &Lake, job: &Job, table: &Source) -> Result<Vec<String>> {
    let record = table.describe("none");
    let Ok(Some(Event { source, change: Change::Describe(description) })) = Event::parse(record.as_bytes()) else {
        anyhow::bail!("{record} is no description");
    };
    Ok(sink(&job.options)?
        .mirror_target()
        .context("no mirror target")?
        .compare_columns(&source, &description, &lake.policy)
        .await?)
}

async fn a_default_reaches_the_rows_of_a_table_without_a_key(lake: &mut Lake) -> Result<()> {
    let mut job = start(lake).await?;
    let mut table = Source { key: json!([]), ..Source::new("filled", &[("id", "INT")]) };
    job.write(0, &table.snapshot(&json!({ "id": 1 }))).await?;
    job.complete(SnapshotKind::Checkpoint).await?;

    job.write(0, &[table.insert(&json!({ "id": 2 })), table.add_text_column("v", "new")]).await?;
    let update = json!({ "op": "u", "before": { "id": 1, "v": "new" }, "after": { "id": 1, "v": null } });
    job.write(0, &[table.event(&update)]).await?;
    table.expect_rows(lake, &["1"])?;

    job.complete(SnapshotKind::Checkpoint).await?;
    table.expect_rows(lake, &["1 None", "2 new"])
}

async fn only_the_table_with_a_problem_is_paused(lake: &mut Lake) -> Result<()> {
    let mut job = start(lake).await?;
    let names = ["healthy", "bad_value", "dropped", "lost_column", "bad.name", "Refused Name"];
    let tables = names.map(|name| Source::new(name, &[("id", "INT"), ("v", "STRING")]));
    let [healthy, bad_value, dropped, lost_column, ..] = &tables;
    for table in &tables {
        job.write(0, &table.snapshot(&json!({ "id": 1 }))).await?;
    }
    job.complete(SnapshotKind::Checkpoint).await?;

    job.write(0, &[bad_value.insert(&json!({ "id": "text" }))]).await?;
    job.write(0, &tables.each_ref().map(|table| table.insert(&json!({ "id": 2 })))).await?;
    let rolled = job.prepare(ROLLING).await?;
    lake.oracle.call("iceberg.drop", dropped.copy())?;
    lake.oracle.call("iceberg.replace_column", json!([lost_column.copy()[0], "v"]))?;
    job.notify(&rolled, || true).await?;

    let saved = job.complete(SnapshotKind::Checkpoint).await?;
    job.start(1, Some(&saved)).await?;
    for table in &tables {
        job.write(0, &[table.describe("none"), table.insert(&json!({ "id": 3 }))]).await?;
    }
    job.complete(ROLLING).await?;
    healthy.expect_rows(lake, &["1 None", "2 None", "3 None"])?;
    lost_column.expect_rows(lake, &["1 None"])?;
    tables[1..].iter().try_for_each(|table| table.expect_status(&job, "Paused"))?;

    for table in [bad_value, dropped, lost_column] {
        job.write(0, &table.snapshot(&json!({ "id": 4, "v": "a" }))).await?;
        job.complete(SnapshotKind::Checkpoint).await?;
        table.expect_status(&job, "None")?;
        table.expect_rows(lake, &["4 a"])?;
    }
    Ok(())
}

async fn changes_by_other_engines_pause_a_table(lake: &mut Lake) -> Result<()> {
    let mut job = start(lake).await?;
    let columns = [("id", "INT"), ("v", "INT")];
    let cases: [(&[&str], &str); 6] = [
        (&["rewrite"], "None"),
        (&["roll_back"], "rolled back"),
        (&["roll_back", "rewrite"], "rolled back"),
        (&["remove_main_branch"], "replaced"),
        (&["remove_main_branch", "rewrite"], "replaced"),
        (&["rename_last_column"], "renamed"),
    ];
    let table = Source::new("changed", &columns);
    for (changes, status) in cases {
        job.write(0, &table.snapshot(&json!({ "id": 1 }))).await?;
        job.complete(ROLLING).await?;
        job.write(0, &[table.insert(&json!({ "id": 2 }))]).await?;
        job.complete(ROLLING).await?;
        table.expect_status(&job, "None")?;

        for change in changes {
            lake.oracle.call(&format!("iceberg.{change}"), table.copy())?;
        }
        job.write(0, &[table.insert(&json!({ "id": 3 }))]).await?;
        job.complete(ROLLING).await?;
        table.expect_status(&job, status).with_context(|| changes.join(", "))?;
    }

    lake.oracle.call("iceberg.partition_and_sort", table.copy())?;
    job.write(0, &Source::new("changed", &[("id", "STRING")]).snapshot(&json!({ "id": "a" }))).await?;
    job.complete(ROLLING).await?;
    table.expect_status(&job, "the partition field")?;
    table.expect_status(&job, "and the sort order")
}

async fn a_forbidden_table_is_paused_and_gains_no_files(lake: &mut Lake) -> Result<()> {
    let mut job = start(lake).await?;
    job.options["catalog"]["url"] = lake.oracle.call("relays.start", json!(["restricted"]))?;
    job.start(1, None).await?;
    let [allowed, forbidden] = ["allowed", "forbidden"].map(|name| Source::new(name, &[("id", "INT")]));
    for table in [&forbidden, &allowed] {
        job.write(0, &table.snapshot(&json!({ "id": 1 }))).await?;
    }
    job.complete(ROLLING).await?;
    forbidden.expect_status(&job, "403")?;

    let files = lake.oracle.call("iceberg.stored_files", forbidden.copy())?;
    job.write(0, &[&forbidden, &allowed].map(|table| table.insert(&json!({ "id": 2 })))).await?;
    job.complete(ROLLING).await?;
    allowed.expect_rows(lake, &["1", "2"])?;
    ensure!(lake.oracle.call("iceberg.stored_files", forbidden.copy())? == files);

    // Credentials that work for nothing fail the job, which loses no changes.
    lake.oracle.call("relays.revoke", json!([]))?;
    job.write(0, &[allowed.insert(&json!({ "id": 3 }))]).await?;
    refused(job.complete(ROLLING).await, "403")
}

async fn a_forbidden_location_pauses_only_its_table(lake: &mut Lake) -> Result<()> {
    let mut job = start(lake).await?;
    job.options["s3"]["endpoint"] = lake.oracle.call("relays.start", json!(["restricted_bucket"]))?;
    job.options["owner"] = json!("restricted");
    job.start(1, None).await?;

    let names = ["no_access", "no_journal", "no_data", "no_metadata", "no_replay", "open"];
    let tables = names.map(|name| Source::new(name, &[("id", "INT")]));
    let [forbidden @ .., open] = &tables;
    lake.oracle.call("relays.deny", json!(["/no_access/"]))?;
    for table in tables.iter().rev() {
        job.write(0, &table.snapshot(&json!({ "id": 1 }))).await?;
    }
    job.complete(ROLLING).await?;

    lake.oracle.call("relays.deny", json!(["/no_journal/"]))?;
    job.write(0, &tables.each_ref().map(|table| table.insert(&json!({ "id": 2 })))).await?;
    let journaled = job.complete(SnapshotKind::Checkpoint).await?;

    lake.oracle.call("relays.deny", json!(["/no_replay/"]))?;
    job.start(1, Some(&journaled)).await?;
    lake.oracle.call("relays.deny", json!(["/no_data/data/", "/no_metadata/metadata/"]))?;
    for table in &tables {
        job.write(0, &[table.describe("none"), table.insert(&json!({ "id": 3 }))]).await?;
    }
    job.complete(ROLLING).await?;
    forbidden.iter().try_for_each(|table| table.expect_status(&job, "403"))?;
    open.expect_rows(lake, &["1", "2", "3"])?;

    // A bucket that refuses everything fails the job, which loses no changes.
    lake.oracle.call("relays.deny", json!(["/"]))?;
    job.write(0, &[open.insert(&json!({ "id": 4 }))]).await?;
    refused(job.complete(ROLLING).await, "403")
}

async fn a_damaged_file_pauses_its_table(lake: &mut Lake) -> Result<()> {
    let mut job = start(lake).await?;
    for (name, ending) in [("damaged_rows", ".parquet"), ("damaged_manifest", "-m0.avro"), ("damaged_list", ".avro")] {
        let table = Source::new(name, &[("id", "INT")]);
        job.write(0, &table.snapshot(&json!({ "id": 1 }))).await?;
        job.complete(ROLLING).await?;

        lake.oracle.call("iceberg.damage", json!([table.copy()[0], ending]))?;
        job.write(0, &[table.insert(&json!({ "id": 1 }))]).await?;
        job.complete(ROLLING).await?;
        table.expect_status(&job, ending)?;
    }
    Ok(())
}

async fn a_pause_publishes_no_part_of_a_transaction(lake: &mut Lake) -> Result<()> {
    let mut job = start(lake).await?;
    let mut table = Source::new("interrupted", &[("id", "INT")]);
    job.write(0, &table.snapshot(&json!({ "id": 1 }))).await?;

    // A new column makes the subtask write its buffer, as a large transaction does.
    job.write(0, &[table.insert(&json!({ "id": 2 })), table.add_text_column("v", "new")]).await?;
    job.write(0, &[table.insert(&json!({ "id": "text" }))]).await?;
    job.complete(ROLLING).await?;

    table.expect_status(&job, "Paused")?;
    table.expect_rows(lake, &["1"])
}

async fn idle_tables_report_their_problems(lake: &mut Lake) -> Result<()> {
    let mut job = start(lake).await?;
    job.options["commit-interval"] = json!("0 s");
    job.start(1, None).await?;

    let cases =
        [("rewrite", "None"), ("drop", "dropped"), ("roll_back", "rolled back"), ("rename_last_column", "renamed")];
    let table = |change: &str| Source::new(&format!("idle_{change}"), &[("id", "INT"), ("v", "INT")]);
    for (change, _) in cases {
        for id in [1, 2] {
            job.write(0, &table(change).snapshot(&json!({ "id": id }))).await?;
            job.complete(ROLLING).await?;
        }
        lake.oracle.call(&format!("iceberg.{change}"), table(change).copy())?;
    }

    let are_reported = async || {
        job.complete(SnapshotKind::Checkpoint).await?;
        Ok(cases.iter().try_for_each(|(change, status)| table(change).expect_status(&job, status)).ok())
    };
    wait::until("the problems of idle tables", are_reported).await?;

    for (change, _) in cases {
        job.write(0, &table(change).snapshot(&json!({ "id": 3 }))).await?;
        job.complete(ROLLING).await?;
        table(change).expect_status(&job, "None")?;
    }
    Ok(())
}

async fn infinite_dates_are_reported(lake: &mut Lake) -> Result<()> {
    let mut job = start(lake).await?;
    let columns = [("id", "INT"), ("a", "DATE"), ("b", "ARRAY<TIMESTAMP_LTZ(6)>"), ("c", "DATE")];
    let mut table = Source::new("infinite", &columns);
    let row = json!({ "id": 1, "a": "+294247-01-01", "b": ["-290307-01-01T00:00:00Z"], "c": "9999-12-31" });
    job.write(0, &table.snapshot(&row)).await?;
    let saved = job.complete(ROLLING).await?;

    job.start(1, Some(&saved)).await?;
    table
        .columns
        .push(json!({ "name": "d", "type": "", "typed": "TIMESTAMP(6)", "fill": r#""+294247-01-01T00:00:00""# }));
    job.write(0, &[table.describe("none")]).await?;
    job.complete(ROLLING).await?;
    table.expect_status(&job, "Streaming")?;
    table.expect_status(&job, r#"infinity in \"a\", \"b\", \"d\" is"#)?;

    job.write(0, &Source::new("infinite", &columns).snapshot(&json!({ "id": 1 }))).await?;
    job.complete(ROLLING).await?;
    table.expect_status(&job, "None")
}

async fn a_table_has_one_owner(lake: &mut Lake) -> Result<()> {
    let table = Source::new("owned", &[("id", "INT")]);
    let mut first = start(lake).await?;
    first.write(0, &table.snapshot(&json!({ "id": 1 }))).await?;
    first.complete(SnapshotKind::Checkpoint).await?;

    let mut second = start(lake).await?;
    second.options = with(&second.options, &json!({ "owner": "second" }));
    second.start(1, None).await?;
    refused(second.write(0, &table.snapshot(&json!({ "id": 2 }))).await, "belongs to the mirror")?;

    second.options = with(&second.options, &json!({ "take-over": true }));
    second.start(1, None).await?;
    second.write(0, &table.snapshot(&json!({ "id": 2 }))).await?;
    second.complete(SnapshotKind::Checkpoint).await?;
    table.expect_status(&second, "None")?;

    first.write(0, &[table.insert(&json!({ "id": 3 }))]).await?;
    first.complete(ROLLING).await?;
    table.expect_status(&first, "belongs to the mirror")?;
    table.expect_rows(lake, &["2"])?;

    sink(&second.options)?.mirror_target().context("no mirror target")?.release(&lake.policy).await?;
    ensure!(lake.oracle.call("iceberg.properties", table.copy())?["millrace.owner"].is_null());

    // After its first snapshot was refused, a mirror must not replace the rows with a later one.
    let initial = with(&serde_json::from_str(&table.describe("begins"))?, &json!({ "first": true }));
    first.write(0, &[initial.to_string()]).await?;
    first.write(0, &table.snapshot(&json!({ "id": 4 }))).await?;
    first.complete(ROLLING).await?;
    table.expect_status(&first, "has rows already")
}

/// By id, the values of the columns `c0`, `c1` and so on.
type Rows = BTreeMap<u32, Vec<String>>;

/// Changes a row. An update omits some of its values, and may change its key.
fn random_change(rng: &mut StdRng, table: &Source, rows: &mut Rows) -> String {
    let id = rng.random_range(0..20);
    let old = rows.remove(&id);
    if old.is_some() && rng.random_bool(0.15) {
        return table.event(&json!({ "op": "d", "before": { "id": id } }));
    }

    let new_id = Some(rng.random_range(0..20)).filter(|other| !rows.contains_key(other)).unwrap_or(id);
    let mut after = json!({ "id": new_id });
    let mut values = Vec::new();
    for column in 0..table.columns.len() - 1 {
        let fresh = rng.random_range(0..1000).to_string();
        let (value, sent) = match &old {
            Some(old) if rng.random_bool(0.7) => (old[column].clone(), UNAVAILABLE.to_owned()),
            _ => (fresh.clone(), fresh),
        };
        after[format!("c{column}")] = json!(sent);
        values.push(value);
    }
    rows.insert(new_id, values);

    let before = (new_id != id).then(|| json!({ "id": id }));
    if old.is_some() {
        table.event(&json!({ "op": "u", "before": before, "after": after }))
    } else {
        table.insert(&after)
    }
}

/// Random updates through new defaults, compactions and restores.
async fn omitted_values_are_kept(lake: &mut Lake, seed: u64) -> Result<()> {
    let rng = &mut StdRng::seed_from_u64(seed);
    let mut job = start(lake).await?;
    let mut table = Source::new(&format!("large{seed}"), &[("id", "INT"), ("c0", "STRING")]);
    let mut rows = Rows::from([(0, vec!["first".to_owned()])]);
    job.write(0, &table.snapshot(&json!({ "id": 0, "c0": "first" }))).await?;
    let mut saved = (job.complete(SnapshotKind::Checkpoint).await?, table.clone(), rows.clone());

    for step in 0..16 {
        if rng.random_bool(0.25) {
            let default = format!("default{step}");
            let name = format!("c{}", table.columns.len() - 1);
            job.write(0, &[table.add_text_column(&name, &default)]).await?;
            rows.values_mut().for_each(|values| values.push(default.clone()));
        }
        let changes: Vec<_> = (0..rng.random_range(0..25)).map(|_| random_change(rng, &table, &mut rows)).collect();
        job.write(0, &changes).await?;

        let prepared = job.prepare(if rng.random_bool(0.5) { ROLLING } else { SnapshotKind::Checkpoint }).await?;
        if step == 12 {
            lake.oracle.call("iceberg.maintain", table.copy())?;
        }
        if rng.random_bool(0.8) {
            job.notify(&prepared, || rng.random_bool(0.6)).await?;
            saved = (prepared, table.clone(), rows.clone());
        }
        if rng.random_bool(0.4) {
            job.start(1, Some(&saved.0)).await?;
            table.clone_from(&saved.1);
            rows.clone_from(&saved.2);
            job.write(0, &[table.describe("none")]).await?;
        }
    }
    job.finish().await?;

    let mut expected: Vec<_> = rows.iter().map(|(id, values)| format!("{id} {}", values.join(" "))).collect();
    expected.sort();
    table.expect_status(&job, "None")?;
    table.expect_rows(lake, &expected)
}
