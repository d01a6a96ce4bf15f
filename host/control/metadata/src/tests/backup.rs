//! Backups, and new groups that begin with them.

use millrace_metadata_core::Command;
use millrace_types::Timestamp;

use super::blank::commit;
use super::cluster::{Cluster, addresses};
use super::{assert_state, history, open, options, state_of, timing, until};
use crate::{Backup, Formation, MetadataError, MetadataOptions, restore_marker};

const NOW: Timestamp = Timestamp(1_800_000_000_000);

#[test]
fn a_backup_is_read_back_and_any_damage_is_found() {
    let state = state_of(&history());
    let bytes = Backup::encode(&state).unwrap();
    assert_eq!(Backup::decode(&bytes).unwrap().state, state);
    for at in (0..bytes.len()).step_by(97) {
        let mut damaged = bytes.clone();
        damaged[at] ^= 1;
        assert!(Backup::decode(&damaged).is_err() && Backup::decode(&bytes[..at]).is_err(), "byte {at}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_members_file_becomes_a_new_group_but_not_while_it_is_in_use() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("metadata.redb");
    let formation = Formation::Bootstrap([(2, addresses(2))].into());
    let options = MetadataOptions { member: 2, formation, ..options(&file) };
    let (service, handle) = open(&options).unwrap();
    for command in history() {
        handle.propose(command).await.unwrap();
    }
    assert!(matches!(Backup::read(&file, folder.path()), Err(MetadataError::Locked { .. })));
    let backup = Backup { state: state_of(&history()), member: Some((2, addresses(2))) };
    assert!(matches!(backup.restore(&file, (2, addresses(2)), NOW), Err(MetadataError::Locked { .. })));
    service.close();

    assert_eq!(Backup::read(&file, folder.path()).unwrap(), backup);
    let kept = backup.restore(&file, (2, addresses(2)), NOW).unwrap().unwrap();
    assert_eq!(Backup::read(&kept, folder.path()).unwrap(), backup);
    assert!(restore_marker(&file).exists());
    let (_service, handle) = open(&options).unwrap();
    assert_state(&handle, &backup.state);
    handle.begin_epoch().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_of_the_old_group_gets_the_restored_state_when_it_is_added() {
    let mut cluster = Cluster::of(&[1, 2, 3], timing());
    let backup = Backup { state: (*commit(&cluster, &history()).await).clone(), member: None };
    commit(&cluster, &vec![Command::BeginEpoch; 10]).await;
    cluster.settle();
    (1..=3).for_each(|member| cluster.stop(member));
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("metadata.redb");
    backup.restore(&file, (1, addresses(1)), NOW).unwrap();
    cluster.replace_disk(1, std::fs::read(&file).unwrap());
    cluster.restart(1);
    cluster.restart(2);
    cluster.handle(1).add_member(2, addresses(2)).await.unwrap();
    until(|| *cluster.handle(2).state() == backup.state).await;
}
