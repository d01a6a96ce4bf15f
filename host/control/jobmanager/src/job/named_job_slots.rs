//! Decides which jobs may use the slots that TaskManagers offer only to named jobs.

use millrace_job_core::declared::Kind;
use millrace_metadata_core::JobSubmission;

use crate::job::declared_name::DeclaredName;
use crate::job::run_settings::RunSettings;
use crate::options::JobManagerOptions;

pub(crate) fn uses_named_job_slots(options: &JobManagerOptions, job: &JobSubmission) -> bool {
    match DeclaredName::of_job(job).map(|name| name.kind()) {
        None | Some(Kind::Upgrade) => false,
        Some(Kind::Table) => true,
        // An adaptive job takes each slot that it gets for a further core, which these slots are not.
        Some(Kind::Deployment | Kind::Applied | Kind::Mirror) => {
            let scheduler = RunSettings::parse(&job.settings).and_then(|settings| settings.scheduler_options(options));
            scheduler.is_ok_and(|scheduler| scheduler.adaptive().is_none())
        }
    }
}
