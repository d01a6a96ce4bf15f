//! Decides what each part of an upload's form is for. Every part is used, rejected, or reported in a warning.

use std::ops::Range;

use axum::extract::multipart::Field;
use bytes::Bytes;
use millrace_jobmanager::BundleUpload;

use crate::error::RestError;

/// The field with the bundle. It counts as a file even without a file name. If a form lacks it, the first file is the bundle.
const BUNDLE_FIELD: &str = "jarfile";

/// How many ignored fields a warning names.
const NAMED_FIELDS_MAX: usize = 10;

/// A part of a form. The limit on a form's overhead bounds their number, their names, and the text fields.
#[derive(Default)]
pub(crate) struct Part {
    pub(crate) field: String,
    pub(crate) file_name: Option<String>,
    /// Whether its name or content has an encoding from e-mail, which RFC 7578 does not ask a server to decode.
    pub(crate) is_encoded: bool,
    /// The position of its content among the contents of all files.
    pub(crate) range: Range<usize>,
    /// That of a file is filled in when the form is complete.
    pub(crate) content: Bytes,
}

impl Part {
    /// Describes a part whose content will be written at `offset`.
    pub(crate) fn new(field: &Field<'_>, offset: usize) -> Self {
        let encoding = field.headers().get("content-transfer-encoding").map(|it| it.as_bytes().to_ascii_lowercase());
        let has_encoded_content = matches!(encoding.as_deref(), Some(b"base64" | b"quoted-printable"));
        let has_encoded_name = field.file_name().is_some_and(|name| name.starts_with("=?") && name.ends_with("?="));

        Self {
            is_encoded: has_encoded_content || has_encoded_name,
            field: field.name().unwrap_or_default().to_owned(),
            file_name: field.file_name().map(str::to_owned),
            range: offset..offset,
            content: Bytes::new(),
        }
    }

    pub(crate) fn is_file(&self) -> bool {
        self.file_name.is_some() || self.field == BUNDLE_FIELD
    }

    /// A browser sends such a part for an input in which no file was chosen.
    pub(crate) fn is_blank(&self) -> bool {
        self.file_name.as_deref() == Some("") && self.range.is_empty()
    }

    pub(crate) fn check_not_encoded(&self) -> Result<(), RestError> {
        if !self.is_encoded {
            return Ok(());
        }
        Err(RestError::bad_request(format!(
            "The file {:?} has a MIME-encoded name or content: send a plain UTF-8 name and the raw bytes, or upload a zip",
            self.file_name.as_ref().unwrap_or(&self.field)
        )))
    }
}

/// Returns the bundle with its further files, and a warning if the form has other parts.
pub(crate) fn interpret(parts: Vec<Part>) -> Result<(BundleUpload, Option<String>), RestError> {
    let (mut files, ignored): (Vec<_>, Vec<_>) = parts.into_iter().partition(|part| part.is_file() && !part.is_blank());
    if files.is_empty() {
        return Err(RestError::bad_request(
            "The upload has no file: send the bundle as a file, such as curl -F jarfile=@app.mrb",
        ));
    }

    let bundle = files.remove(files.iter().position(|part| part.field == BUNDLE_FIELD).unwrap_or(0));
    if files.iter().any(|part| part.field == BUNDLE_FIELD) {
        return Err(RestError::bad_request(
            "The upload has more than one jarfile: upload each bundle separately, and attach files as -F file=@prices.csv",
        ));
    }

    files.iter().try_for_each(Part::check_not_encoded)?;

    let named_content = |part: Part| (part.file_name.unwrap_or_default(), part.content);
    let (file_name, bytes) = named_content(bundle);
    let attached = files.into_iter().map(named_content).collect();
    Ok((BundleUpload { file_name, bytes, attached }, warning_about(&ignored)))
}

/// Some of Flink's clients send text fields along, so these cannot be an error.
fn warning_about(ignored: &[Part]) -> Option<String> {
    if ignored.is_empty() {
        return None;
    }

    let names: Vec<_> = ignored.iter().take(NAMED_FIELDS_MAX).map(|part| format!("{:?}", part.field)).collect();
    let more = if ignored.len() > NAMED_FIELDS_MAX { " and more" } else { "" };
    Some(format!(
        "form fields without a file were ignored: {}{more}. Attach a file as -F file=@prices.csv, and send arguments and \
         variables when you run the bundle",
        names.join(", ")
    ))
}
