//! Adapts remedies to the interface through which a job was submitted.
//!
//! Tasks and connectors do not know that interface. They write a job option as `-D KEY=VALUE`, and a connector option
//! as in an application. The remedy is translated when it is shown, so stored failures stay the same for all interfaces.

use millrace_metadata_core::JobSubmission;
use millrace_types::Failure;

use crate::planning::sql::STATEMENT_ARGUMENT;

/// `millrace mirror` finds its jobs by name, so this prefix is stable.
const MIRROR_NAME_PREFIX: &str = "mirror of ";

/// Connector options that remedies recommend, and their spelling in a `WITH` clause.
const SQL_SPELLINGS: &[(&str, &str)] = &[
    ("gaps = \"ignore\"", "'scan.gaps' = 'ignore'"),
    ("schema-changes = \"follow\"", "'scan.schema-changes' = 'follow'"),
    ("rejected = \"skip\"", "'sink.rejected' = 'skip'"),
];

/// Connector options that remedies recommend, and their spelling for `millrace mirror`.
const MIRROR_SPELLINGS: &[(&str, &str)] = &[
    ("gaps = \"copy\"", "--source gaps=copy"),
    ("gaps = \"ignore\"", "--source gaps=ignore"),
    ("schema-changes = \"follow\"", "--source schema-changes=follow"),
    ("\"full-rows\" to false", "--source full-rows=false"),
    ("rejected = \"skip\"", "--sink rejected=skip"),
    ("set \"staging-schema\"", "set --sink staging-schema=SCHEMA"),
];

/// How a job was submitted, and therefore how its user sets options.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Interface {
    /// An application bundle. This includes SQL projects, which `millrace run` starts.
    Bundle,
    /// A SQL statement or a materialized table.
    Sql,
    Mirror,
}

impl Interface {
    pub(crate) fn of(submission: &JobSubmission) -> Self {
        Self::detect(&submission.name, &submission.args)
    }

    fn detect(job_name: &str, args: &[String]) -> Self {
        if args.iter().any(|arg| arg.starts_with(STATEMENT_ARGUMENT)) {
            Self::Sql
        } else if job_name.starts_with(MIRROR_NAME_PREFIX) {
            Self::Mirror
        } else {
            Self::Bundle
        }
    }

    /// Translates a failure's remedy. Its message is left alone, because it may quote the user's data.
    pub(crate) fn adapt(self, failure: &Failure) -> Failure {
        let remedy = failure.remedy.as_deref().map(|remedy| self.translate(remedy));
        Failure { remedy, ..failure.clone() }
    }

    /// Rewrites the options that a remedy or a warning recommends.
    pub(crate) fn translate(self, advice: &str) -> String {
        match self {
            Self::Bundle => advice.to_owned(),
            Self::Sql => respell(&flags_as_set_statements(advice), SQL_SPELLINGS),
            // A mirror accepts -D as well.
            Self::Mirror => respell(advice, MIRROR_SPELLINGS),
        }
    }
}

fn respell(advice: &str, spellings: &[(&str, &str)]) -> String {
    let mut text = advice.to_owned();
    for &(original, replacement) in spellings {
        text = text.replace(original, replacement);
    }
    text
}

/// Replaces each `-D KEY=VALUE` with a `SET` statement.
fn flags_as_set_statements(advice: &str) -> String {
    let mut text = advice.to_owned();
    for after_flag in advice.split("-D ").skip(1) {
        let word = after_flag.split_whitespace().next().unwrap_or_default();
        let option = word.trim_end_matches(['.', ',', ';']);
        if let Some((key, value)) = option.split_once('=') {
            text = text.replacen(&format!("-D {option}"), &format!("`SET '{key}' = '{value}';`"), 1);
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use millrace_types::FailureKind;

    use super::*;

    #[test]
    fn the_interface_is_detected_from_the_arguments_and_the_name() {
        let statement = ["--sql.statement=SELECT 1".to_owned()];
        assert_eq!(Interface::detect("mirror of orders", &statement), Interface::Sql);
        assert_eq!(Interface::detect("mirror of shop (0123456789ab)", &[]), Interface::Mirror);
        assert_eq!(Interface::detect("wordcount", &["--input=a.txt".to_owned()]), Interface::Bundle);
    }

    #[test]
    fn job_options_become_set_statements_only_in_sql() {
        let advice = "use -D a.b=10s, or -D c=skip. Then retry without -D flags";
        let in_sql = "use `SET 'a.b' = '10s';`, or `SET 'c' = 'skip';`. Then retry without -D flags";
        assert_eq!(Interface::Sql.translate(advice), in_sql);
        assert_eq!(Interface::Bundle.translate(advice), advice);
        assert_eq!(Interface::Mirror.translate(advice), advice);
    }

    #[test]
    fn connector_options_use_the_spelling_of_the_interface() {
        let advice = "set rejected = \"skip\"";
        assert_eq!(Interface::Sql.translate(advice), "set 'sink.rejected' = 'skip'");
        assert_eq!(Interface::Mirror.translate(advice), "set --sink rejected=skip");
        assert_eq!(Interface::Bundle.translate(advice), advice);
    }

    #[test]
    fn a_record_that_looks_like_an_option_is_not_translated() {
        let failure = Failure::new(FailureKind::GuestError, "The record: -D a=b").with_remedy("use -D a=b");
        let adapted = Interface::Sql.adapt(&failure);
        assert_eq!(adapted.message, failure.message);
        assert_eq!(adapted.remedy.as_deref(), Some("use `SET 'a' = 'b';`"));
    }
}
