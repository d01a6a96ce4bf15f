//! `millrace mirror`: creates and operates the mirrors that the cluster stores by name.

mod actions;
mod changes;
mod definition;
mod exports;
mod secrets;
mod showing;
mod slot;
mod status;
mod target;
mod verify;
mod watching;

use anyhow::{Result, anyhow};
use millrace_connector_api::ConnectorError;

use crate::cli::{Mirror, MirrorAction, NamedMirror};
use crate::commands::client;
use crate::commands::deployments::print_log;

pub(crate) async fn run(options: Mirror) -> Result<()> {
    Box::pin(run_action(options.action)).await.map_err(with_remedy)
}

async fn run_action(action: MirrorAction) -> Result<()> {
    match action {
        MirrorAction::Create(options) => actions::create(&options).await,
        MirrorAction::List { cluster } => showing::list(&cluster).await,
        MirrorAction::Describe(mirror) => showing::status(&mirror).await,
        MirrorAction::Logs(NamedMirror { name, cluster }) => {
            print_log(&client(&cluster)?.mirror_log(&name).await?, &cluster)
        }
        MirrorAction::Pause(mirror) => actions::stop(&mirror).await,
        MirrorAction::Resume(mirror) => actions::resume(&mirror).await,
        MirrorAction::Alter(options) => actions::alter(&options).await,
        MirrorAction::Resync { mirror, tables } => actions::resync(&mirror, tables).await,
        MirrorAction::Verify { mirror, wait } => actions::verify(&mirror, wait.as_deref()).await,
        MirrorAction::Remove { mirror, forget } => actions::remove(&mirror, forget).await,
    }
}

/// Adds the advice of a connector that has failed on this machine. The cluster's errors already include it.
fn with_remedy(error: anyhow::Error) -> anyhow::Error {
    match error.downcast_ref().and_then(ConnectorError::remedy) {
        Some(remedy) => anyhow!("{error:#}\nWhat to do: {remedy}"),
        None => error,
    }
}
