//! Members of different releases in one group.

use millrace_metadata_core::Command;
use millrace_types::VersionRange;

use super::cluster::Cluster;
use crate::{Formation, MemberId, MetadataError, MetadataOptions, Timing};

const OLD: VersionRange = VersionRange::THIS_RELEASE;
const NEW: VersionRange = OLD.of_next_release();

fn replace(cluster: &mut Cluster, member: MemberId, versions: VersionRange) -> Result<(), MetadataError> {
    cluster.stop(member);
    cluster.start_with(&MetadataOptions { versions, ..cluster.options(member, &Formation::Join) })
}

/// Commits a command that may be repeated, whoever leads.
async fn commit(cluster: &Cluster, command: Command) {
    while cluster.leader().await.1.propose(command.clone()).await.is_err() {}
}

#[tokio::test(flavor = "multi_thread")]
async fn members_are_upgraded_one_by_one_and_cannot_go_back_once_the_version_has_risen() {
    let mut cluster = Cluster::of(&[1, 2, 3], Timing::with_election_timeout(std::time::Duration::from_millis(400)));
    commit(&cluster, Command::RaiseVersion { version: OLD.max }).await;

    replace(&mut cluster, 3, NEW.of_next_release()).unwrap();
    assert_eq!(cluster.handle(1).versions_of_members().await, [(2, Some(OLD)), (3, None)], "a release was skipped");
    for member in [3, 2, 1] {
        replace(&mut cluster, member, NEW).unwrap();
        commit(&cluster, Command::ReserveIds { count: 1 }).await;
        cluster.settle();
        assert_eq!(cluster.handle(member).version(), OLD.max);
    }
    assert_eq!(cluster.handle(1).versions_of_members().await, [(2, Some(NEW)), (3, Some(NEW))]);
    commit(&cluster, Command::RaiseVersion { version: NEW.max }).await;
    commit(&cluster, Command::RaiseVersion { version: OLD.max }).await;
    assert_eq!(cluster.leader().await.1.version(), NEW.max);

    // It learns the version from its own log or from the leader.
    let error = match replace(&mut cluster, 2, OLD) {
        Ok(()) => cluster.running[&2].service.fatal().await,
        Err(error) => error,
    };
    assert!(error.to_string().contains("cannot be downgraded"), "{error}");
}
