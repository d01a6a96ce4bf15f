//! The form of a deployment, a test or a preview: code, and everything else that makes up a version.
//!
//! Invariant: every part is used or rejected, because a field that is ignored would change the version.

use std::collections::{BTreeMap, BTreeSet};

use aide::OperationInput;
use aide::generate::GenContext;
use aide::openapi::Operation;
use axum::extract::{FromRequest, Request};
use bytes::Bytes;
use millrace_jobmanager::{BundleUpload, TenantDispatcher, VersionSettings, split_arguments};
use millrace_types::{BundleId, Quota, parse_duration_ms, suggestion};
use schemars::json_schema;
use serde_json::{Map, json};

use crate::error::RestError;
use crate::form::{Form, describe_form};
use crate::form_parts::Part;
use crate::state::RestState;
use crate::uploads::UploadPermit;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    File,
    Files,
    Text,
    Texts,
    Number,
    Flag,
}

const FIELDS: &[(&str, Kind, &str)] = &[
    ("code", Kind::File, "A WASI program, a component, a bundle, a source file or a SQL script."),
    ("jar-id", Kind::Text, "An existing upload, instead of `code`."),
    ("file", Kind::Files, "Files to attach to the code. They replace those of `jar-id` with the same name."),
    ("args", Kind::Text, "The arguments as one string, split at white space outside of quotes."),
    ("arg", Kind::Texts, "The arguments one by one, instead of `args`."),
    ("env", Kind::Texts, "Environment variables, each as NAME=VALUE."),
    ("option", Kind::Texts, "Options of the run, each as NAME=VALUE."),
    ("parallelism", Kind::Number, "The parallelism of operators that do not set their own."),
    ("generation", Kind::Number, "A higher number than before starts the job without its old state."),
    ("start-from", Kind::Text, "The savepoint that a new job or generation starts from."),
    ("allow-non-restored-state", Kind::Flag, "Whether to drop the state of operators that the code does not have."),
    ("timeout", Kind::Text, "The time in which the version has to complete a checkpoint; `5 min` by default."),
    ("cleanup", Kind::Flag, "Whether to delete the uploads and savepoints of expired versions."),
    ("rebind", Kind::Flag, "Whether unchanged source gets the cluster's current runtime."),
    ("refresh-secrets", Kind::Flag, "Whether to restart an unchanged job if one of its secrets has a new value."),
];

/// The field with the records of a test. `input.SOURCE` has those of one source.
const INPUT: &str = "input";

/// The field with the responses for a test's lookups. `answers.LOOKUP` has those of one lookup.
const ANSWERS: &str = "answers";

const EXAMPLE: &str = "curl -F code=@app.py";

/// The unread form. With `HAS_INPUT`, it also takes the records of a test.
pub(crate) struct VersionForm<const HAS_INPUT: bool = false>(Form);

/// A completely received form.
pub(crate) struct SentVersion {
    pub(crate) code: BundleUpload,
    pub(crate) settings: VersionSettings,
    /// The records of a test, with their source if the field names one.
    pub(crate) inputs: Vec<(Option<String>, Bytes)>,
    pub(crate) answers: Vec<(Option<String>, Bytes)>,
    pub(crate) permit: UploadPermit,
}

impl<const HAS_INPUT: bool> VersionForm<HAS_INPUT> {
    pub(crate) async fn receive(self, state: &RestState, tenant: &TenantDispatcher) -> Result<SentVersion, RestError> {
        let quota = tenant.quotas().quota(Quota::Uploads);
        let uploads = if HAS_INPUT { &state.test_uploads } else { &state.uploads };
        let (parts, mut permit) = uploads.receive_parts(tenant.tenant(), tenant.mandate(), quota, self.0).await?;

        let mut fields = Fields::default();
        let mut inputs = Vec::new();
        let mut answers = Vec::new();
        for part in parts.into_iter().filter(|part| !part.is_blank()) {
            part.check_not_encoded()?;
            let connector = part.field.split_once('.').map(|(_, name)| name.to_owned());
            match part.field.split('.').next() {
                Some(INPUT) if HAS_INPUT => inputs.push((connector, part.content)),
                Some(ANSWERS) if HAS_INPUT => answers.push((connector, part.content)),
                _ => fields.add(part)?,
            }
        }

        let code = match (fields.code, fields.stored) {
            (Some(code), None) => code,
            (None, Some(id)) => {
                uploads.reserve_more(&mut permit, tenant.bundle(&id)?.size_bytes).await?;
                tenant.stored_upload(&id).await?
            }
            (Some(_), Some(_)) => return Err(RestError::bad_request("The form has both code and jar-id: send one")),
            (None, None) => {
                return Err(RestError::bad_request(format!(
                    "The form has no code: send it as a file, as in {EXAMPLE}"
                )));
            }
        };
        let code = BundleUpload { attached: fields.attached, ..code };
        Ok(SentVersion { code, settings: fields.settings, inputs, answers, permit })
    }
}

/// What the parts have stated so far.
#[derive(Default)]
struct Fields {
    seen: BTreeSet<&'static str>,
    code: Option<BundleUpload>,
    stored: Option<BundleId>,
    attached: Vec<(String, Bytes)>,
    settings: VersionSettings,
}

impl Fields {
    fn add(&mut self, part: Part) -> Result<(), RestError> {
        let Some(&(name, kind, _)) = FIELDS.iter().find(|(name, ..)| *name == part.field) else {
            return Err(no_such_field(&part.field));
        };
        let invalid = |why: &str| RestError::bad_request(format!("The form's field {name} is invalid: {why}"));

        if !self.seen.insert(name) && !matches!(kind, Kind::Files | Kind::Texts) {
            return Err(invalid("it may be given only once"));
        }
        if self.seen.contains("args") && self.seen.contains("arg") {
            return Err(invalid("send either args or arg"));
        }

        match (kind, part.file_name) {
            (Kind::File, Some(file_name)) => self.code = Some(BundleUpload::new(&file_name, part.content)),
            (Kind::Files, Some(file_name)) => self.attached.push((file_name, part.content)),
            (Kind::File | Kind::Files, None) => {
                return Err(invalid(&format!("send a file with its name, as in curl -F {name}=@PATH")));
            }
            _ => {
                let text = std::str::from_utf8(&part.content).map_err(|_| invalid("it is not UTF-8 text"))?;
                self.set(name, text).map_err(|why| invalid(&why))?;
            }
        }
        Ok(())
    }

    fn set(&mut self, name: &str, text: &str) -> Result<(), String> {
        let settings = &mut self.settings;
        let number = || text.trim().parse::<u32>().map_err(|_| "write a whole number");
        let flag = || text.trim().to_ascii_lowercase().parse::<bool>().map_err(|_| "write true or false");

        match name {
            "jar-id" => self.stored = Some(text.parse().map_err(|_| "write an id from GET /jars")?),
            "args" => settings.args = split_arguments(text)?,
            "arg" => settings.args.push(text.to_owned()),
            "env" => insert_pair(&mut settings.env, text)?,
            "option" => insert_pair(&mut settings.options, text)?,
            "parallelism" => settings.parallelism = Some(number()?),
            "generation" => settings.generation = number()?,
            "start-from" => settings.start_from = Some(text.to_owned()),
            "allow-non-restored-state" => settings.allow_non_restored_state = flag()?,
            "timeout" => settings.timeout_ms = Some(parse_duration_ms(text).map_err(|error| error.to_string())?),
            "cleanup" => settings.cleanup = flag()?,
            "rebind" => settings.rebind = flag()?,
            "refresh-secrets" => settings.refresh_secrets = flag()?,
            _ => return Err("it takes no text".to_owned()),
        }
        Ok(())
    }
}

fn insert_pair(pairs: &mut BTreeMap<String, String>, text: &str) -> Result<(), String> {
    let (name, value) = text.split_once('=').ok_or("write NAME=VALUE")?;
    if pairs.insert(name.to_owned(), value.to_owned()).is_some() {
        return Err(format!("{name:.80} is set twice"));
    }
    Ok(())
}

fn no_such_field(field: &str) -> RestError {
    let names: Vec<_> = FIELDS.iter().map(|(name, ..)| *name).collect();
    let field = format!("{field:.80}");
    let hint = match suggestion(&field, names.iter().copied()) {
        Some(meant) => format!("did you mean \"{meant}\"?"),
        None => format!("valid fields: {}", names.join(", ")),
    };
    RestError::bad_request(format!("\"{field}\" is not a field of this form; {hint}"))
}

impl<S: Send + Sync, const HAS_INPUT: bool> FromRequest<S> for VersionForm<HAS_INPUT> {
    type Rejection = RestError;

    async fn from_request(request: Request, state: &S) -> Result<Self, RestError> {
        let not_a_form =
            |_| RestError::bad_request(format!("The request is not a multipart form: send the code as in {EXAMPLE}"));
        Form::from_request(request, state).await.map(Self).map_err(not_a_form)
    }
}

impl<const HAS_INPUT: bool> OperationInput for VersionForm<HAS_INPUT> {
    fn operation_input(context: &mut GenContext, operation: &mut Operation) {
        let mut fields = FIELDS.to_vec();
        if HAS_INPUT {
            fields.push((INPUT, Kind::Text, "The records to run the code on, one per line."));
            fields.push((ANSWERS, Kind::Text, "The responses for its lookups, one JSON object per line."));
        }

        let mut properties = Map::new();
        for (name, kind, description) in fields {
            let mut schema = match kind {
                Kind::File => json!({ "type": "string", "format": "binary" }),
                Kind::Files => json!({ "type": "array", "items": { "type": "string", "format": "binary" } }),
                Kind::Text => json!({ "type": "string" }),
                Kind::Texts => json!({ "type": "array", "items": { "type": "string" } }),
                Kind::Number => json!({ "type": "integer", "minimum": 0 }),
                Kind::Flag => json!({ "type": "boolean" }),
            };
            schema["description"] = description.into();
            properties.insert(name.to_owned(), schema);
        }

        let schema = json_schema!({ "type": "object", "properties": properties });
        describe_form(context, operation, "The whole version. Nothing is inherited from the previous one.", schema);
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn read(texts: &[(&str, &'static str)]) -> Result<VersionSettings, RestError> {
        let mut fields = Fields::default();
        for (field, text) in texts {
            fields.add(Part { field: (*field).to_owned(), content: Bytes::from(*text), ..Part::default() })?;
        }
        Ok(fields.settings)
    }

    #[test]
    fn values_keep_their_spaces_and_equals_signs() {
        let settings = read(&[("args", "--to 'a b'"), ("env", "A= b=c"), ("env", "B="), ("cleanup", "True")]).unwrap();

        assert_eq!(settings.args, ["--to", "a b"]);
        assert_eq!(settings.env["A"], " b=c");
        assert_eq!(settings.env["B"], "");
        assert!(settings.cleanup);
    }

    #[test]
    fn a_field_that_cannot_be_used_is_rejected() {
        let cases: [(&[(&str, &str)], &str); 7] = [
            (&[("paralelism", "2")], "did you mean"),
            (&[("parallelism", "-1")], "whole number"),
            (&[("code", "app.py")], "code=@PATH"),
            (&[("env", "A")], "NAME=VALUE"),
            (&[("env", "A=1"), ("env", "A=2")], "set twice"),
            (&[("args", "a"), ("args", "b")], "only once"),
            (&[("arg", "a"), ("args", "b")], "either"),
        ];
        for (texts, expected) in cases {
            let error = format!("{:?}", read(texts).unwrap_err());
            assert!(error.contains(expected), "{error}");
        }
    }
}
