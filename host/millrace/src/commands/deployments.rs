//! `millrace deploy` and `millrace deployments`: named jobs and their versions.

mod changing;
mod form;
mod showing;
mod testing;

use anyhow::Result;
use millrace_client::Client;
use millrace_client::api::RollbackRequest;

use crate::cli::{Deployments, DeploymentsAction};
use changing::change;
pub(crate) use changing::deploy;
#[cfg(feature = "postgres")]
pub(super) use showing::api_name;
pub(super) use showing::print_log;

pub(crate) async fn run(options: Deployments) -> Result<()> {
    match options.action {
        DeploymentsAction::List { all_tenants, unhealthy, cluster } => {
            showing::list(&cluster, all_tenants, unhealthy).await
        }
        DeploymentsAction::Describe(job) => showing::describe(&job).await,
        DeploymentsAction::Logs(job) => showing::logs(&job).await,
        DeploymentsAction::Test { input, answers, version } => testing::test(&version, &input, &answers).await,
        DeploymentsAction::Preview(version) => testing::preview(&version).await,
        DeploymentsAction::Rollback { job, number, allow_non_restored_state } => {
            let request = RollbackRequest { version: number, allow_non_restored_state: Some(allow_non_restored_state) };
            change(&job, "rolling back", async |client, name| client.roll_back(name, &request).await).await
        }
        DeploymentsAction::Pause(job) => change(&job, "pausing", Client::pause_deployment).await,
        DeploymentsAction::Resume(job) => change(&job, "resuming", Client::resume_deployment).await,
        DeploymentsAction::Remove(job) => change(&job, "removing", Client::remove_deployment).await,
    }
}
