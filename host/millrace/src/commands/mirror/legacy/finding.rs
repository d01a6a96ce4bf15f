//! Finds the mirror that a command refers to, and keeps the command away from the slots of other mirrors.
//!
//! Equal addresses mean the same database. If addresses differ, one may be an alias, so the databases decide.

use anyhow::{Result, bail, ensure};
use millrace_client::Client;
use millrace_client::api::MirrorInfo;

use super::databases::Databases;
use super::identity;
use super::jobs::{self, MirrorJob};
use super::plan::Plan;
use super::settings::Settings;
use crate::cli::MirrorFlags;

pub(super) struct Found {
    pub name: String,
    /// The running job, or else the one with the newest checkpoint or savepoint.
    pub job: Option<MirrorJob>,
    /// Whether a mirror has this name, but may have been started with other servers or databases.
    pub may_be_elsewhere: bool,
    pub databases: Databases,
    /// The mirror as the cluster stores it.
    pub stored: Option<MirrorInfo>,
    pub can_store_mirrors: bool,
    /// The newest job, which may have left no state.
    last_started: Option<MirrorJob>,
    /// The cluster's other mirrors of the same source.
    siblings: Vec<MirrorJob>,
}

impl Found {
    pub fn running_job(&self) -> Option<&MirrorJob> {
        self.job.as_ref().filter(|job| job.is_running)
    }

    pub fn settings(&self) -> Option<&Settings> {
        self.job.as_ref()?.settings.as_ref()
    }

    /// Returns the settings of the newest job, even if its savepoint was deleted or lies elsewhere.
    pub fn last_settings(&self, plan: &Plan) -> Option<&Settings> {
        let lacks_slot = self.databases.source.as_ref().is_some_and(|source| source.slot(plan.slot()).is_none());
        let is_removed = lacks_slot && self.job.is_none();
        if is_removed {
            return None;
        }
        self.last_started.as_ref()?.settings.as_ref()
    }

    /// Refuses an action that has to go through the jobs file, if `millrace apply` manages the mirror.
    pub fn check_not_declared(&self, advice: &str) -> Result<()> {
        if let Some(MirrorJob { declaration: Some(declaration), .. }) = &self.job {
            bail!("`millrace apply` manages this mirror as {declaration}\n{advice}");
        }
        Ok(())
    }

    /// Refuses to read or drop the replication slot of another mirror.
    pub fn check_slot(&self, options: &MirrorFlags, plan: &Plan) -> Result<()> {
        let keeps_its_slot = self.job.as_ref().is_some_and(|job| slot_hash(job) == plan.settings.slot);
        if keeps_its_slot {
            return Ok(());
        }
        if let Some(MirrorJob { name, .. }) = self.siblings.iter().find(|job| slot_hash(job) == plan.settings.slot) {
            bail!("the replication slot belongs to the mirror {name}\nPass --name {name}, or choose another slot.");
        }
        if self.job.is_some() || self.last_started.is_some() {
            return Ok(());
        }

        let name = plan.slot();
        let Some(slot) = self.databases.source.as_ref().and_then(|source| source.slot(name)) else { return Ok(()) };
        ensure!(
            !slot.is_active,
            "the replication slot \"{name}\" is in use, probably by a mirror on another cluster\n\
             Pass that cluster's address with -m, or choose another --name or slot."
        );

        // An administrator may have created the slot in advance. A generated name proves that the URLs are the same.
        let is_of_a_mirror = slot.has_publication || identity::is_default_slot(name);
        let has_same_urls = name == identity::default_slot(&identity::generated_name(options));

        // Removing has to work after a cluster is lost, so it is refused only if the target is clearly another one.
        let target = self.databases.target.as_ref();
        let fits_target = if options.remove {
            target.is_none_or(|target| target.has_sink_tables)
        } else {
            target.is_some_and(|target| target.has_tables_of(&plan.name))
        };
        ensure!(
            !is_of_a_mirror || has_same_urls || fits_target,
            "the replication slot \"{name}\" belongs to a stopped mirror that this cluster does not know\n\
             Choose another --name or slot, or resume that mirror with -D execution.state-recovery.path=SAVEPOINT. If \
             it is no longer needed, run SELECT pg_drop_replication_slot('{name}') in the source database."
        );
        Ok(())
    }
}

/// `plan` has the name that a new mirror would get.
pub(super) async fn find(client: &Client, options: &MirrorFlags, plan: &Plan) -> Result<Found> {
    let stored = jobs::stored(client).await?;
    let can_store_mirrors = stored.is_some();
    let stored = stored.unwrap_or_default();

    let history = client.jobs().await?.jobs;
    let mut mirrors = jobs::latest(client, &history).await?;
    for job in mirrors.values_mut() {
        job.update_settings(&stored);
    }

    // Monitoring and stopping a mirror should not wait for a database that is down.
    let runs_under_name = mirrors.get(&plan.name).is_some_and(|job| job.is_running);
    let needs_only_job = runs_under_name && (options.status || options.stop);
    let databases = if needs_only_job { Databases::default() } else { Databases::ask(plan).await };
    let wanted = Wanted { settings: &plan.settings, databases: &databases };

    let mut name = plan.name.clone();
    if options.name.is_none() && !mirrors.contains_key(&name) {
        name = wanted.choose(mirrors.values())?.unwrap_or(name);
    }

    let job = mirrors.remove(&name);
    if options.name.is_none()
        && let Some(job) = &job
    {
        wanted.check_is_meant(job, mirrors.values(), options)?;
    }

    let has_same_urls = name == identity::generated_name(options);
    let may_be_elsewhere = !has_same_urls && job.as_ref().is_some_and(|job| !wanted.is_route_of(job));
    if may_be_elsewhere && let Some(MirrorJob { id, is_running: true, settings: Some(settings), .. }) = &job {
        ensure!(
            settings.databases == plan.settings.databases,
            "the mirror {name} (job {id}) connects other databases than --from and --to\n\
             It writes to {}. Pass the URLs that it was started with, or correct --name.",
            settings.destination_label()
        );
    }

    let mut last_started = jobs::last_started(client, &history, &name).await?;
    if let Some(job) = &mut last_started {
        job.update_settings(&stored);
    }

    let stored = stored.into_iter().find(|mirror| mirror.name == name);
    let siblings = mirrors.into_values().filter(|job| wanted.is_source_of(job)).collect();
    Ok(Found { name, job, may_be_elsewhere, databases, stored, can_store_mirrors, last_started, siblings })
}

/// The source and the target that the command names.
struct Wanted<'a> {
    settings: &'a Settings,
    databases: &'a Databases,
}

impl Wanted<'_> {
    fn choose<'a>(&self, mirrors: impl Iterator<Item = &'a MirrorJob>) -> Result<Option<String>> {
        let mut matching: Vec<&MirrorJob> = mirrors.filter(|job| self.is_route_of(job)).collect();

        // A clone of a server has the ids of its original, so equal addresses count for more.
        if matching.iter().any(|job| self.has_addresses_of(job)) {
            matching.retain(|job| self.has_addresses_of(job));
        }

        let mut names: Vec<String> = matching.iter().map(|job| job.name.clone()).collect();
        ensure!(
            names.len() <= 1,
            "several mirrors connect these databases: {}\nChoose one with --name.",
            names.join(", ")
        );
        Ok(names.pop())
    }

    /// Refuses a command without `--name` that may be meant for another mirror than `job`.
    fn check_is_meant<'a>(
        &self,
        job: &MirrorJob,
        others: impl Iterator<Item = &'a MirrorJob>,
        options: &MirrorFlags,
    ) -> Result<()> {
        let name = &job.name;
        let ends_mirror = options.stop || options.remove;

        // The exact spelling of the URLs tells mirrors with generated names apart, as it did in release 0.4.
        let rivals: Vec<&MirrorJob> = others
            .filter(|other| !identity::is_generated(&other.name))
            .filter(|other| self.has_addresses_of(other) || (other.settings.is_none() && self.is_route_of(other)))
            .collect();
        let may_fit = |job: &MirrorJob| job.settings.as_ref().is_none_or(|stored| self.settings.makes_copy_of(stored));
        let fits_only_job = may_fit(job) && !rivals.iter().copied().any(may_fit);
        if !rivals.is_empty() && (ends_mirror || !fits_only_job) {
            let names: Vec<&str> = rivals.iter().map(|rival| rival.name.as_str()).collect();
            bail!("several mirrors connect these databases: {name}, {}\nChoose one with --name.", names.join(", "));
        }

        // The mirror that was meant may already be removed.
        let has_other_tables = job.settings.as_ref().is_some_and(|stored| !self.settings.shares_tables_with(stored));
        if has_other_tables && (ends_mirror || !identity::is_generated(name)) {
            bail!(
                "the mirror {name} connects these databases, but was started with another --table\n\
                 Pass --name {name} if you mean that mirror, or else another --name."
            );
        }
        Ok(())
    }

    fn has_addresses_of(&self, job: &MirrorJob) -> bool {
        job.settings.as_ref().is_some_and(|settings| settings.has_addresses_of(self.settings))
    }

    fn is_route_of(&self, job: &MirrorJob) -> bool {
        self.is_source_of(job) && self.is_target_of(job)
    }

    fn is_source_of(&self, job: &MirrorJob) -> bool {
        let stored = job.settings.as_ref().map(|settings| &settings.source);
        if stored.is_some_and(|stored| stored.address == self.settings.source.address) {
            return true;
        }

        let Some(source) = &self.databases.source else { return false };
        let has_slot = source.slots.iter().any(|slot| identity::short_hash(&slot.name) == slot_hash(job));
        has_slot && stored.and_then(|stored| stored.has_id_of(source)).unwrap_or(true)
    }

    fn is_target_of(&self, job: &MirrorJob) -> bool {
        let stored = job.settings.as_ref().map(|settings| &settings.target);
        if stored.is_some_and(|stored| stored.address == self.settings.target.address) {
            return true;
        }

        let Some(target) = &self.databases.target else { return false };
        let has_written = target.writing_jobs.contains(&job.id) || target.has_tables_of(&job.name);
        has_written && stored.and_then(|stored| stored.has_id_of(target)).unwrap_or(true)
    }
}

fn slot_hash(job: &MirrorJob) -> String {
    match &job.settings {
        Some(settings) => settings.slot.clone(),
        None => identity::short_hash(&identity::default_slot(&job.name)),
    }
}
