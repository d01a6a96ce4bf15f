//! Starts and ends tenures. A tenure is the period in which this process leads; it ends before another process leads.
//!
//! The elected member of the metadata group leads. A tenure begins an epoch, resumes the unfinished jobs
//! (`recovery.rs`), and cleans up after the previous leader. TaskManagers keep their tasks running, and report their
//! allocated slots and task states to the new leader. Each JobMaster then adopts its tasks or restarts them from the
//! newest checkpoint (`job-core`, `adopting.rs`). Followers forward REST requests to the leader.
//!
//! Invariants:
//! - All work of a leader runs on the runtime of its tenure, and ends with that runtime.
//! - A tenure has one epoch. Its writes are refused once a later epoch has begun. Its messages to TaskManagers wait
//!   while its lease is invalid (`gateway.rs`). The lease expires before a successor can be elected.
//! - Losing the lease suspends a tenure. The tenure ends only if the lease does not return and another member can lead.
//! - A leader that was stalled until its TaskManagers gave up begins a new tenure, which adopts their tasks.

use std::sync::Arc;
use std::time::Duration;

use millrace_metadata::{GroupStatus, Leadership, Lease, MemberRole, Tenure};
use millrace_sandbox::ProcessLoad;
use millrace_types::LeaderEpoch;
use tokio::runtime::Runtime;
use tokio::sync::oneshot;

use crate::checkpoints::users::FolderUsers;
use crate::dispatcher::services::{JobServices, Monitoring};
use crate::error::DispatcherError;
use crate::housekeeping;
use crate::job::operations::Operations;
use crate::job::registry::JobRegistry;
use crate::job::unready_jobs::UnreadyJobs;
use crate::job_master::checkpoints::CheckpointStore;
use crate::job_master::deployer::Deployer;
use crate::job_master::launcher::Launcher;
use crate::job_master::splits::SplitLister;
use crate::leadership::lead::{Lead, Member};
use crate::leadership::recovery::{self, Resumer};
use crate::leadership::{cluster_version, ledger, migrations};
use crate::monitoring::failures;
use crate::monitoring::flame_graphs::FlameGraphs;
use crate::monitoring::job_logs::JobLogs;
use crate::monitoring::metering::Meters;
use crate::monitoring::stats::StatsStore;
use crate::monitoring::traces::Traces;
use crate::named_jobs::kept_slots;
use crate::planning::bundle_store::BundleStore;
use crate::planning::planner::Planner;
use crate::planning::runtime_store::RuntimeStore;
use crate::probes::Probes;
use crate::records::Records;
use crate::resources::gateway::Gateways;
use crate::resources::resource_manager::ResourceManager;
use crate::services::Services;
use crate::storage_writes::StorageWrites;
use crate::streams::Streams;
use crate::tables::catalogs::Catalogs;
use crate::tables::readers::Readers;
use crate::tenancy::calls::Calls;
use crate::tenancy::file_meter::FileMeter;
use crate::tenancy::quotas::Quotas;

/// Number of worker threads of a tenure.
const THREADS: usize = 2;

/// Maximum number of concurrent file operations of a leader. Without a limit, the checkpoints of a thousand jobs could
/// starve the writes of the metadata log, and the leader would lose its leadership.
const BLOCKING_THREADS_MAX: usize = 16;

/// How long a leader waits to regain a lost lease before it steps down. It keeps its TaskManagers meanwhile.
const SUSPENSION_MAX: Duration = Duration::from_millis(500);

/// How long a leader waits before it retries a failed start.
const RETRY_DELAY: Duration = Duration::from_millis(200);

struct Term {
    tenure: Tenure,
    runtime: Option<Runtime>,
    /// Receives the result of the tenure's start; `None` afterwards.
    beginning: Option<oneshot::Receiver<Result<Arc<Services>, DispatcherError>>>,
    services: Option<Arc<Services>>,
}

/// Begins and ends tenures as the group decides, until the metadata store is closed.
pub(crate) async fn run(member: Arc<Member>) {
    let mut leadership = member.metadata.leadership();
    let mut term: Option<Term> = None;
    loop {
        let current = leadership.current();
        let suspended = matches!(current, Leadership::NoLeader) && term.is_some();
        match current {
            Leadership::Leader { tenure, lease } => {
                if term.as_ref().is_none_or(|term| term.tenure != tenure) {
                    end(&member, term.take(), Lead::Nowhere);
                    term = begin(&member, tenure, lease);
                }
            }
            Leadership::Follower { leader, addresses } => {
                end(&member, term.take(), Lead::Elsewhere { member: leader, addresses });
            }
            Leadership::NoLeader if suspended => {}
            Leadership::NoLeader => end(&member, None, Lead::Nowhere),
        }
        let wait = if suspended { SUSPENSION_MAX } else { RETRY_DELAY };
        // The timer runs only while a leader waits for its lease or for a retry of its start. If the disk of a sole
        // member stalls, the member waits without a limit. No other member can take over, and a TaskManager in the same
        // process could not follow a new tenure.
        let replaceable = suspended && !is_alone(&member.metadata.status());
        let waits = replaceable || (term.is_none() && matches!(leadership.current(), Leadership::Leader { .. }));
        let epoch = term.as_ref().and_then(|term| term.services.as_ref()).map(|services| services.epoch());
        tokio::select! {
            changed = leadership.changed() => if changed.is_none() {
                end(&member, term.take(), Lead::Nowhere);
                return;
            },
            begun = begun(&mut term) => match begun {
                Ok(services) => {
                    tracing::info!(epoch = services.epoch().0, "this JobManager is now the leader");
                    if let Some(term) = &mut term {
                        term.services = Some(services.clone());
                    }
                    member.leads_with(services);
                }
                Err(error) => {
                    tracing::error!(%error, "this JobManager was elected but cannot start as leader");
                    end(&member, term.take(), Lead::Nowhere);
                    tokio::time::sleep(RETRY_DELAY).await;
                }
            },
            () = member.outdated.raised(), if term.is_some() => end(&member, term.take(), Lead::Nowhere),
            () = stalls(&member, epoch), if epoch.is_some() => {
                tracing::warn!("this JobManager was stalled for a heartbeat timeout, and starts again as the leader");
                end(&member, term.take(), Lead::Nowhere);
            }
            () = tokio::time::sleep(wait), if waits => {
                if suspended && matches!(leadership.current(), Leadership::NoLeader) {
                    end(&member, term.take(), Lead::Nowhere);
                }
            }
        }
    }
}

/// Waits until the leader of an epoch has missed its heartbeats.
async fn stalls(member: &Member, epoch: Option<LeaderEpoch>) {
    // The member owns the sender.
    let _ = member.stalled_epoch.subscribe().wait_for(|stalled| *stalled == epoch).await;
}

/// Returns whether no other member can be elected.
fn is_alone(group: &GroupStatus) -> bool {
    group.members.iter().all(|member| member.id == group.member || member.role == MemberRole::Learner)
}

/// Waits until a tenure has begun.
async fn begun(term: &mut Option<Term>) -> Result<Arc<Services>, DispatcherError> {
    let Some(Term { beginning: Some(beginning), .. }) = term else { return std::future::pending().await };
    let begun = beginning.await;
    if let Some(term) = term {
        term.beginning = None;
    }
    begun.unwrap_or_else(|_| Err(DispatcherError::Internal("the leader's startup was aborted".to_owned())))
}

/// Begins a tenure; returns `None` if the process cannot start its threads.
fn begin(member: &Arc<Member>, tenure: Tenure, lease: Lease) -> Option<Term> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(THREADS)
        .max_blocking_threads(BLOCKING_THREADS_MAX)
        .thread_name("leader")
        .enable_all()
        .build();
    let runtime = match runtime {
        Ok(runtime) => runtime,
        Err(error) => {
            tracing::error!(%error, "this JobManager was elected but cannot start the leader's threads");
            return None;
        }
    };
    tracing::info!(term = tenure.term, "this JobManager was elected");
    let (begun, beginning) = oneshot::channel();
    let handle = runtime.handle().clone();
    let member = member.clone();
    runtime.spawn(async move {
        // Nobody receives this if the tenure has ended.
        let _ = begun.send(services(&member, lease, handle).await);
    });
    Some(Term { tenure, runtime: Some(runtime), beginning: Some(beginning), services: None })
}

/// Starts the parts of a leader: begins a new epoch, and resumes the unfinished jobs.
async fn services(
    member: &Member,
    lease: Lease,
    runtime: tokio::runtime::Handle,
) -> Result<Arc<Services>, DispatcherError> {
    let Member { options, metadata, blobs, sandbox, control_server, .. } = member;
    member.storage.wait_for_mount().await;
    let writes = StorageWrites::default();
    let (epoch, ledger) = ledger::beginning::begin_epoch(options, metadata, blobs, &member.outdated, &writes).await?;
    let gateways = Gateways::new(lease);
    let registry = JobRegistry::default();
    let resources = ResourceManager::spawn(options.resources, epoch, gateways.clone(), registry.clone());
    let probes = Probes::start(options, gateways.clone(), resources.clone());
    if let Some(driver) = options.driver.clone() {
        resources.drive(driver);
    }
    if let Some(supervisor) = options.supervisor.clone() {
        tokio::spawn(supervisor.run(metadata.clone()));
    }
    let records = Records::new(epoch, metadata, blobs.clone(), registry.clone(), options.retention, ledger, writes);
    let is_new_cluster = cluster_version::is_new_cluster(&records.state());
    migrations::record_oldest_version(&records).await?;
    migrations::postpone_expiry(&records);
    let meters = Meters::new(records.clone(), registry.clone());
    let monitoring = Monitoring {
        stats: StatsStore::new(gateways.clone()),
        flame_graphs: FlameGraphs::default(),
        meters: meters.clone(),
        logs: Arc::new(JobLogs::new(options.clone(), records.clone())),
        load: ProcessLoad::default(),
        control_server: control_server.clone(),
    };
    let bundles = BundleStore::new(blobs.clone(), sandbox.clone(), metadata.clone(), options.bundle_limits.clone());
    let planner = Planner::new(sandbox.clone(), options.sandbox_limits.clone()).with_graph_limits(options.graph_limits);
    let files = FileMeter::new(options.clone(), records.clone());
    let streams = Streams::new(options.clone(), records.clone(), gateways.clone());
    let calls =
        Calls::new(options.clone(), records.clone(), registry.clone(), streams.clone(), files.clone(), runtime.clone());
    let readers = Readers::default();
    let folders = FolderUsers::new(options.clone(), records.clone(), records.tables.clone());
    let operations = Operations::default();
    let unready = UnreadyJobs::default();
    let crash_points = options.crash_points.clone();
    let launcher = Arc::new(Launcher {
        deployer: Deployer { epoch, gateways: gateways.clone(), resources: resources.clone(), crash_points },
        checkpoints: CheckpointStore { options: options.clone(), folders: folders.clone(), readers: readers.clone() },
        splits: Arc::new(SplitLister { bundles: bundles.clone(), policy: calls.policy() }),
        records: records.clone(),
        operations: operations.clone(),
        registry: registry.clone(),
        traces: Traces::start(&options.traces),
        probes: probes.clone(),
        turns: Arc::default(),
        callers: streams.callers.clone(),
        results_bytes_max: options.results_bytes_max,
    });
    let resumer = Resumer {
        streams: streams.clone(),
        options: options.clone(),
        records: records.clone(),
        bundles: bundles.clone(),
        planner: planner.clone(),
        launcher: launcher.clone(),
    };
    resources.set_slot_quotas(&records.state()).await;
    resources.reserve_for_recovery(&records.state()).await;
    kept_slots::renew(options, &records, &resources).await;
    recovery::resume_jobs(resumer, unready.clone()).await;
    tokio::spawn(meters.run());
    tokio::spawn(monitoring.logs.clone().run());
    tokio::spawn(failures::record(records.clone(), registry.clone()));
    recovery::clean_up(options.clone(), records.clone(), bundles.clone());

    let quotas = Quotas::new(options.clone(), records.clone(), registry.clone(), resources.clone(), files.clone());
    let jobs = Arc::new(JobServices {
        calls,
        quotas: Arc::new(quotas),
        catalogs: Arc::new(Catalogs::new(records.clone(), registry.clone(), unready.clone())),
        options: options.clone(),
        records,
        bundles,
        runtimes: RuntimeStore::new(blobs.clone(), options.shipped_runtime),
        planner,
        folders,
        gateways,
        resources,
        probes,
        own_storage: member.storage.clone(),
        registry,
        unready,
        operations,
        launcher,
        monitoring,
        runtime,
    });
    cluster_version::start(&jobs, is_new_cluster).await;

    let services = Arc::new(Services::new(jobs, streams, files, readers));
    housekeeping::start(&services);
    migrations::adopt_mirrors(&services).await;
    Ok(services)
}

/// Publishes the current leader and ends this process's tenure, if any. Refuses the tenure's TaskManagers, so that they
/// look for the new leader.
fn end(member: &Member, term: Option<Term>, now: Lead) {
    member.lead.send_replace(now);
    let Some(mut term) = term else { return };
    tracing::warn!(term = term.tenure.term, "this JobManager is no longer the leader");
    if let Some(runtime) = term.runtime.take() {
        runtime.shutdown_background();
    }
    if let Some(services) = term.services.take() {
        for gateway in services.jobs.gateways.all() {
            gateway.refuse("this JobManager is no longer the leader");
        }
    }
}

impl Drop for Term {
    /// Shuts the runtime down in the background. Dropping it would block, which async code must not do.
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

#[cfg(test)]
mod tests {
    use millrace_metadata::{MemberAddresses, MemberStatus};

    use super::*;

    fn group(roles: &[MemberRole]) -> GroupStatus {
        let members = (1..).zip(roles).map(|(id, role)| MemberStatus {
            id,
            addresses: MemberAddresses::default(),
            role: *role,
            matched_index: None,
            lag: None,
            last_answer: None,
            reachable: None,
            storage_problem: None,
            clock_skew_ms: None,
            unreachable_members: Vec::new(),
        });
        GroupStatus {
            member: 1,
            leader: None,
            term: 1,
            last_log_index: None,
            applied_index: None,
            snapshot_index: None,
            syncs: 0,
            members: members.collect(),
        }
    }

    #[test]
    fn whoever_has_no_other_voter_is_alone() {
        use MemberRole::{Learner, Voter};
        assert!(is_alone(&group(&[Voter])));
        assert!(is_alone(&group(&[Voter, Learner])));
        assert!(!is_alone(&group(&[Voter, Voter])));
    }
}
