//! Adapts remedies to the interface through which a job was submitted.
//!
//! Tasks do not know that interface, and write for the command line. A remedy's codes say what to translate when it is shown,
//! so stored failures are the same for all interfaces. Connectors name the spellings of their own options themselves.
//! The REST API adapts the flags that remain to the client that reads them.

use millrace_job_core::declared::Kind;
use millrace_metadata_core::JobSubmission;
use millrace_types::{Failure, Recommendation, Warning, respell};

use crate::job::declared_name::DeclaredName;
use crate::planning::sql::{STATEMENT_ARGUMENT, TABLE_VARIABLE};

/// How a job was submitted, and therefore how its user sets options.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Interface<'a> {
    /// An application, a SQL project, a deployment or a mirror.
    Bundle,
    /// The file of `millrace apply`.
    JobsFile,
    /// A SQL statement.
    Sql,
    /// The job of the materialized table of this name.
    MaterializedTable(&'a str),
}

impl<'a> Interface<'a> {
    pub(crate) fn of(submission: &'a JobSubmission) -> Self {
        match DeclaredName::of_job(submission).map(|name| name.kind()) {
            Some(Kind::Deployment) => Self::Bundle,
            Some(Kind::Applied) => Self::JobsFile,
            _ => Self::detect(&submission.args),
        }
    }

    fn detect(args: &'a [String]) -> Self {
        let has_statement = args.iter().any(|arg| arg.starts_with(STATEMENT_ARGUMENT));
        if !has_statement {
            return Self::Bundle;
        }

        let table_argument = format!("--{TABLE_VARIABLE}=");
        match args.iter().find_map(|arg| arg.strip_prefix(&table_argument)?.split_once('.')) {
            Some((name, _version)) => Self::MaterializedTable(name),
            None => Self::Sql,
        }
    }

    /// Returns a failure whose remedy suits this interface. The message stays, because it may quote the user's data.
    pub(crate) fn adapt(self, failure: &Failure) -> Failure {
        let adapt = |remedy| respell(remedy, failure.remedy_codes.iter(), |setting| self.spell(setting));
        Failure { remedy: failure.remedy.as_deref().map(adapt), ..failure.clone() }
    }

    pub(crate) fn adapt_warning(self, warning: &Warning) -> Warning {
        let text = respell(&warning.text, warning.code.remedy(), |setting| self.spell(setting));
        Warning { code: warning.code, text }
    }

    fn spell(self, setting: Recommendation) -> String {
        match (self, setting) {
            (Self::Sql, Recommendation::JobOption { key, value }) => format!("`SET '{key}' = '{value}';`"),
            (Self::MaterializedTable(name), Recommendation::JobOption { key, value }) => {
                format!("ALTER MATERIALIZED TABLE `{name}` RESUME WITH ('{key}' = '{value}')")
            }
            (Self::JobsFile, Recommendation::JobOption { key, value }) => {
                format!("`\"{key}\" = \"{value}\"` in its `options`")
            }
            _ => setting.as_flag(),
        }
    }
}

#[cfg(test)]
mod tests {
    use millrace_types::{FailureKind, RemedyCode};

    use super::*;

    fn remedy_for(interface: Interface<'_>) -> String {
        let failure = Failure::new(FailureKind::GuestError, "bad")
            .with_remedy("use -D execution.failed-records=skip")
            .recommending(RemedyCode::SkipFailedRecords);
        interface.adapt(&failure).remedy.unwrap_or_default()
    }

    #[test]
    fn the_interface_is_detected_from_the_arguments() {
        let statement = ["--sql.statement=SELECT 1".to_owned()];
        assert_eq!(Interface::detect(&statement), Interface::Sql);
        assert_eq!(Interface::detect(&["--input=a.txt".to_owned()]), Interface::Bundle);
    }

    #[test]
    fn job_options_become_set_statements_only_in_sql() {
        assert_eq!(remedy_for(Interface::Sql), "use `SET 'execution.failed-records' = 'skip';`");
        assert_eq!(remedy_for(Interface::Bundle), "use -D execution.failed-records=skip");
    }

    #[test]
    fn a_materialized_table_is_told_how_to_apply_an_option() {
        let args = ["--sql.statement=SELECT 1", "--millrace-table=sales.1"].map(str::to_owned);
        assert_eq!(
            remedy_for(Interface::detect(&args)),
            "use ALTER MATERIALIZED TABLE `sales` RESUME WITH ('execution.failed-records' = 'skip')"
        );
    }
}
