//! Replaces the file with a copy after a tenant's removal, also through crashes.

use millrace_metadata_core::Command;
use millrace_types::{JobStatus, TenantId, Timestamp};

use super::disk::{Disk, Fault};
use super::{assert_state, history, open, options, start_on, state_of, until};
use crate::MetadataOptions;
use crate::store::{ReplaceError, Store, create_on, unfinished};

const PRIVATE_TEXT: &str = "someone@customer.example";

/// Returns the life of a tenant whose only job has [`PRIVATE_TEXT`] as an argument. The last command removes it.
fn life_of_a_tenant() -> Vec<Command> {
    let tenant = TenantId::new("tenant-1").unwrap();
    let at = Timestamp(1);

    let mut commands = history()[..4].to_vec();
    let Command::AddJob { job, .. } = &mut commands[3] else { panic!("the history has changed") };
    job.args = vec![PRIVATE_TEXT.to_owned()];
    let (job, bundle) = (job.id, job.bundle.clone());

    commands.insert(1, Command::AddTenant { tenant: tenant.clone(), at, quotas: Default::default() });
    commands.extend([
        Command::SetJobStatus { tenant: tenant.clone(), job, status: JobStatus::Finished, at, failure: None },
        Command::RemoveBundle { tenant: tenant.clone(), bundle },
        Command::RemoveTenant { tenant, at },
    ]);
    commands
}

fn has_private_text(options: &MetadataOptions) -> bool {
    let contents = std::fs::read(&options.path).unwrap();
    contents.windows(PRIVATE_TEXT.len()).any(|window| window == PRIVATE_TEXT.as_bytes())
}

#[tokio::test]
async fn the_file_loses_a_removed_tenant_and_keeps_everything_else() {
    let folder = tempfile::tempdir().unwrap();
    let options = options(folder.path().join("metadata.redb"));
    let life = life_of_a_tenant();
    let (removal, before_removal) = life.split_last().unwrap();

    let (service, handle) = open(&options).unwrap();
    for command in before_removal {
        handle.propose(command.clone()).await.unwrap();
    }
    assert!(has_private_text(&options));

    // These commands race with the copy.
    handle.propose(removal.clone()).await.unwrap();
    while has_private_text(&options) {
        handle.reserve_ids(1).await.unwrap();
    }
    handle.reserve_ids(1).await.unwrap();

    assert!(open(&options).is_err(), "the new file is locked too");
    let state = handle.state();
    service.close();
    assert_state(&open(&options).unwrap().1, &state);
}

#[tokio::test]
async fn a_member_that_could_not_erase_a_tenant_does_so_after_its_restart() {
    let folder = tempfile::tempdir().unwrap();
    let options = options(folder.path().join("metadata.redb"));
    let (service, handle) = open(&options).unwrap();

    // A directory takes the name of the copy.
    std::fs::create_dir(unfinished(&options.path)).unwrap();
    for command in life_of_a_tenant() {
        handle.propose(command).await.unwrap();
    }
    for _ in 0..20 {
        handle.reserve_ids(1).await.unwrap();
    }
    let state = handle.state();
    service.close();
    std::fs::remove_dir(unfinished(&options.path)).unwrap();

    let (_service, handle) = open(&options).unwrap();
    until(|| !has_private_text(&options)).await;
    assert_state(&handle, &state);
}

#[tokio::test]
async fn a_power_loss_at_any_step_of_the_copy_leaves_a_complete_file() {
    let (history, options) = (history(), options("disk"));
    let original = Disk::with_image(Vec::new(), Fault::Never);
    drop(create_on(original.clone(), &options).unwrap());
    let (service, handle) = start_on(&original).unwrap();
    for command in &history {
        handle.propose(command.clone()).await.unwrap();
    }
    service.close();

    for step in 0.. {
        let old = Disk::with_image(original.image(), Fault::Never);
        let new = Disk::with_image(Vec::new(), Fault::PowerLoss { step });
        let (store, _) = Store::open_on(old.clone(), &options).unwrap();

        let copy = store.begin_copy_on(new.clone(), &options).map_err(ReplaceError::Unchanged);
        let is_renamed = copy.and_then(|copy| store.replace_by(copy, || Ok(()))).is_ok();

        // Seed 0 loses everything that was not synced.
        let image = if is_renamed { new.image_after_power_loss(0) } else { old.image_after_power_loss(0) };
        let (service, handle) = start_on(&Disk::with_image(image, Fault::Never)).unwrap();
        assert_eq!(*handle.state(), state_of(&history), "power lost at step {step}");
        service.close();

        if is_renamed {
            return;
        }
    }
}
