//! The kind of client whose request is being served, so that advice can name what that client's user has to type.

use millrace_types::{Failure, Recommendation, RemedyCode};

tokio::task_local! {
    static CURRENT: Client;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Client {
    CommandLine,
    Dashboard,
    /// Any other HTTP client, on a route that takes a form.
    Form,
    /// Any other HTTP client, on a route that takes JSON.
    Json,
}

impl Client {
    /// Returns the client of the calling work. The cluster's own work writes for the command line.
    pub fn current() -> Self {
        CURRENT.try_with(|client| *client).unwrap_or(Self::CommandLine)
    }

    /// Runs work on behalf of this client.
    pub fn serve<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, work)
    }

    /// Returns a failure whose remedy suits this client.
    pub fn adapt(self, failure: &Failure) -> Failure {
        respell_remedy(failure, |setting| self.spell(setting))
    }

    pub fn spell(self, setting: Recommendation) -> String {
        match (self, setting) {
            (Self::CommandLine, _) => setting.as_flag(),
            (Self::Dashboard, Recommendation::JobOption { key, value }) => format!("the option {key}={value}"),
            (Self::Dashboard, Recommendation::Switch { name }) => format!("the setting \"{}\"", name.replace('-', " ")),
            (Self::Form, Recommendation::JobOption { key, value }) => format!("-F option={key}={value}"),
            (Self::Form, Recommendation::Switch { name }) => format!("-F {name}=true"),
            (Self::Json, Recommendation::JobOption { key, value }) => {
                format!("\"flinkConfiguration\": {{\"{key}\": \"{value}\"}}")
            }
            (Self::Json, Recommendation::Switch { name }) => format!("\"{}\": true", camel_case(name)),
        }
    }
}

/// Changes only the remedy, because the message may quote the user's data.
pub(crate) fn respell_remedy(failure: &Failure, spell: impl Fn(Recommendation) -> String) -> Failure {
    let remedy = failure.remedy.as_deref().map(|remedy| respell(remedy, failure.remedy_codes.iter(), spell));
    Failure { remedy, ..failure.clone() }
}

/// Replaces the flag of each of a text's remedies.
pub(crate) fn respell(
    text: &str,
    remedies: impl IntoIterator<Item = RemedyCode>,
    spell: impl Fn(Recommendation) -> String,
) -> String {
    let mut text = text.to_owned();
    for setting in remedies.into_iter().filter_map(RemedyCode::recommendation) {
        text = text.replace(&setting.as_flag(), &spell(setting));
    }
    text
}

fn camel_case(name: &str) -> String {
    let mut words = name.split('-');
    let mut joined = words.next().unwrap_or_default().to_owned();
    for word in words {
        let (initial, rest) = word.split_at(1);
        joined += &initial.to_uppercase();
        joined += rest;
    }
    joined
}

#[cfg(test)]
mod tests {
    use millrace_types::FailureKind;

    use super::*;

    #[test]
    fn each_client_is_told_its_own_spelling() {
        let failure = Failure::new(FailureKind::GuestError, "The record: --allow-non-restored-state")
            .with_remedy("use -D state.backend.type=disk or --allow-non-restored-state")
            .recommending(RemedyCode::KeepStateOnDisk)
            .recommending(RemedyCode::AllowNonRestoredState);
        let cases = [
            (Client::CommandLine, "use -D state.backend.type=disk or --allow-non-restored-state"),
            (Client::Form, "use -F option=state.backend.type=disk or -F allow-non-restored-state=true"),
            (
                Client::Json,
                r#"use "flinkConfiguration": {"state.backend.type": "disk"} or "allowNonRestoredState": true"#,
            ),
        ];

        for (client, expected) in cases {
            let adapted = client.adapt(&failure);
            assert_eq!(adapted.remedy.as_deref(), Some(expected));
            assert_eq!(adapted.message, failure.message);
        }
    }
}
