//! Stories: what people do with a cluster, in seeded random order. They run an application with all kinds of options,
//! take savepoints, stop, cancel, rescale, upgrade, restart from any old or new snapshot, and restart the cluster,
//! whose clock may step. After each story every record is in the output exactly once.
//!
//! A story is a list of steps, a function of its seed ([`plan`]). [`stage`] runs the steps on a cluster in one process,
//! [`ledger`] knows the expected output, and [`patience`] decides how long to wait for it on a slow machine.

mod ledger;
mod options;
mod patience;
mod plan;
mod stage;

use std::path::Path;

use anyhow::{Context, Result};

pub use plan::{Begin, Input, Run, Step, Story};
use stage::Stage;

/// Runs a story with all files below a folder.
///
/// # Errors
/// If a step fails, the cluster stalls, or a record is not in the output exactly once.
pub async fn run(story: &Story, folder: &Path) -> Result<()> {
    let mut stage = Stage::set(story, folder)?;
    for (number, step) in (1..).zip(&story.steps) {
        stage.take(step).await.with_context(|| format!("in step {number}: {step}"))?;
    }
    stage.finish().await.context("at the end")
}
