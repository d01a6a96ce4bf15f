//! The running member of the group: its threads, start and end.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use openraft::{Config, SnapshotPolicy};
use tokio::runtime::{Handle, Runtime};
use tokio::sync::{mpsc, watch};
use tokio::task::AbortHandle;

use crate::acks::Acks;
use crate::admission::Admission;
use crate::disk::{Disk, Fault};
use crate::elections::Candidate;
use crate::error::MetadataError;
use crate::founding::Founder;
use crate::group::Group;
use crate::handle::MetadataHandle;
use crate::health::Health;
use crate::leadership::Leadership;
use crate::log_storage::LogStorage;
use crate::machine::{Machine, Snapshots};
use crate::options::{
    APPEND_ENTRIES_MAX, Formation, LOG_BYTES_MIN, LOG_KEPT_DIVISOR, MEMBERS_MAX, MetadataOptions, QUEUE_COMMANDS_MAX,
    SNAPSHOT_CHUNK_BYTES, SNAPSHOT_STEP_BYTES,
};
use crate::peers::{GrpcTransport, PeerEndpoint, PeerServer, Peers, Transport, serve};
use crate::promise::Promise;
use crate::replicas::{Replica, Roster};
use crate::store::{Loaded, Store};
use crate::types::{MemberId, Raft};
use crate::voter::Voter;
use crate::{batcher, erasing, handover, health_checks, last_of_two, lead, seeding, stepping_down};

/// Number of Raft threads. With two, one can block while the other responds.
const THREADS: usize = 2;

/// Time limit for starting a single-member group.
const ALONE_TIMEOUT: Duration = Duration::from_secs(30);

/// Time limit for background work to end.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Time limit for a member to install the last piece of a snapshot.
const INSTALL_TIMEOUT: Duration = Duration::from_secs(30);

/// How often the length of the log is checked.
const LOG_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The running metadata store of one member. Closes on drop.
pub struct MetadataService {
    started: Started,
    endpoint: PeerEndpoint,
    fault: Fault,
    /// Runs Raft and nothing else, so that no job delays an election.
    runtime: Option<Runtime>,
    writer: Option<JoinHandle<()>>,
}

impl std::fmt::Debug for MetadataService {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("MetadataService").field("endpoint", &self.endpoint).finish_non_exhaustive()
    }
}

impl MetadataService {
    /// Opens or creates the file and joins the group. Blocks while the file is read, and in a group of one until this
    /// member leads.
    ///
    /// # Errors
    /// [`MetadataError::Locked`], [`MetadataError::Open`], [`MetadataError::Corrupt`], [`MetadataError::NewerVersion`],
    /// [`MetadataError::OlderVersion`], [`MetadataError::OtherMember`] or [`MetadataError::Options`]: each says what to
    /// do.
    pub fn open(options: &MetadataOptions) -> Result<(Self, MetadataHandle), MetadataError> {
        Self::start(options, Arc::new(GrpcTransport::new(options.tls.clone())), || Store::open(options))
    }

    /// Opens the store by calling `open`, then joins the group.
    pub(crate) fn start(
        options: &MetadataOptions,
        transport: Arc<dyn Transport>,
        open: impl FnOnce() -> Result<(Store, Loaded), MetadataError>,
    ) -> Result<(Self, MetadataHandle), MetadataError> {
        let config = check(options)?;
        // redb panics on a corrupt file. Turn the panic into an error.
        let opened = std::panic::catch_unwind(AssertUnwindSafe(open));
        let contradiction = || MetadataError::corrupt(&options.path, "it is inconsistent");
        let (store, mut loaded) = opened.unwrap_or_else(|_| Err(contradiction()))?;
        last_of_two::take_over(&store, &mut loaded, options)?;

        let failed = |cause: std::io::Error| MetadataError::while_opening(&options.path, cause);
        let fault = Fault::default();
        let (disk, writer) = Disk::start(store, fault.clone()).map_err(failed)?;
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(THREADS)
            .thread_name("metadata")
            .enable_all()
            .build()
            .map_err(failed)?;
        let acks = Arc::new(Acks::new(options.member, options.timing.lease(), fault.clone()));
        let starting =
            Starting { options: options.clone(), config, disk, loaded, transport, acks, fault: fault.clone() };
        let started = wait_on(runtime.handle(), starting.start());
        let (started, handle) = match started.unwrap_or_else(|| Err(contradiction())) {
            Ok(started) => started,
            Err(error) => {
                end(None, runtime, writer);
                return Err(error);
            }
        };
        let endpoint = PeerEndpoint::new(PeerServer {
            member: options.member,
            versions: options.versions,
            raft: started.raft.clone(),
            acks: Arc::clone(&started.acks),
            admission: Arc::clone(&started.admission),
            voter: started.voter.clone(),
            roster: Arc::clone(&started.roster),
        });
        Ok((Self { started, endpoint, fault, runtime: Some(runtime), writer: Some(writer) }, handle))
    }

    /// Returns the endpoint that answers the other members. Either mount it at [`crate::PEER_PATH`] on a server that
    /// they can reach, or call [`MetadataService::listen`].
    pub fn endpoint(&self) -> PeerEndpoint {
        self.endpoint.clone()
    }

    /// Listens for the other members on a dedicated address until the service is closed. The server runs on the
    /// metadata store's threads. Returns the bound address; port 0 selects a free port.
    ///
    /// # Errors
    /// The address cannot be listened on.
    pub fn listen(&self, address: SocketAddr) -> std::io::Result<SocketAddr> {
        let runtime = self.runtime.as_ref().ok_or(std::io::ErrorKind::NotConnected)?;
        serve(self.endpoint(), address, runtime.handle())
    }

    /// Waits for a fatal error, such as a failed write or read, and returns it. The store then accepts and answers no
    /// more commands, and the process should exit with this error.
    pub fn fatal(&self) -> impl Future<Output = MetadataError> + Send + 'static {
        let fault = self.fault.clone();
        async move { fault.wait().await }
    }

    /// Prepares the end of this process: the member no longer stands for election, and if it leads, it hands over to
    /// another voter. Returns the new leader in that case. Takes at most one election timeout.
    pub async fn hand_over(&self) -> Option<MemberId> {
        let Started { group, voter, .. } = &self.started;
        group.runtime.spawn(handover::leave(group.clone(), voter.clone())).await.ok().flatten()
    }

    /// Closes the file and returns once another process can open it. Blocks for the last write. Proposals in the queue
    /// are answered by [`MetadataError::Closed`].
    pub fn close(mut self) {
        self.end();
    }

    fn end(&mut self) {
        if let (Some(runtime), Some(writer)) = (self.runtime.take(), self.writer.take()) {
            self.started.lead.abort();
            end(Some(self.started.raft.clone()), runtime, writer);
            self.started.acks.end();
        }
    }
}

impl Drop for MetadataService {
    fn drop(&mut self) {
        self.end();
    }
}

/// Stops Raft, then its threads, then the writer thread.
fn end(raft: Option<Raft>, runtime: Runtime, writer: JoinHandle<()>) {
    // A runtime must not be ended from within another one, so a new thread does it.
    let ending = std::thread::spawn(move || {
        if let Some(raft) = raft {
            let shutdown = runtime.block_on(async { tokio::time::timeout(CLOSE_TIMEOUT, raft.shutdown()).await });
            if shutdown.is_err() {
                tracing::warn!("Raft did not end in time");
            }
        }
        runtime.shutdown_timeout(CLOSE_TIMEOUT);
        if writer.join().is_err() {
            tracing::error!("the metadata's thread has panicked");
        }
    });
    if ending.join().is_err() {
        tracing::error!("closing the metadata store has panicked");
    }
}

/// Runs a future on a runtime and waits for it, even from within another runtime. Returns `None` if it panicked.
fn wait_on<T: Send + 'static>(runtime: &Handle, future: impl Future<Output = T> + Send + 'static) -> Option<T> {
    let (done, answer) = std::sync::mpsc::sync_channel(1);
    runtime.spawn(async move {
        // The receiver waits below.
        let _ = done.send(future.await);
    });
    answer.recv().ok()
}

/// Checks the options and returns the configuration of Raft.
fn check(options: &MetadataOptions) -> Result<Arc<Config>, MetadataError> {
    let refused = |what: String| Err(MetadataError::Options(what));
    if let Formation::Bootstrap(members) = &options.formation {
        if !members.contains_key(&options.member) {
            return refused(format!("member {} is not among the group's initial members", options.member));
        }
        if members.len() > MEMBERS_MAX {
            return refused(format!("a group has at most {MEMBERS_MAX} members"));
        }
        if members.len() > 1
            && let Some((member, _)) = members.iter().find(|(_, addresses)| addresses.rpc.is_empty())
        {
            return refused(format!("member {member} has no address"));
        }
    }
    let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let timing = options.timing;
    let config = Config {
        cluster_name: "metadata".to_owned(),
        heartbeat_interval: millis(timing.heartbeat_interval).max(1),
        // `elections.rs` starts the elections. openraft takes the minimum as the time limit of a vote, and refuses votes
        // for the maximum after a leader's call.
        enable_elect: false,
        election_timeout_min: millis(timing.election_timeout).saturating_sub(1),
        election_timeout_max: millis(timing.election_timeout),
        install_snapshot_timeout: millis(INSTALL_TIMEOUT),
        max_payload_entries: APPEND_ENTRIES_MAX,
        // `bound_entries` and `bound_log` request the snapshots.
        snapshot_policy: SnapshotPolicy::Never,
        // A learner that lags by more entries has not caught up yet.
        replication_lag_threshold: options.snapshot_entries.saturating_mul(2).max(2),
        snapshot_max_chunk_size: SNAPSHOT_CHUNK_BYTES,
        max_in_snapshot_log_to_keep: options.snapshot_entries / LOG_KEPT_DIVISOR,
        ..Config::default()
    };
    config.validate().map(Arc::new).map_err(|error| MetadataError::Options(error.to_string()))
}

struct Started {
    raft: Raft,
    acks: Arc<Acks>,
    admission: Arc<Admission>,
    group: Group,
    voter: Voter,
    roster: Arc<Roster>,
    /// The task that watches who leads.
    lead: AbortHandle,
}

/// The inputs for starting a member.
struct Starting {
    options: MetadataOptions,
    config: Arc<Config>,
    disk: Disk,
    loaded: Loaded,
    transport: Arc<dyn Transport>,
    acks: Arc<Acks>,
    fault: Fault,
}

impl Starting {
    async fn start(self) -> Result<(Started, MetadataHandle), MetadataError> {
        let Self { options, config, disk, loaded, transport, acks, fault } = self;
        let last_index = loaded.last.map_or(0, |last| last.index);
        let (published, state) = watch::channel(Arc::default());
        let appended = Arc::new(AtomicU64::new(loaded.log_bytes));
        let snapshots = Arc::new(Snapshots::new(disk.clone(), &loaded));
        let log = LogStorage::new(disk.clone(), &loaded, snapshots.covered(), Arc::clone(&appended));
        let syncs = Arc::clone(&disk.store.syncs);
        let admission = Arc::new(Admission::new(loaded.last.is_some(), snapshots.covered()));
        let timing = options.timing;
        let promise = Promise::new(timing.election_timeout, loaded.leader_timeout_ms, log.last(), disk.downgrade());
        let machine = Machine::new(disk, Arc::clone(&snapshots), loaded, published, options.versions);
        let removals = machine.removals();
        let (blank, blank_members) = mpsc::channel(MEMBERS_MAX);
        let peers = Peers {
            transport,
            acks: Arc::clone(&acks),
            versions: options.versions,
            election_timeout_ms: timing.election_timeout_ms(),
            blank,
        };
        let unnamed = |error: &dyn std::fmt::Display| MetadataError::Internal(format!("Raft did not start: {error}"));
        let named = |error: &dyn std::fmt::Display| fault.cause().unwrap_or_else(|| unnamed(error));
        let raft =
            Raft::new(options.member, config, peers.clone(), log, machine).await.map_err(|error| named(&error))?;
        if admission.blank().is_some() {
            let founder = Founder {
                member: options.member,
                // Its list may be that of a group that grows, whose only member is away.
                is_first_run: options.is_first_run && !options.follows_peers,
                raft: raft.clone(),
                peers: peers.clone(),
                admission: Arc::clone(&admission),
            };
            begin_founding(founder, &options.formation).await.map_err(|error| named(&error))?;
        }
        let (published_lead, leadership) = watch::channel(Leadership::NoLeader);
        let follower = lead::Follower {
            member: options.member,
            raft: raft.clone(),
            acks: Arc::clone(&acks),
            fault: fault.clone(),
            promise: Arc::clone(&promise),
        };
        let lead = tokio::spawn(follower.follow(published_lead)).abort_handle();
        tokio::spawn(bound_entries(raft.clone(), Arc::clone(&snapshots), options.snapshot_entries.max(1)));
        tokio::spawn(erasing::run(raft.clone(), Arc::clone(&snapshots), removals, options.clone()));
        tokio::spawn(bound_log(raft.clone(), snapshots, appended));
        let member = options.member;
        let is_leaving = Arc::default();
        let health = Arc::new(Health::new(member));
        let voter = Voter { member, raft: raft.clone(), acks: Arc::clone(&acks), promise, health, timing, is_leaving };
        tokio::spawn(Candidate { voter: voter.clone(), peers: peers.clone(), admission: Arc::clone(&admission) }.run());
        let roster = Roster::new(raft.clone(), Arc::clone(&acks), timing.election_timeout);
        let group = Group {
            raft: raft.clone(),
            runtime: Handle::current(),
            acks,
            health: Arc::clone(&voter.health),
            peers: peers.clone(),
            fault: fault.clone(),
            leadership: leadership.clone(),
            lease: timing.lease(),
            proposal_timeout: options.proposal_timeout,
            changing: Arc::default(),
            has_decided: Arc::default(),
            has_place: Arc::new(AtomicBool::new(!options.follows_peers)),
            syncs,
        };
        if is_alone(options.member, &raft).await {
            let leads = wait_to_lead(&raft, &fault, leadership.clone(), last_index);
            let late = || MetadataError::Internal("the single-member group did not start in time".to_owned());
            tokio::time::timeout(ALONE_TIMEOUT, leads).await.map_err(|_| late())??;
        }
        let (proposals, queue) = mpsc::channel(QUEUE_COMMANDS_MAX);
        tokio::spawn(batcher::run(group.clone(), queue));
        tokio::spawn(seeding::run(group.clone(), peers.clone(), blank_members));
        tokio::spawn(health_checks::run(group.clone(), voter.clone()));
        tokio::spawn(stepping_down::run(group.clone(), voter.clone()));
        if let (Formation::Bootstrap(list), true) = (options.formation, options.follows_peers) {
            let (group, peers, roster) = (group.clone(), peers.clone(), Arc::clone(&roster));
            let restore_marker = crate::backup::restore_marker(&options.path);
            tokio::spawn(Replica { member, list, timing, group, peers, roster, restore_marker }.run());
        }
        let acks = Arc::clone(&group.acks);
        let started = Started { raft, acks, admission, group: group.clone(), voter, roster, lead };
        Ok((started, MetadataHandle::new(proposals, state, leadership, group)))
    }
}

/// Founds a group of one at once. A larger group is founded in the background, if it does not exist yet.
async fn begin_founding(founder: Founder, formation: &Formation) -> Result<(), String> {
    match formation {
        Formation::Bootstrap(members) if members.len() == 1 => return founder.found(members, &BTreeMap::new()).await,
        Formation::Bootstrap(members) => founder.admission.propose_initial(members.clone()),
        Formation::Join => {}
    }
    tokio::spawn(founder.run());
    Ok(())
}

/// Returns whether this member is the only voter.
async fn is_alone(member: u64, raft: &Raft) -> bool {
    let voters = raft.with_raft_state(|state| state.membership_state.effective().voter_ids().collect::<Vec<_>>()).await;
    voters.is_ok_and(|voters| voters == [member])
}

/// Waits until the only voter leads and has applied all of its log.
async fn wait_to_lead(
    raft: &Raft,
    fault: &Fault,
    mut leadership: watch::Receiver<Leadership>,
    last_index: u64,
) -> Result<(), MetadataError> {
    let leads = async {
        let leads = leadership.wait_for(|leadership| matches!(leadership, Leadership::Leader { .. })).await;
        leads.map(drop).map_err(|_| MetadataError::Closed)?;
        let applied = raft.wait(Some(ALONE_TIMEOUT)).applied_index_at_least(Some(last_index), "its own log").await;
        applied.map(drop).map_err(|error| MetadataError::Internal(error.to_string()))
    };
    tokio::select! {
        leads = leads => leads,
        cause = fault.wait() => Err(cause),
    }
}

/// Requests a snapshot when the log has many entries. A larger state waits for more of them, so that each command's
/// share of the cost stays the same.
async fn bound_entries(raft: Raft, snapshots: Arc<Snapshots>, snapshot_entries: u64) {
    let mut metrics = raft.data_metrics();
    while metrics.changed().await.is_ok() {
        let applied = metrics.borrow().last_applied.map_or(0, |last| last.index + 1);
        let covered = snapshots.covered().borrow().map_or(0, |last| last.index + 1);
        let entries_max = snapshot_entries.saturating_mul(1 + snapshots.bytes() / SNAPSHOT_STEP_BYTES);

        if applied.saturating_sub(covered) >= entries_max && raft.trigger().snapshot().await.is_err() {
            return;
        }
    }
}

/// Requests a snapshot when the log grows large in bytes, even if it has few entries.
async fn bound_log(raft: Raft, snapshots: Arc<Snapshots>, appended: Arc<AtomicU64>) {
    let mut seen = *snapshots.covered().borrow();
    loop {
        tokio::time::sleep(LOG_CHECK_INTERVAL).await;
        let covered = *snapshots.covered().borrow();
        if covered != seen {
            seen = covered;
            appended.store(0, Ordering::Relaxed);
        } else if appended.load(Ordering::Relaxed) >= LOG_BYTES_MIN.max(snapshots.bytes()) {
            appended.store(0, Ordering::Relaxed);
            if raft.trigger().snapshot().await.is_err() {
                return;
            }
        }
    }
}
