//! Stories: what people do with a cluster, in seeded random order. They run an application with all kinds of options,
//! take savepoints, stop, cancel, rescale, upgrade, restart from any old or new snapshot, and restart the cluster,
//! whose clock may step. After each story every record is in the output exactly once.
//!
//! A story is a list of steps, a function of its seed ([`plan`]). [`stage`] runs the steps on a cluster in one process,
//! [`ledger`] knows the expected output, and [`patience`] decides how long to wait for it on a slow machine. In a story
//! with [`kafka`], the owner of the topics acts too, and a job may report that records are missing.

mod kafka;
mod ledger;
mod options;
mod patience;
mod plan;
mod stage;

use std::path::Path;

use anyhow::{Context, Result};

use crate::kafka_broker::KafkaBroker;
use kafka::topics::Reported;
pub use kafka::{KafkaPlan, OwnerStep};
pub use plan::{Begin, Input, Run, Step, Story};
use stage::Stage;

/// Runs a story with all files below a folder. A story with Kafka needs a broker. Returns the failure with which a job
/// has ended the story, if one did: it says truly what is missing.
///
/// # Errors
/// If a step fails, the cluster stalls, a record is in the output twice, or is missing without a report.
pub async fn run(story: &Story, folder: &Path, broker: Option<&KafkaBroker>) -> Result<Option<String>> {
    let mut stage = Stage::set(story, folder, broker)?;
    let Err(error) = play(story, &mut stage).await else { return Ok(None) };
    let Reported(failure) = error.downcast()?;
    stage.check_failure().await.with_context(|| format!("after the failure: {failure}"))?;
    Ok(Some(failure))
}

async fn play(story: &Story, stage: &mut Stage<'_>) -> Result<()> {
    for (number, step) in (1..).zip(&story.steps) {
        stage.take(step).await.with_context(|| format!("in step {number}: {step}"))?;
    }
    stage.finish().await.context("at the end")
}
