//! Tables for spreadsheets, as in RFC 4180.

use aide::OperationOutput;
use aide::generate::GenContext;
use aide::openapi::{Operation, Response as Described};
use axum::http::header;
use axum::response::{IntoResponse, Response};

use crate::answer;

/// A file to download.
pub(crate) struct Csv {
    name: String,
    text: String,
}

impl Csv {
    /// Begins a file. Its name must need no escaping in a header.
    pub(crate) fn new(name: String) -> Self {
        Self { name, text: String::new() }
    }

    pub(crate) fn row<T: AsRef<str>>(&mut self, cells: impl IntoIterator<Item = T>) {
        self.text += &cells.into_iter().map(|text| cell(text.as_ref())).collect::<Vec<_>>().join(",");
        self.text += "\r\n";
    }
}

/// A spreadsheet computes text that looks like a formula, even in quotes. Some split cells at `;` or a tab.
fn cell(text: &str) -> String {
    let guard =
        if text.trim_start().starts_with(['=', '+', '-', '@']) || text.starts_with(['\t', '\r']) { "'" } else { "" };
    if guard.is_empty() && !text.contains([',', ';', '"', '\t', '\r', '\n']) {
        return text.to_owned();
    }
    format!("\"{guard}{}\"", text.replace('"', "\"\""))
}

impl IntoResponse for Csv {
    fn into_response(self) -> Response {
        let disposition = format!("attachment; filename=\"{}\"", self.name);
        let headers = [(header::CONTENT_TYPE, "text/csv; charset=utf-8"), (header::CONTENT_DISPOSITION, &disposition)];
        (headers, self.text).into_response()
    }
}

impl OperationOutput for Csv {
    type Inner = String;

    fn inferred_responses(_: &mut GenContext, _: &mut Operation) -> Vec<(Option<u16>, Described)> {
        answer::text("text/csv", "CSV with a header row.")
    }
}
