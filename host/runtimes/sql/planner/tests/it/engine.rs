//! Runs a script in the SDK's test engine, and gives its final table in the form of Flink's answers in `cases/*.rows`.

use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;

use millrace::graph::NodeKind;
use millrace::testing::{PipelineOptions, run_pipeline};
use millrace::{Error, Program, Result};
use serde_json::Value;
use serde_json::value::RawValue;
use sql_planner::{File, Options, Outcome, Script, plan};

/// Without a seed, each row is a batch. A seed chooses the size of batches, and replaces instances at random.
pub fn run_file(path: &Path, parallelism: u32, seed: Option<u64>) -> Result<String> {
    let rounded = include_str!("../../../../../../tests/oracles/sql/rounded.sql");
    let files =
        [("rounded.sql".to_owned(), rounded.to_owned()), (path.display().to_string(), std::fs::read_to_string(path)?)];
    let files = files.map(|(name, text)| File { name, text });
    let folder = std::path::absolute(path)?.parent().map(|folder| folder.display().to_string());
    run(&files, folder, parallelism, seed)
}

pub fn run(files: &[File], folder: Option<String>, parallelism: u32, seed: Option<u64>) -> Result<String> {
    let script = Rc::new(plan(files, &Options { folder, ..Options::default() })?);
    let columns = match &script.outcome {
        Outcome::Query { columns, .. } => columns.iter().map(|(name, ty)| format!("{name} {ty}")).collect::<Vec<_>>(),
        Outcome::Answer { rows, .. } => return Ok(rows.iter().map(|row| row.join(" | ") + "\n").collect()),
        _ => return Ok(script.plan.clone()),
    };
    let (mut options, rows) = with_inputs(&script, PipelineOptions::new().parallelism(parallelism).rows_per_batch(1))?;
    if let Some(seed) = seed {
        options = options.discard_instances(seed).rows_per_batch([1, 2, 5, 17, 400][seed as usize % 5] + rows / 100);
    }
    let changes = run_pipeline(move |env, _| script.build(env), &options)?.lines("results")?;
    Ok(format!("-- {}\n{}", columns.join(", "), fold(&changes)?))
}

/// Applies changes in their order, and returns the sorted rows.
pub fn fold(changes: &[String]) -> Result<String> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for change in changes {
        let sides: BTreeMap<&str, &RawValue> = serde_json::from_str(change)?;
        if let Some(before) = sides.get("before") {
            let count = counts.entry(before.get()).or_default();
            *count = count
                .checked_sub(1)
                .ok_or_else(|| Error::msg(format_args!("{before} is deleted before it is inserted")))?;
        }
        if let Some(after) = sides.get("after") {
            *counts.entry(after.get()).or_default() += 1;
        }
    }
    Ok(counts.into_iter().map(|(row, count)| format!("{row}\n").repeat(count)).collect())
}

/// Reads what the host's sources would, and also returns the number of lines.
pub fn with_inputs(script: &Script, mut options: PipelineOptions) -> Result<(PipelineOptions, usize)> {
    let program = Program::build(|env, _| script.build(env), &[], 1)?;
    let mut sources = BTreeMap::new();
    for node in &program.graph().nodes {
        if let NodeKind::NativeSource(source) = &node.kind {
            sources.insert(&node.name, serde_json::from_str::<Value>(&source.options)?);
        }
    }
    let mut lines = 0;
    for (name, source) in sources {
        let text = match (source["rows"].as_u64(), source["paths"][0].as_str()) {
            (Some(rows), _) => (0..rows).map(|row| format!("{row}\n")).collect(),
            (_, Some(path)) => std::fs::read_to_string(path)?,
            _ => return Err(Error::msg(format_args!("the table {name} needs a cluster"))),
        };
        lines += text.lines().count();
        options = if source["format"] == "csv" {
            let delimiter = source["delimiter"].as_str().and_then(|text| text.bytes().next()).unwrap_or(b',');
            let reader = csv::ReaderBuilder::new()
                .has_headers(false)
                .flexible(true)
                .delimiter(delimiter)
                .from_reader(text.as_bytes());
            options.csv(name, &reader.into_records().collect::<Result<Vec<_>, _>>()?)
        } else {
            options.lines(name, text.lines())
        };
    }
    Ok((options, lines))
}
