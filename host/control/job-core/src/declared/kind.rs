//! The kinds of declared jobs, and the rules in which they differ. All kinds share one sequence of replacement.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A job of `/deployments`.
    Deployment,
    /// A job in the file of `millrace apply`.
    Applied,
    /// A mirror of a PostgreSQL database.
    Mirror,
    /// One version of a materialized table.
    Table,
    /// The newest upgrade of a job that has no name.
    Upgrade,
}

/// What the leader checks and keeps for one kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rules {
    /// Whether `/deployments` lists and changes it.
    pub is_listed_as_deployment: bool,
    pub keeps_history: bool,
    /// Whether a version keeps its time of deployment when it is resumed or rescaled.
    pub keeps_deployment_time: bool,
    /// Whether a change is refused unless the running version could start again.
    pub needs_way_back: bool,
    /// Whether a first start is refused while another job has the same name.
    pub refuses_namesake: bool,
    /// Whether a version is refused if it would drop a source's position in one of its inputs.
    pub refuses_dropped_input: bool,
    /// Whether a start is refused at once if the tenant has no room for another job.
    pub checks_job_quota_first: bool,
    /// Whether users cannot delete the savepoint or checkpoint from which it would resume.
    pub protects_saved_state: bool,
    /// Whether it starts again when its tenant's suspension ends.
    pub resumes_after_suspension: bool,
}

impl Kind {
    pub const fn rules(self) -> Rules {
        const DEPLOYMENT: Rules = Rules {
            is_listed_as_deployment: true,
            keeps_history: true,
            keeps_deployment_time: true,
            needs_way_back: true,
            refuses_namesake: true,
            refuses_dropped_input: true,
            checks_job_quota_first: true,
            protects_saved_state: true,
            resumes_after_suspension: true,
        };

        match self {
            Self::Deployment => DEPLOYMENT,
            Self::Applied => Rules {
                // Released files rely on these two being allowed.
                refuses_dropped_input: false,
                protects_saved_state: false,
                // `apply` checks all its jobs before it stops those that make room.
                checks_job_quota_first: false,
                ..DEPLOYMENT
            },
            Self::Mirror => Rules {
                is_listed_as_deployment: false,
                keeps_history: true,
                keeps_deployment_time: false,
                // A mirror often changes because its running version can no longer connect.
                needs_way_back: false,
                // Its job has the name of its graph, and its replication slot keeps two mirrors apart.
                refuses_namesake: false,
                refuses_dropped_input: false,
                checks_job_quota_first: true,
                protects_saved_state: false,
                resumes_after_suspension: true,
            },
            // The catalog keeps a table's versions and resumes it. An upgrade ends with its one change.
            Self::Table | Self::Upgrade => Rules {
                is_listed_as_deployment: false,
                keeps_history: false,
                keeps_deployment_time: false,
                needs_way_back: true,
                refuses_namesake: true,
                refuses_dropped_input: false,
                checks_job_quota_first: false,
                protects_saved_state: false,
                resumes_after_suspension: false,
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: [Kind; 5] = [Kind::Deployment, Kind::Applied, Kind::Mirror, Kind::Table, Kind::Upgrade];

    fn kinds_where(holds: impl Fn(Rules) -> bool) -> Vec<Kind> {
        ALL.into_iter().filter(|kind| holds(kind.rules())).collect()
    }

    /// The history has the versions that `/deployments` shows, and tells a pause from a suspension.
    #[test]
    fn a_kind_that_is_listed_or_resumed_has_a_history() {
        let lacks_history =
            |rules: Rules| (rules.is_listed_as_deployment || rules.resumes_after_suspension) && !rules.keeps_history;
        assert_eq!(kinds_where(lacks_history), []);
    }

    #[test]
    fn only_a_mirror_may_change_without_a_way_back() {
        assert_eq!(kinds_where(|rules| !rules.needs_way_back), [Kind::Mirror]);
    }

    #[test]
    fn apply_refuses_nothing_that_only_deployments_have_come_to_refuse() {
        assert_eq!(kinds_where(|rules| rules.refuses_dropped_input), [Kind::Deployment]);
        assert_eq!(kinds_where(|rules| rules.protects_saved_state), [Kind::Deployment]);
        assert_eq!(kinds_where(|rules| rules.checks_job_quota_first), [Kind::Deployment, Kind::Mirror]);
    }
}
