//! Membership of a JobManager in a group, from its flags and options.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use millrace_metadata::{Formation, MemberAddresses, MemberId, MetadataOptions, Timing};
use millrace_storage::{BlobStore, StorageAccess, StorageError, StorageLocation};

use crate::config::{self, Configuration};
use crate::roles::machine;

/// How long a starting member waits for the shared storage to note its run.
const NOTE_TIMEOUT: Duration = Duration::from_secs(3);

/// The folder for the members' notes in a checkpoint directory outside the shared storage.
const CHECKPOINT_LANDMARK: &str = "_cluster";

/// The election timeouts that a group may have.
const ELECTION_TIMEOUTS_MS: RangeInclusive<u64> = 100..=10_000;

/// A lease has to outlast a lost heartbeat, even if the next one is late.
const HEARTBEATS_PER_TIMEOUT_MIN: u64 = 5;

/// Time for a TaskManager to find the new leader and report its tasks, in milliseconds.
const RECONNECT_MS: u64 = 500;

/// Returns the options of the metadata service, whose data is below the data folder.
pub(crate) fn metadata_options(configuration: &Configuration, data_dir: &Path) -> Result<MetadataOptions> {
    let mut options = MetadataOptions::new(data_dir.join("metadata.redb"));
    options.versions = crate::versions::VERSIONS;
    let peers = parse_peers(configuration.text(config::RAFT_PEERS), configuration.text(config::REST_PORT))
        .context(config::RAFT_PEERS)?;
    let joins = configuration.flag(config::RAFT_JOIN)?.unwrap_or(false);
    options.tls = configuration.peer_tls()?;
    options.timing = timing(configuration)?;
    options.follows_peers = follows_peers(configuration)?;
    options.skipped_entries = skipped_entries(configuration.text(config::SKIPPED_ENTRIES))?;
    let id = configuration.text(config::RAFT_ID);
    options.member = match id {
        "" if peers.is_empty() && !joins => options.member,
        "" => bail!("a JobManager in a group needs an id: set --id ({})", config::RAFT_ID),
        text => text.parse().ok().filter(|id| *id > 0).with_context(|| {
            format!("{} is \"{text}\", but a member id must be a whole number of at least 1", config::RAFT_ID)
        })?,
    };
    ensure!(
        !joins || peers.is_empty(),
        "--join waits for an existing group to add this member, while --peers forms a new group: use one of them"
    );
    ensure!(
        !options.follows_peers || !peers.is_empty(),
        "{} needs --peers with all members, even if there is only one",
        config::RAFT_FOLLOW_PEERS
    );
    if joins || peers.len() > 1 || options.follows_peers {
        ensure!(
            !configuration.text(config::HA_STORAGE_DIR).is_empty(),
            "a JobManager group requires shared storage: set {}",
            config::HA_STORAGE_DIR
        );
    }
    if joins {
        options.formation = Formation::Join;
    } else if !peers.is_empty() {
        ensure!(peers.contains_key(&options.member), "--id {} is not among the members in --peers", options.member);
        options.formation = Formation::Bootstrap(peers);
    } else {
        // A single-member group can grow later if the member has an address that others can reach.
        let addresses = own_addresses(configuration).unwrap_or_default();
        options.formation = Formation::Bootstrap(BTreeMap::from([(options.member, addresses)]));
    }
    Ok(options)
}

fn follows_peers(configuration: &Configuration) -> Result<bool> {
    Ok(configuration.flag(config::RAFT_FOLLOW_PEERS)?.unwrap_or(false))
}

fn timing(configuration: &Configuration) -> Result<Timing> {
    let election_timeout_ms = configuration.duration_ms(config::RAFT_ELECTION_TIMEOUT)?;
    ensure!(
        ELECTION_TIMEOUTS_MS.contains(&election_timeout_ms),
        "{} is {election_timeout_ms} ms: choose between {} and {} ms",
        config::RAFT_ELECTION_TIMEOUT,
        ELECTION_TIMEOUTS_MS.start(),
        ELECTION_TIMEOUTS_MS.end()
    );
    let timing = Timing::with_election_timeout(Duration::from_millis(election_timeout_ms));
    let interval_ms = configuration.duration_ms(config::RAFT_HEARTBEAT_INTERVAL)?;
    let interval_ms_max = election_timeout_ms / HEARTBEATS_PER_TIMEOUT_MIN;
    ensure!(
        interval_ms <= interval_ms_max,
        "{} is {interval_ms} ms: choose at most {interval_ms_max} ms, or raise {}",
        config::RAFT_HEARTBEAT_INTERVAL,
        config::RAFT_ELECTION_TIMEOUT
    );
    let stated = Some(Duration::from_millis(interval_ms)).filter(|interval| !interval.is_zero());
    Ok(Timing { heartbeat_interval: stated.unwrap_or(timing.heartbeat_interval), ..timing })
}

/// Returns a warning for each timeout that would let a change of the leader restart jobs. It assumes that the
/// TaskManagers have the same configuration.
pub(crate) fn timeout_warnings(configuration: &Configuration) -> Result<Vec<String>> {
    let election_ms = configuration.duration_ms(config::RAFT_ELECTION_TIMEOUT)?;
    let heartbeat_ms = configuration.duration_ms(config::HEARTBEAT_TIMEOUT)?;
    let least = [
        // TaskManagers leave a silent leader after the heartbeat timeout. Its successor has to be waiting still.
        (config::ADOPTION_TIMEOUT, heartbeat_ms.saturating_add(RECONNECT_MS).saturating_sub(election_ms)),
        // The first election may fail.
        (config::ORPHAN_TIMEOUT, 3 * election_ms),
    ];
    let mut warnings = Vec::new();
    for (option, least_ms) in least {
        if is_in_group(configuration)? && configuration.duration_ms(option)? < least_ms {
            warnings.push(format!("a leader failover may restart jobs: raise {option} to {least_ms} ms or more"));
        }
    }
    Ok(warnings)
}

/// Notes in the shared storage that a member of a group runs. Returns whether it is certain that it never has before.
///
/// # Errors
/// If a JobManager would found a group of one on the storage of a larger group: both would write the same jobs' files.
pub(crate) async fn note_run(
    configuration: &Configuration,
    storage: &StorageAccess,
    options: &MetadataOptions,
) -> Result<bool> {
    let Some(shared) = configuration.location(config::HA_STORAGE_DIR)? else { return Ok(false) };
    let blobs = storage.blobs(&shared.join("blob"))?;
    if is_in_group(configuration)? {
        return Ok(if_answered(blobs.note_member(options.member)).await);
    }
    if !options.path.try_exists()? {
        // The list may be that of a group that is growing or has shrunk, and only the storage can tell.
        let mut others =
            if options.follows_peers { blobs.members().await? } else { if_answered(blobs.members()).await };
        others.retain(|member| *member != options.member);
        ensure!(
            others.is_empty(),
            "the data directory is empty, but {shared} belongs to a group with the members {others:?}\n\
             To join that group, start with --id and --join. To create a new cluster, set {} to an empty directory.",
            config::HA_STORAGE_DIR
        );
    }
    Ok(false)
}

/// Guards the mount of a group's checkpoint directory, unless it is part of the shared storage, which has its own guard.
/// Notes this member there, and returns the place of the notes.
pub(crate) async fn guard_checkpoints(
    configuration: &Configuration,
    storage: &StorageAccess,
    member: MemberId,
) -> Result<Option<BlobStore>> {
    let Some(location) = configuration.location(config::CHECKPOINT_DIR)? else { return Ok(None) };
    let StorageLocation::Local(root) = &location else { return Ok(None) };
    let is_in_shared = configuration.location(config::HA_STORAGE_DIR)?.is_some_and(|it| location.is_within(&it));
    if is_in_shared || !is_in_group(configuration)? {
        return Ok(None);
    }

    let landmark = root.join(CHECKPOINT_LANDMARK);
    storage.guard_mount(root, &landmark);

    let notes = storage.blobs(&StorageLocation::Local(landmark));
    let notes = notes.with_context(|| format!("cannot write to {location}: mount it on this machine"))?;
    if_answered(notes.note_member(member)).await;
    Ok(Some(notes))
}

/// A JobManager starts even while the shared storage is down.
async fn if_answered<T: Default>(request: impl Future<Output = Result<T, StorageError>>) -> T {
    let answer = tokio::time::timeout(NOTE_TIMEOUT, request).await.context("the request timed out");
    let answer = answer.and_then(|answer| Ok(answer?));
    answer
        .inspect_err(|error| tracing::warn!(%error, "cannot access the record of group members in shared storage"))
        .unwrap_or_default()
}

/// Parses a comma-separated list of log entry indexes.
fn skipped_entries(text: &str) -> Result<BTreeSet<u64>> {
    let numbers = text.split(',').map(str::trim).filter(|number| !number.is_empty());
    let read = |number: &str| {
        number.parse().with_context(|| format!("{}: \"{number}\" is not a log entry index", config::SKIPPED_ENTRIES))
    };
    numbers.map(read).collect()
}

/// Returns whether the group has, or will have, other members.
pub(crate) fn is_in_group(configuration: &Configuration) -> Result<bool> {
    let joins = configuration.flag(config::RAFT_JOIN)?.unwrap_or_default();
    Ok(joins || rpc_addresses(configuration)?.len() > 1)
}

/// Returns the addresses at which others reach this process. Returns `None` for a wildcard address or port 0.
fn own_addresses(configuration: &Configuration) -> Option<MemberAddresses> {
    let stated = |host, port| {
        let address = machine::address(configuration, host, port);
        let vague = configuration.text(port) == "0" || matches!(configuration.text(host), "0.0.0.0" | "::" | "[::]");
        (!vague).then_some(address)
    };
    let rpc = stated(config::RPC_ADDRESS, config::RPC_PORT)?;
    let rest = stated(config::REST_ADDRESS, config::REST_PORT).unwrap_or_default();
    Some(MemberAddresses { rpc, rest })
}

/// Returns the RPC addresses of the group's initial members; empty if the JobManager is alone or joins a group.
pub(crate) fn rpc_addresses(configuration: &Configuration) -> Result<Vec<String>> {
    let peers = parse_peers(configuration.text(config::RAFT_PEERS), configuration.text(config::REST_PORT));
    Ok(peers.context(config::RAFT_PEERS)?.into_values().map(|addresses| addresses.rpc).collect())
}

/// Parses `ID=HOST:RPC_PORT[:REST_PORT],…`.
fn parse_peers(text: &str, rest_port: &str) -> Result<BTreeMap<MemberId, MemberAddresses>> {
    let mut peers = BTreeMap::new();
    for peer in text.split(',').map(str::trim).filter(|peer| !peer.is_empty()) {
        let wrong =
            || format!("\"{peer}\" is not a valid member: expected ID=HOST:RPC_PORT or ID=HOST:RPC_PORT:REST_PORT");
        let (id, address) = peer.split_once('=').with_context(wrong)?;
        let id: MemberId = id.trim().parse().ok().filter(|id| *id > 0).with_context(wrong)?;
        let addresses = parse_addresses(address.trim(), rest_port).with_context(wrong)?;
        ensure!(peers.insert(id, addresses).is_none(), "member {id} is named twice");
    }
    Ok(peers)
}

/// Parses `HOST:RPC_PORT[:REST_PORT]`. IPv6 addresses are in brackets.
pub(crate) fn parse_addresses(text: &str, rest_port: &str) -> Option<MemberAddresses> {
    // Colons within the brackets are not separators.
    let host_end = match text.strip_prefix('[') {
        Some(_) => text.find(']')? + 1,
        None => text.find(':')?,
    };
    let (host, ports) = text.split_at_checked(host_end)?;
    let mut ports = ports.strip_prefix(':')?.splitn(2, ':');
    let rpc = ports.next()?;
    let rest = ports.next().unwrap_or(rest_port);
    let is_port = |port: &str| port.parse::<u16>().is_ok_and(|port| port > 0);
    let complete = !host.is_empty() && is_port(rpc) && is_port(rest);
    complete.then(|| MemberAddresses { rpc: format!("{host}:{rpc}"), rest: format!("{host}:{rest}") })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    #[test]
    fn members_are_read_with_and_without_a_rest_port() {
        let peers = parse_peers("1=jm-1:6123, 2=10.0.0.2:7000:8082,3=[::1]:6125:8083", "8081").unwrap();
        let of = |id| {
            let addresses: &MemberAddresses = &peers[&id];
            (addresses.rpc.as_str(), addresses.rest.as_str())
        };
        assert_eq!(of(1), ("jm-1:6123", "jm-1:8081"));
        assert_eq!(of(2), ("10.0.0.2:7000", "10.0.0.2:8082"));
        assert_eq!(of(3), ("[::1]:6125", "[::1]:8083"));
    }

    #[test]
    fn what_is_no_member_is_named_in_the_error() {
        for wrong in ["jm:6123", "x=jm:6123", "0=jm:6123", "1=jm", "1=:6123", "1=jm:0", "1=jm:6123:x", "1=[::1:6123"] {
            let error = parse_peers(wrong, "8081").unwrap_err().to_string();
            assert!(error.contains(wrong), "{error}");
        }
        let error = parse_peers("1=a:1,1=b:2", "8081").unwrap_err().to_string();
        assert!(error.contains("named twice"), "{error}");
    }

    #[test]
    fn a_group_is_told_what_it_lacks() {
        let of = |define: &[&str]| {
            let define: Vec<String> = define.iter().map(ToString::to_string).collect();
            metadata_options(&Configuration::load(None, &define).unwrap(), Path::new("/tmp"))
        };
        let peers = "high-availability.raft.peers=1=a:1,2=b:2,3=c:3";
        let error = |define: &[&str]| of(define).unwrap_err().to_string();
        assert!(error(&[peers]).contains("--id"));
        assert!(error(&[peers, "high-availability.raft.id=1"]).contains("high-availability.storageDir"));
        let shared = "high-availability.storageDir=/shared";
        assert!(error(&[peers, shared, "high-availability.raft.id=4"]).contains("not among"));
        assert_eq!(of(&[peers, shared, "high-availability.raft.id=2"]).unwrap().member, 2);
        let skipped = of(&["high-availability.raft.skipped-entries=7, 9"]).unwrap().skipped_entries;
        assert_eq!(skipped, BTreeSet::from([7, 9]));
        assert!(error(&["high-availability.raft.skipped-entries=seven"]).contains("seven"));
        assert_eq!(of(&[]).unwrap().timing, Timing::default());
        let slow = of(&["high-availability.raft.election-timeout=2 s"]).unwrap().timing;
        assert_eq!(slow.lease(), Duration::from_millis(1_600));
        assert!(error(&["high-availability.raft.election-timeout=1 h"]).contains("between 100 and 10000 ms"));
        assert!(error(&["high-availability.raft.heartbeat-interval=1 s"]).contains("at most 400 ms"));
        assert!(error(&["high-availability.raft.follow-peers=true"]).contains("--peers"));
        let warnings = |define: &str| {
            timeout_warnings(&Configuration::load(None, &[peers.to_owned(), define.to_owned()]).unwrap()).unwrap()
        };
        assert!(warnings(shared).is_empty() && warnings("high-availability.raft.election-timeout=10 s").is_empty());
        assert!(warnings("heartbeat.timeout=10 s")[0].contains("jobmanager.adoption.timeout to 8500 ms"));
        assert!(warnings("taskmanager.leader-loss.timeout=5 s")[0].contains("6000 ms"));
        let alone = of(&[]).unwrap().formation;
        let own = MemberAddresses { rpc: "127.0.0.1:6123".to_owned(), rest: "127.0.0.1:8081".to_owned() };
        assert_eq!(alone, Formation::Bootstrap(BTreeMap::from([(1, own)])));
    }
}
