//! Tells the ResourceManager which slots a change keeps, so that no waiting job takes them.

use std::time::Duration;

use futures::future::join_all;
use millrace_graph::required_slots;
use millrace_job_core::declared::{Declaration, Kind};
use millrace_resource_core::{Input, KeptSlots};
use millrace_types::TenantId;

use super::store::DeclarationStore;
use super::watching::unfinished_changes;
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::job::named_job_slots::uses_named_job_slots;
use crate::options::JobManagerOptions;
use crate::records::Records;
use crate::resources::resource_manager::ResourceManager;

/// How long slow storage may delay the recovery of jobs.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(2);

/// Keeps the slots of a declaration's job, if its change replaces that job.
pub(super) async fn keep(
    options: &JobManagerOptions,
    records: &Records,
    resources: &ResourceManager,
    tenant: &TenantId,
    name: &DeclaredName,
    declaration: &Declaration,
) {
    let (Some(change), Some(run)) = (&declaration.change, declaration.replaced_run()) else { return };
    let jobs = [run.job, change.id, change.spare];

    let mut count = u32::try_from(resources.slots_held_by(&jobs.into())).unwrap_or(u32::MAX);
    if count == 0
        && let Some(record) = records.state().job(tenant, run.job)
        && !record.checkpoints.is_empty()
    {
        // The job has run. It has ended since, or its TaskManagers have yet to report to this leader.
        count = postcard::from_bytes(&record.submission.job_graph).map_or(0, |graph| required_slots(&graph));
    }

    let replaced = records.state().job(tenant, run.job).cloned();
    let uses_named_job_slots =
        name.kind() == Kind::Table || replaced.is_some_and(|record| uses_named_job_slots(options, &record.submission));
    let slots = KeptSlots { tenant: tenant.clone(), jobs: jobs.into(), count, uses_named_job_slots };
    resources.send(Input::ChangeBegan { change: change.id, slots }).await;
}

/// Keeps the slots of the changes that an earlier leader has left. This must precede the recovery of the jobs.
pub(crate) async fn renew(options: &JobManagerOptions, records: &Records, resources: &ResourceManager) {
    // Only a job that has never run can be waiting. Without one, the changes soon keep their slots themselves.
    if records.state().unfinished_jobs().all(|(_, record)| !record.checkpoints.is_empty()) {
        return;
    }

    let renewing = async {
        let changes = unfinished_changes(options, &records.state()).await?;
        let each = changes.iter().map(async |(tenant, name)| {
            let declaration = DeclarationStore::of(options, records, tenant).summary(name).await?;
            keep(options, records, resources, tenant, name, &declaration).await;
            Ok(())
        });
        join_all(each).await.into_iter().collect::<Result<(), DispatcherError>>()
    };
    if !matches!(tokio::time::timeout(RENEWAL_TIMEOUT, renewing).await, Ok(Ok(()))) {
        tracing::warn!("unfinished changes could not be read in time, so waiting jobs may take their slots");
    }
}
