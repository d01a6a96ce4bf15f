//! Keeps a SQL job from resuming with other column types than it had, which happens if they are inferred from files that
//! have changed. The decoder of such a table has the uid `inferred-columns-TABLE-DIGEST`.

use std::collections::BTreeSet;

use millrace_graph::JobGraph;
use millrace_types::{Failure, FailureDetail, FailureKind, RemedyCode};

use super::completed::CompletedCheckpoint;

fn table_of(uid: &str) -> Option<&str> {
    uid.strip_prefix("inferred-columns-")?.rsplit_once('-').map(|(table, _)| table)
}

/// Fails if a table is inferred in both the graph and the checkpoint, with different results.
pub(super) fn check(graph: &JobGraph, checkpoint: &CompletedCheckpoint) -> Result<(), Failure> {
    let nodes = graph.vertices.iter().flat_map(|vertex| &vertex.nodes);
    let planned: BTreeSet<&str> = nodes.map(|(_, node)| node.uid.as_str()).collect();
    let saved: BTreeSet<&str> = checkpoint.operators.keys().map(String::as_str).collect();

    let gone: BTreeSet<&str> = saved.difference(&planned).copied().filter_map(table_of).collect();
    let changed = planned.difference(&saved).copied().filter_map(table_of).find(|table| gone.contains(table));
    let Some(table) = changed else { return Ok(()) };

    let message =
        format!("the inferred columns or types of the table '{table}' have changed since checkpoint {}", checkpoint.id);
    let remedy = "declare the table with its earlier columns, or run the script as a new job. To resume with the new \
         types, pass --allow-non-restored-state";
    let failure = Failure::new(FailureKind::InvalidApplication, message)
        .with_remedy(remedy)
        .recommending(RemedyCode::AllowNonRestoredState);
    Err(Failure { detail: Some(FailureDetail::UnrestoredState), ..failure })
}
