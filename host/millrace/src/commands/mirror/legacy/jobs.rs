//! Lists the mirrors of a cluster: those that run, and those that have left a checkpoint or savepoint.

use std::collections::BTreeMap;

use anyhow::Result;
use millrace_client::api::{JobSummary, MirrorInfo, SavepointInfo};
use millrace_client::{Client, ClientError};

use super::identity::name_of_job;
use super::settings::Settings;

/// The job option in which `millrace apply` stores `OWNER/NAME`.
const DECLARATION: &str = "pipeline.declaration";
/// How that option begins for the mirrors that the cluster itself manages.
const STORED_MIRROR: &str = "mirrors.internal/";

pub(super) struct MirrorJob {
    pub id: String,
    /// The mirror's name.
    pub name: String,
    pub is_running: bool,
    /// `None` unless this release's `millrace mirror` has started the job.
    pub settings: Option<Settings>,
    /// Its owner and its name in a jobs file, if `millrace apply` manages it.
    pub declaration: Option<String>,
}

impl MirrorJob {
    /// Takes note of what `millrace mirror create` and `alter` have stored, which the job's argument lacks.
    pub fn update_settings(&mut self, stored: &[MirrorInfo]) {
        if self.declaration.is_none()
            && let Some(mirror) = stored.iter().find(|mirror| mirror.name == self.name)
        {
            self.settings = Settings::of_stored(mirror, self.settings.take());
        }
    }

    /// Returns `None` if the job is no mirror, or has left the cluster's history.
    async fn read(client: &Client, id: &str, is_running: bool) -> Result<Option<Self>> {
        let mut config = match client.job_config(id).await {
            Err(ClientError::Refused { status: 404, .. }) => return Ok(None),
            result => result?,
        };

        // `millrace apply` and `pipeline.name` rename the job, but not the graph in its bundle.
        let Some(name) = name_of_job(config.graph_name.as_ref().unwrap_or(&config.name)) else { return Ok(None) };
        let declaration = config.execution_config.user_config.remove(DECLARATION);
        Ok(Some(Self {
            id: id.to_owned(),
            name: name.to_owned(),
            is_running,
            settings: Settings::from_arguments(&config.program_args_list),
            declaration: declaration.filter(|declaration| !declaration.starts_with(STORED_MIRROR)),
        }))
    }
}

/// Returns the mirrors that the cluster stores by name; `None` if its release or its protocol version is too old for that.
pub(super) async fn stored(client: &Client) -> Result<Option<Vec<MirrorInfo>>> {
    match client.mirrors().await {
        Ok(list) => Ok(Some(list.mirrors)),
        Err(ClientError::Refused { status: 404 | 409, .. }) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Returns each mirror's running job, or else the one with the newest checkpoint or savepoint, by the mirror's name.
pub(super) async fn latest(client: &Client, history: &[JobSummary]) -> Result<BTreeMap<String, MirrorJob>> {
    let mut latest = BTreeMap::new();
    for (job, _) in saved(client).await? {
        latest.insert(job.name.clone(), job);
    }
    for running in history.iter().filter(|job| !job.state.is_terminal()) {
        if let Some(job) = MirrorJob::read(client, &running.jid, true).await? {
            latest.insert(job.name.clone(), job);
        }
    }
    Ok(latest)
}

/// Returns the job that a mirror has started last, even if it has left no checkpoint or savepoint.
pub(super) async fn last_started(client: &Client, history: &[JobSummary], name: &str) -> Result<Option<MirrorJob>> {
    let own = history.iter().filter(|job| name_of_job(&job.name) == Some(name));
    let Some(job) = own.max_by_key(|job| job.start_time) else { return Ok(None) };
    MirrorJob::read(client, &job.jid, !job.state.is_terminal()).await
}

/// Returns a mirror's checkpoints and savepoints, the newest last.
pub(super) async fn savepoints(client: &Client, name: &str) -> Result<Vec<SavepointInfo>> {
    let own = saved(client).await?.into_iter().filter(|(job, _)| job.name == name);
    Ok(own.flat_map(|(_, savepoints)| savepoints).collect())
}

/// Returns the mirrors' jobs with their checkpoints and savepoints, the newest last.
async fn saved(client: &Client) -> Result<Vec<(MirrorJob, Vec<SavepointInfo>)>> {
    let mut by_job: BTreeMap<String, Vec<SavepointInfo>> = BTreeMap::new();
    for savepoint in client.savepoints().await?.savepoints {
        let is_in_history = savepoint.job_name.is_some();
        if is_in_history && let Some(job) = savepoint.job.clone() {
            by_job.entry(job).or_default().push(savepoint);
        }
    }

    let mut saved = Vec::new();
    for (id, mut savepoints) in by_job {
        if let Some(job) = MirrorJob::read(client, &id, false).await? {
            savepoints.sort_by_key(|savepoint| savepoint.created_at);
            saved.push((job, savepoints));
        }
    }
    saved.sort_by_key(|(_, savepoints)| savepoints.last().map(|newest| newest.created_at));
    Ok(saved)
}
