//! Finds out whether the output of WASI programs depends on how their input is divided into batches, as `millrace check`
//! does. An SDK hides batches from user code, so it needs no such check.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use millrace_graph::{NodeKind, Partitioning};
use millrace_rest_api::TestResult;
use serde_json::Value;
use tokio::time::Instant;

use super::attempt::{End, Pace, Tester};
use super::records::Record;
use crate::dispatcher::previewing::LoadedCode;
use crate::error::DispatcherError;
use crate::in_memory::specs::all_edges;

/// The check starts a program once for each record, which takes an interpreter long.
const RECORDS_MAX: usize = 200;
const DURATION_MAX: Duration = Duration::from_secs(20);

/// Adds what the check finds to a result.
pub(super) async fn check(
    tester: &Tester,
    loaded: &LoadedCode,
    records: &[Record],
    result: &mut TestResult,
) -> Result<(), DispatcherError> {
    let programs = loaded.compiled.values().filter(|component| component.program().is_some()).count();
    if programs == 0 {
        return Ok(());
    }

    // Other operators may depend on batches by design: SQL merges the changes of a batch.
    let pace = if programs == loaded.compiled.len() { Pace::WithWatermarks } else { Pace::Together };
    let records = &records[..records.len().min(RECORDS_MAX)];
    let deadline = Instant::now() + DURATION_MAX;
    let together = tester.attempt(loaded, records, Pace::Together, deadline).await?;
    let singly = tester.attempt(&with_single_records(loaded), records, pace, deadline).await?;

    let obstacle = match (&together.end, &singly.end) {
        (End::Finished, End::Failed { failure, .. }) => {
            result.errors.push(format!("the program fails if it gets one record at a time: {failure}"));
            return Ok(());
        }
        (End::Failed { .. }, _) => Some("the program fails on a full batch"),
        (End::OutOfTime, _) | (_, End::OutOfTime) => Some("that takes too long for so many records"),
        _ if records.len() < 2 => Some("that needs at least two records"),
        _ if together.has_dropped_timers => Some("the timers never end"),
        _ if together.output.is_empty() && singly.output.is_empty() => Some("the program wrote nothing"),
        _ => None,
    };
    if let Some(why) = obstacle {
        result.notes.push(format!("Whether the output depends on batches was not checked, because {why}."));
        return Ok(());
    }

    // Different keys, and different branches of a graph, have no order among each other.
    let edges = all_edges(&loaded.code.graph);
    let has_keys = edges.iter().any(|edge| edge.partitioning == Partitioning::Hash);
    let has_union = edges.iter().map(|edge| edge.target).collect::<BTreeSet<_>>().len() < edges.len();
    for (mut together, mut singly) in together.output.records.into_iter().zip(singly.output.records) {
        if has_keys || has_union {
            together.sort();
            singly.sort();
        }
        result.errors.extend(batch_dependence(&together, &singly));
    }
    Ok(())
}

/// Returns the same code, but its programs restart for each record.
fn with_single_records(loaded: &LoadedCode) -> LoadedCode {
    let mut changed = loaded.clone();
    let graph = Arc::make_mut(&mut changed.code.graph);

    for (_, node) in graph.vertices.iter_mut().flat_map(|vertex| &mut vertex.nodes) {
        let NodeKind::Operator(code) = &mut node.kind else { continue };
        let component = code.component.as_ref().and_then(|name| loaded.compiled.get(name));
        if component.is_some_and(|component| component.program().is_some())
            && let Some(config) = step_with_single_records(&code.config)
        {
            code.config = config;
        }
    }
    changed
}

/// Changes the options in a configuration from `planning/programs/steps.rs`.
fn step_with_single_records(config: &str) -> Option<String> {
    let mut step: Value = serde_json::from_str(config).ok()?;
    let options: Vec<String> = serde_json::from_value(step.get_mut("options")?.take()).ok()?;

    let mut changed = vec!["--batch-size=1".to_owned()];
    let mut words = options.into_iter().peekable();
    while let Some(word) = words.next_if(|word| word != "--") {
        if word == "--batch-size" {
            words.next();
        } else if !word.starts_with("--batch-size=") && !word.starts_with("--resident") {
            changed.push(word);
        }
    }
    changed.extend(words);

    step["options"] = changed.into();
    Some(step.to_string())
}

/// Describes the first difference between a program's output in one batch and record by record.
pub fn batch_dependence(together: &[String], singly: &[String]) -> Option<String> {
    if together == singly {
        return None;
    }

    let equal = together.iter().zip(singly).take_while(|(one, other)| one == other).count();
    let shown = |records: &[String]| records.get(equal).cloned().unwrap_or_else(|| "(no more records)".to_owned());
    Some(format!(
        "the program's output depends on how its input is divided into batches. The first difference is:\n\
         \x20 in one batch:      {:.200}\n\
         \x20 record by record:  {:.200}\n\
         Keep what the program must remember in \"state\", with --key, and not in its variables. The outputs also differ \
         if the program emits once for each call instead of each record, or uses the clock or random numbers. With \
         --time, they differ if --max-delay is too small, or if the program expects a timer to fire before later \
         records arrive.",
        shown(together),
        shown(singly)
    ))
}
