//! The name of a declared job. Its owner is stored, and tells the job's kind.

use std::fmt;

use millrace_job_core::declared::{Kind, Rules};
use millrace_metadata_core::JobSubmission;
use millrace_types::JobId;

use crate::error::DispatcherError;
use crate::job::run_settings::DECLARATION;

/// Maximum length of an owner and of a job's name, in bytes.
const NAME_BYTES_MAX: usize = 63;

/// The owner of the declarations that stand for upgrades. No user can have this name.
pub(crate) const UPGRADES: &str = "upgrades.internal";
/// The owner of the versions of materialized tables.
const TABLES: &str = "tables.internal";
/// The owner of deployments. They cannot share one with `apply`, which stops the jobs that its file omits.
const DEPLOYMENTS: &str = "deployments.internal";
/// The owner of the mirrors that `millrace apply` does not manage.
const MIRRORS: &str = "mirrors.internal";

/// Identifies a declared job within its tenant.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct DeclaredName {
    owner: String,
    pub name: String,
}

pub(crate) fn check_name(what: &str, name: &str) -> Result<(), DispatcherError> {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-' || c == '_';
    if (1..=NAME_BYTES_MAX).contains(&name.len()) && name.chars().all(is_allowed) {
        return Ok(());
    }
    Err(DispatcherError::Invalid(format!(
        "\"{name:.80}\" cannot be {what}: use up to {NAME_BYTES_MAX} lower-case letters, digits, - and _"
    )))
}

impl DeclaredName {
    pub(crate) fn new(owner: &str, name: &str) -> Result<Self, DispatcherError> {
        check_name("an owner", owner)?;
        check_name("the name of a declared job", name)?;
        Ok(Self { owner: owner.to_owned(), name: name.to_owned() })
    }

    /// Names a deployment or, with an owner, a job of `millrace apply`.
    pub fn of_deployment(owner: Option<&str>, name: &str) -> Result<Self, DispatcherError> {
        if let Some(owner) = owner {
            return Self::new(owner, name);
        }
        check_name("the name of a deployment", name)?;
        Ok(Self { owner: DEPLOYMENTS.to_owned(), name: name.to_owned() })
    }

    /// Names a mirror, whose name is already in its stored spelling.
    pub fn of_mirror(name: &str) -> Result<Self, DispatcherError> {
        check_name("the name of a mirror", name)?;
        Ok(Self { owner: MIRRORS.to_owned(), name: name.to_owned() })
    }

    /// Returns the declaration that has started a job, if any.
    pub fn of_job(job: &JobSubmission) -> Option<Self> {
        Self::parse(job.settings.get(DECLARATION)?)
    }

    pub fn kind(&self) -> Kind {
        match self.owner.as_str() {
            DEPLOYMENTS => Kind::Deployment,
            MIRRORS => Kind::Mirror,
            TABLES => Kind::Table,
            UPGRADES => Kind::Upgrade,
            _ => Kind::Applied,
        }
    }

    /// Returns the rules of its kind.
    pub fn rules(&self) -> Rules {
        self.kind().rules()
    }

    pub(crate) fn owner(&self) -> &str {
        &self.owner
    }

    /// Returns the owner of a job of `millrace apply`.
    pub fn stated_owner(&self) -> Option<&str> {
        (self.kind() == Kind::Applied).then_some(self.owner.as_str())
    }

    /// Names the newest upgrade that was requested for a job's id.
    pub(crate) fn of_upgrade(job: JobId) -> Self {
        Self { owner: UPGRADES.to_owned(), name: job.to_string() }
    }

    /// Names the job of a version of a materialized table.
    pub(crate) fn of_table(table: &str) -> Self {
        Self { owner: TABLES.to_owned(), name: table.to_owned() }
    }

    /// Reads what [`fmt::Display`] writes.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        match text.split_once('/')? {
            (UPGRADES, job) => job.parse().ok().map(Self::of_upgrade),
            (TABLES, table) => millrace_connector_api::table::check_name(table).ok().map(|()| Self::of_table(table)),
            (DEPLOYMENTS, name) => Self::of_deployment(None, name).ok(),
            (MIRRORS, name) => Self::of_mirror(name).ok(),
            (owner, name) => Self::new(owner, name).ok(),
        }
    }
}

impl fmt::Display for DeclaredName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.owner, self.name)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_stored_name_keeps_its_kind() {
        let upgrade = format!("upgrades.internal/{}", JobId::from_bytes([1; 16]));
        for (stored, kind) in [
            ("deployments.internal/orders", Kind::Deployment),
            ("team/orders", Kind::Applied),
            ("mirrors.internal/shop", Kind::Mirror),
            ("tables.internal/totals", Kind::Table),
            (upgrade.as_str(), Kind::Upgrade),
        ] {
            let name = DeclaredName::parse(stored).unwrap();
            assert_eq!((name.to_string().as_str(), name.kind()), (stored, kind));
        }
    }

    #[test]
    fn a_user_cannot_choose_the_owner_of_another_kind() {
        assert!(DeclaredName::of_deployment(Some(MIRRORS), "shop").is_err());
    }
}
