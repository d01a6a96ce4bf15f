//! Moves a version through its [`DeclarationState`]s: tells its declared job to run or to stop, and records the outcome.

use crate::catalog::{Catalog, TableVersion};
use crate::listing::Listing;
use crate::messages::{Command, DeclarationStatus, Input};
use crate::states::{Activity, DeclarationState};

const HOW_TO_REBUILD: &str = "To rebuild a table whose job has ended, repeat its SQL statement with CREATE OR ALTER";
const JOB_HAS_ENDED: &str = "its job has ended; restart it with ALTER MATERIALIZED TABLE … RESUME";

/// A version whose declaration needs attention.
pub(super) struct Declaring<'a> {
    name: &'a str,
    activity: Activity,
    version: &'a TableVersion,
}

impl<'a> Declaring<'a> {
    pub(super) fn all(listing: &'a Listing) -> Vec<Self> {
        let mut all = Vec::new();
        for (name, table) in listing.catalog.materialized_tables() {
            for version in table.versions() {
                let expects_job = table.activity == Activity::Running && version.error.is_none();
                let lacks_job = expects_job && !listing.tables.contains_key(&version.table);
                if version.declaration != DeclarationState::Settled || lacks_job {
                    all.push(Self { name, activity: table.activity, version });
                }
            }
        }
        all
    }

    pub(super) fn begin(&self) -> Command<'a> {
        Command::ReadDeclaration(&self.version.table)
    }

    pub(super) fn resume(&self, input: Input, draft: &mut Catalog, warnings: &mut Vec<String>) -> Option<Command<'a>> {
        let (state, error) = match input {
            Input::Declaration { status, table } if self.version.declaration.is_due() => {
                let kept = draft.kept.get(&self.version.table);
                let has_unnoted_rows = table.is_some_and(|table| table.is_final && table.checkpoint.as_ref() != kept);
                return self.request(&status, has_unnoted_rows);
            }
            Input::Declaration { status: DeclarationStatus::Concluded { mut error }, table } => {
                // Recording an error also keeps later passes from reading this declaration again.
                let job_has_expired = self.activity == Activity::Running && table.is_none();
                if error.is_none() && job_has_expired {
                    error = Some(JOB_HAS_ENDED.to_owned());
                }
                (DeclarationState::Settled, error)
            }
            Input::Accepted { is_changing: true } => (DeclarationState::Changing, None),
            Input::Accepted { is_changing: false } => (DeclarationState::Settled, None),
            Input::Refused(why) => {
                let error = format!("{why}. {HOW_TO_REBUILD}");
                warnings.push(format!("the job of \"{}\" is unchanged: {error}", self.name));
                (DeclarationState::Settled, Some(error))
            }
            _ => return None,
        };

        let version = draft.version_mut(&self.version.table)?;
        version.declaration = state;
        version.error = error;
        None
    }

    /// Makes the request that is due. A declaration accepts only one change at a time.
    fn request(&self, status: &DeclarationStatus, has_unnoted_rows: bool) -> Option<Command<'a>> {
        match (status, self.activity) {
            // A new job would hide the savepoint of the one that has just ended, and nobody would delete it.
            (DeclarationStatus::Concluded { .. }, Activity::Running) if has_unnoted_rows => None,
            (DeclarationStatus::Concluded { .. }, Activity::Running) => Some(Command::Run(self.version)),
            (DeclarationStatus::Concluded { .. }, Activity::Suspended) => Some(Command::Stop(self.version)),
            // The slots may never come, and the user's correction must not wait for them.
            (DeclarationStatus::WaitingForSlots(job), _) => Some(Command::Abandon(*job)),
            (DeclarationStatus::Changing, _) => None,
        }
    }
}
