//! Loses power, or lets the disk fail, at every single step.

use millrace_metadata_core::Command;

use super::disk::{Disk, Fault};
use super::{history, options, start_on, state_of};
use crate::store::create_on;
use crate::{Leadership, MetadataError};

/// Proposes the history until a command fails. Returns the number of acknowledged commands.
async fn run(disk: &Disk, history: &[Command]) -> usize {
    let (service, handle) = match start_on(disk) {
        Ok(started) => started,
        Err(error) => {
            assert!(error.to_string().contains("the disk is full"), "{error}");
            return 0;
        }
    };
    let mut acknowledged = 0;
    for command in history {
        match handle.propose(command.clone()).await {
            Ok(_) => acknowledged += 1,
            Err(error) => {
                let failed = matches!(error, MetadataError::WriteFailed { .. } | MetadataError::Poisoned { .. });
                assert!(failed && error.to_string().contains("the disk is full"), "{error}");
                break;
            }
        }
    }
    if acknowledged < history.len() {
        // No more commands are accepted, even if the disk works again.
        let cause = service.fatal().await;
        assert!(cause.to_string().contains("the disk is full"), "{cause}");
        let refused = handle.propose(Command::BeginEpoch).await.unwrap_err();
        let named = matches!(refused, MetadataError::WriteFailed { .. } | MetadataError::Poisoned { .. });
        assert!(named, "{refused}");
        assert!(matches!(handle.leadership().current(), Leadership::NoLeader), "it does not lead any more");
        let seen = handle.state();
        let decided = [acknowledged, acknowledged + 1].map(|count| state_of(&history[..count]));
        assert!(decided.contains(&seen), "readers see what was acknowledged, or was decided when the disk failed");
    }
    service.close();
    acknowledged
}

/// Checks that the store opens on `image` and works. It must have every acknowledged command, and at most one more.
async fn check(image: Vec<u8>, history: &[Command], acknowledged: usize, what: &str) {
    let disk = Disk::with_image(image, Fault::Never);
    let (service, handle) = start_on(&disk).unwrap_or_else(|error| panic!("{what}: {error}"));
    let state = handle.state();
    let in_flight = (acknowledged + 1).min(history.len());
    let expected = [state_of(&history[..acknowledged]), state_of(&history[..in_flight])];
    assert!(expected.contains(&state), "{what}: neither what was acknowledged nor the command after it");
    handle.begin_epoch().await.unwrap_or_else(|error| panic!("{what}: {error}"));
    let state = handle.state();
    service.close();
    let (_service, handle) = start_on(&disk).unwrap_or_else(|error| panic!("{what}, again: {error}"));
    assert_eq!(handle.state(), state, "{what}");
}

/// Returns a store without a history.
fn empty() -> Vec<u8> {
    let disk = Disk::with_image(Vec::new(), Fault::Never);
    drop(create_on(disk.clone(), &options("disk")).unwrap());
    disk.image()
}

async fn steps_of(history: &[Command]) -> u64 {
    let disk = Disk::with_image(empty(), Fault::Never);
    assert_eq!(run(&disk, history).await, history.len());
    disk.steps()
}

#[tokio::test]
async fn what_was_acknowledged_survives_a_power_loss_at_every_step() {
    let history = history();
    for step in 0..steps_of(&history).await {
        let disk = Disk::with_image(empty(), Fault::PowerLoss { step });
        let acknowledged = run(&disk, &history).await;
        let seeds: &[u64] = if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() { &[0, 1, 2, 3] } else { &[0, 2] };
        for &seed in seeds {
            let image = disk.image_after_power_loss(seed);
            check(image, &history, acknowledged, &format!("power lost at step {step}, seed {seed}")).await;
        }
    }
}

#[tokio::test]
async fn a_disk_that_fails_once_stops_the_store_and_loses_nothing() {
    let history = history();
    for step in 0..steps_of(&history).await {
        let disk = Disk::with_image(empty(), Fault::OneError { step });
        let acknowledged = run(&disk, &history).await;
        check(disk.image(), &history, acknowledged, &format!("one error at step {step}")).await;
    }
}

/// A caller gets an error when the disk fails, and does not wait for a quorum that cannot answer.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commands_that_come_while_the_disk_fails_are_answered_by_its_failure() {
    let steps = steps_of(&[Command::BeginEpoch]).await;
    for round in 0..100 {
        let disk = Disk::with_image(empty(), Fault::OneError { step: steps + round % 10 });
        let (service, handle) = start_on(&disk).unwrap();
        let mut proposing = tokio::task::JoinSet::new();
        for _ in 0..8 {
            let handle = handle.clone();
            proposing.spawn(async move {
                loop {
                    if let Err(error) = handle.propose(Command::ReserveIds { count: 1 }).await {
                        return error;
                    }
                }
            });
        }
        while let Some(error) = proposing.join_next().await {
            let error = error.unwrap().to_string();
            assert!(error.contains("the disk is full"), "round {round}: {error}");
        }
        service.close();
    }
}

/// Counts the syncs for 100 commands, sent one after the other and all at once.
#[tokio::test]
async fn commands_that_wait_together_share_their_syncs() {
    let commands = || (0..100).map(|_| Command::ReserveIds { count: 1 });
    let alone = Disk::with_image(empty(), Fault::Never);
    assert_eq!(run(&alone, &commands().collect::<Vec<_>>()).await, 100);
    let together = Disk::with_image(empty(), Fault::Never);
    let (service, handle) = start_on(&together).unwrap();
    for answer in futures::future::join_all(commands().map(|command| handle.propose(command))).await {
        answer.unwrap();
    }
    service.close();
    let alone = alone.syncs();
    let together = together.syncs();
    println!("100 commands: {alone} syncs one after the other, {together} together");
    assert!(together * 3 < alone, "{together} syncs together, {alone} one after the other");
}
