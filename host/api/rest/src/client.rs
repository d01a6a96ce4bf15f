//! The kind of client that has sent a request, so that advice can name what its user has to type.
//!
//! Invariant: the services write and store advice with flags, and with the codes of its remedies. Only this module
//! rewrites those flags.

use std::convert::Infallible;

use aide::OperationInput;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderValue, header};
use millrace_job_core::declared::{Declaration, Kind};
use millrace_jobmanager::{DeclaredName, JobInfo};
use millrace_types::{Failure, Recommendation, RemedyCodes, Warning, respell};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Client {
    CommandLine,
    Dashboard,
    /// Any other HTTP client, on a route that takes a form.
    Form,
    /// Any other HTTP client, on a route that takes JSON.
    Json,
}

impl Client {
    pub(crate) fn of(request: &Parts) -> Self {
        match request.headers.get(header::USER_AGENT).map(HeaderValue::as_bytes) {
            None => Self::CommandLine,
            Some(agent) if agent.starts_with(b"millrace/") => Self::CommandLine,
            Some(agent) if agent.starts_with(b"Mozilla/") => Self::Dashboard,
            Some(_) if request.uri.path().contains("/deployments") => Self::Form,
            Some(_) => Self::Json,
        }
    }

    /// A deployment is changed with a form, whichever route shows its job.
    pub(crate) fn for_job(self, job: &JobInfo) -> Self {
        let kind = DeclaredName::of_job(&job.record.submission).map(|name| name.kind());
        if self == Self::Json && kind == Some(Kind::Deployment) { Self::Form } else { self }
    }

    /// Rewrites the remedy of the last failure in a text. Everything before that remedy may quote the user's data.
    pub(crate) fn advise(self, text: &str, remedies: RemedyCodes) -> String {
        let (cause, remedy) = text.split_at(text.rfind(Failure::BEFORE_REMEDY).unwrap_or(text.len()));
        cause.to_owned() + &respell(remedy, remedies.iter(), |setting| self.spell(setting))
    }

    /// Returns the error of the last change that has ended.
    pub(crate) fn error_of(self, declaration: &Declaration) -> Option<String> {
        let (_, error) = declaration.concluded.as_ref()?;
        Some(self.advise(error.as_ref()?, declaration.remedies))
    }

    pub(crate) fn warnings(self, warnings: &[Warning]) -> Vec<String> {
        warnings.iter().map(|it| respell(&it.text, it.code.remedy(), |setting| self.spell(setting))).collect()
    }

    fn spell(self, setting: Recommendation) -> String {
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

impl OperationInput for Client {}

impl<S: Send + Sync> FromRequestParts<S> for Client {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        Ok(Self::of(parts))
    }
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
    use millrace_types::{FailureKind, RemedyCode};

    use super::*;

    #[test]
    fn each_client_is_told_its_own_spelling_and_quoted_data_stays() {
        let message = "The record: x\nWhat to do: --allow-non-restored-state";
        let failure = Failure::new(FailureKind::GuestError, message)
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

        for (client, remedy) in cases {
            let advised = client.advise(&failure.to_string(), failure.remedy_codes);
            assert_eq!(advised, format!("MR-GUEST-ERROR: {message}\nWhat to do: {remedy}"));
            assert_eq!(client.advise(message, RemedyCodes::default()), message);
        }
    }
}
