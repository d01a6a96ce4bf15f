//! The queries of `tests/oracles/sql/cases` give Apache Flink's rows and types.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use millrace_client::api::SqlRequest;
use millrace_tests::cluster::Cluster;
use millrace_tests::hosted::all_passed;
use millrace_tests::jobs::all_tasks;
use millrace_tests::{checkpoints, repository, wait};
use millrace_types::ExecutionState;

use super::command::{Table, millrace, script};

/// The cases that are killed in every run: one for each kind of state.
const KILLED: [&str; 10] = [
    "dedup_last_counted",
    "distinct_aggregates",
    "interval_left",
    "join_full",
    "match_dip",
    "over_rows",
    "temporal_left",
    "top_of_changes",
    "window_hop",
    "window_session",
];

fn cases() -> PathBuf {
    repository::root().join("tests/oracles/sql/cases")
}

/// Leaves out the cases with late rows, which depend on when watermarks are sent.
fn names() -> Result<Vec<String>> {
    let files = fs::read_dir(cases())?.flatten().filter_map(|entry| entry.file_name().into_string().ok());
    let mut names: Vec<_> = files.filter_map(|file| Some(file.strip_suffix(".sql")?.to_owned())).collect();
    names.retain(|name| !name.starts_with("late_"));
    names.sort();
    ensure!(names.len() >= 50, "cases are missing");
    Ok(names)
}

fn compare(name: &str, table: &Table) -> Result<()> {
    let columns: Vec<_> = table.columns.iter().map(|column| format!("{} {}", column.name, column.type_name)).collect();
    let mut rows = table.rows();
    rows.sort_unstable();
    let found = format!("-- {}\n{}\n", columns.join(", "), rows.join("\n"));
    let expected = fs::read_to_string(cases().join(format!("{name}.rows")))?;
    ensure!(found == expected, "found\n{found}instead of\n{expected}");
    Ok(())
}

fn gives_the_rows_of_flink(name: &str) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &["--slots", "6"])?;
    for parallelism in ["1", "3"] {
        let mut command =
            millrace(folder.path(), &["sql", "-m", &cluster.address(), "--json", "-p", parallelism, "-i"])?;
        let table = Table::of(
            command
                .arg(cases().with_file_name("rounded.sql"))
                .arg("-f")
                .arg(cases().join(format!("{name}.sql")))
                .output()?,
        )?;
        compare(name, &table).with_context(|| format!("at parallelism {parallelism}"))?;
    }
    Ok(())
}

macro_rules! tests {
    ($($name:ident)+) => {
        $(
            #[test]
            fn $name() -> Result<()> {
                gives_the_rows_of_flink(stringify!($name))
            }
        )+

        #[test]
        fn each_case_has_a_test() -> Result<()> {
            assert_eq!(names()?, [$(stringify!($name)),+]);
            Ok(())
        }
    };
}

tests! {
    cast_numbers cast_texts decimal_aggregates decimal_arithmetic dedup_first dedup_last_counted distinct_aggregates
    distinct_having expr_arithmetic expr_logic group_basics group_rollup interval_inner interval_left join_full
    join_inner json_read json_write match_dip match_within nested_access nested_unnest over_rows over_running
    retract_debezium retract_two_levels set_union_all set_union_except string_basics string_patterns subquery_in
    subquery_not_in temporal_left temporal_view time_arithmetic time_parts top_of_changes top_per_key view_computed
    view_with_limit window_cascade window_cumulate window_hop window_join window_old_syntax window_session window_top
    window_tumble zone_day_windows zone_local_time
}

#[tokio::test]
async fn each_kind_of_state_survives_a_kill() -> Result<()> {
    through_a_kill(&KILLED.map(str::to_owned)).await
}

#[tokio::test]
#[ignore = "`just acceptance sql` runs it"]
async fn all_survive_a_kill() -> Result<()> {
    for names in names()?.chunks(KILLED.len()) {
        through_a_kill(names).await?;
    }
    Ok(())
}

/// The jobs read the first half of each file, take a checkpoint, are killed, and read the other half.
async fn through_a_kill(names: &[String]) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let mut cluster = Cluster::start(&tempfile::tempdir_in(folder)?.keep(), &["--slots", "30"])?;
    append_half(folder, 0)?;
    let mut jobs = Vec::new();
    for name in names {
        jobs.push(Job::start(&cluster, folder, name).await.context(name.clone())?);
    }
    for job in &jobs {
        job.wait_for_half(&cluster, 0).await?;
        checkpoints::take(&cluster, &job.id).await?;
    }
    cluster.kill_and_restart()?;
    append_half(folder, 1)?;
    let mut outcomes = Vec::new();
    for job in &jobs {
        job.wait_for_half(&cluster, 1).await?;
        ensure!(checkpoints::stats(&cluster.client, &job.id).await?.restored > 0, "{} began anew", job.name);
        checkpoints::drain(&cluster.client, &job.id, &folder.join("savepoints").to_string_lossy()).await?;
        cluster.wait_finished(&job.id).await?;
        let rounded = fs::read_to_string(cases().with_file_name("rounded.sql"))?;
        let read =
            script(folder, &cluster.address(), &format!("{rounded}{} SELECT * FROM written", job.sink))?.output()?;
        outcomes.push((job.name, Table::of(read).and_then(|table| compare(job.name, &table))));
    }
    all_passed(outcomes)
}

fn lines_of_half(file: &Path, half: usize) -> Result<Vec<String>> {
    let mut first: Vec<_> = fs::read_to_string(file)?.lines().map(|line| format!("{line}\n")).collect();
    let second = first.split_off(first.len() / 2);
    Ok(if half == 0 { first } else { second })
}

fn append_half(folder: &Path, half: usize) -> Result<()> {
    fs::create_dir_all(folder.join("data"))?;
    for entry in fs::read_dir(cases().join("data"))? {
        let entry = entry?;
        let mut copy =
            fs::File::options().create(true).append(true).open(folder.join("data").join(entry.file_name()))?;
        copy.write_all(lines_of_half(&entry.path(), half)?.concat().as_bytes())?;
    }
    Ok(())
}

/// A case that follows growing files, and writes its changes to files.
struct Job<'a> {
    name: &'a str,
    id: String,
    text: String,
    /// The declaration of its output.
    sink: String,
}

impl<'a> Job<'a> {
    async fn start(cluster: &Cluster, folder: &Path, name: &'a str) -> Result<Self> {
        let text = fs::read_to_string(cases().join(format!("{name}.sql")))?;
        let mut request = SqlRequest {
            statement: text.replace("'path' =", "'source.monitor-interval' = '500 ms', 'path' ="),
            folder: Some(folder.display().to_string()),
            parallelism: Some(3),
            options: Some([("execution.checkpointing.interval".to_owned(), "1 h".to_owned())].into()),
            ..SqlRequest::default()
        };
        let described = cluster.client.check_sql(&request).await?;
        ensure!(described.error.is_none(), "{:?}", described.error);
        let columns: Vec<_> = described.columns.iter().map(|of| format!("`{}` {}", of.name, of.type_name)).collect();
        let sink = format!(
            "CREATE TABLE written ({}) WITH ('connector' = 'filesystem', 'path' = '{name}', 'format' = 'debezium-json');",
            columns.join(", ")
        );
        let (declarations, query) = request.statement.trim_end().rsplit_once(";\n").context("its query")?;
        request.statement = format!("{declarations};\n{sink}\nINSERT INTO written\n{query}");
        let id = cluster.client.run_sql(&request).await?.jobid.context("a job")?;
        Ok(Self { name, id, text, sink })
    }

    /// Waits until the current attempt of each source has read exactly that half of its file.
    async fn wait_for_half(&self, cluster: &Cluster, half: usize) -> Result<()> {
        // A source of VALUES finishes at once.
        let has_begun = |state| matches!(state, ExecutionState::Running | ExecutionState::Finished);
        let plan = serde_json::to_value(cluster.wait_for(&self.id, |job| all_tasks(job, has_begun)).await?.plan)?;
        let mut sources = 0;
        for vertex in plan["nodes"].as_array().context("vertices")? {
            let table = vertex["millrace"]["operators"][0]["name"].as_str().context("an operator")?;
            let Some((_, declaration)) = self.text.split_once(&format!("CREATE TABLE {table} ")) else { continue };
            let file = declaration.split('\'').find(|part| part.starts_with("data/")).context("a path")?;
            let lines = lines_of_half(&cases().join(file), half)?.len();
            let vertex = vertex["id"].as_str().context("an id")?;
            let path = format!("/jobs/{}/vertices/{vertex}/subtasks/metrics?get={table}.numRecordsIn&agg=sum", self.id);
            wait::until(&format!("{} to read {lines} rows of {table}", self.name), async || {
                Ok(checkpoints::get(&cluster.client, &path).await?[0]["sum"]
                    .as_f64()
                    .filter(|sum| *sum == lines as f64))
            })
            .await?;
            sources += 1;
        }
        ensure!(sources > 0, "{} has no source: {plan}", self.name);
        Ok(())
    }
}
