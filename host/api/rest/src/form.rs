//! An upload: a multipart form with a bundle, and any files to attach to it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use aide::OperationInput;
use aide::generate::GenContext;
use aide::openapi::{MediaType, Operation, RequestBody, SchemaObject};
use aide::operation::set_body;
use axum::body::{Body, BodyDataStream};
use axum::extract::multipart::MultipartError;
use axum::extract::{FromRequest, Multipart, Request};
use axum::http::StatusCode;
use futures::StreamExt;
use schemars::{Schema, json_schema};

use crate::error::RestError;
use crate::payload::announced_length;

/// Maximum size of everything in a form but its files, in bytes. The parser holds the headers of a part, and whatever
/// precedes the first part, in memory until they end.
const OVERHEAD_BYTES_MAX: u64 = 4 * 1024 * 1024;

/// The unread form.
pub(crate) struct Form {
    pub(crate) parts: Multipart,
    pub(crate) overhead: Overhead,
    length: Option<u64>,
}

impl Form {
    /// Returns whether the announced length shows that the files have more bytes than these.
    pub(crate) fn exceeds(&self, bytes: u64) -> bool {
        self.length.is_some_and(|length| length.saturating_sub(OVERHEAD_BYTES_MAX) > bytes)
    }
}

/// Counts the bytes of a form that have arrived and were not taken as its files. Clones share the count.
#[derive(Clone, Default)]
pub(crate) struct Overhead {
    bytes: Arc<AtomicU64>,
    /// Whether the parser has returned something since it last asked for input.
    is_parser_busy: Arc<AtomicBool>,
}

impl Overhead {
    /// Returns a body that fails once the overhead is too large.
    fn watch(&self, body: Body) -> Body {
        let next = |(mut chunks, overhead): (BodyDataStream, Self)| async move {
            // The parser takes all chunks that are ready before it looks at any. And if it gets the first boundary
            // together with the end of the body, it may report the form as incomplete.
            tokio::task::yield_now().await;
            // The parser asks for input at every step. With many small files, unparsed input would pile up as overhead.
            while overhead.is_parser_busy.swap(false, Ordering::Relaxed) {
                tokio::task::yield_now().await;
            }

            let chunk = chunks.next().await?.and_then(|chunk| {
                let before = overhead.bytes.fetch_add(chunk.len() as u64, Ordering::Relaxed);
                if before > OVERHEAD_BYTES_MAX { Err(axum::Error::new("too much overhead")) } else { Ok(chunk) }
            });
            Some((chunk, (chunks, overhead)))
        };
        Body::from_stream(futures::stream::unfold((body.into_data_stream(), self.clone()), next).fuse())
    }

    /// Notes that the parser has returned something, of which `file_bytes` belong to a file.
    pub(crate) fn note_parsed(&self, file_bytes: usize) {
        self.bytes.fetch_sub(file_bytes as u64, Ordering::Relaxed);
        self.is_parser_busy.store(true, Ordering::Relaxed);
    }

    /// Returns the response to an error of the parser.
    pub(crate) fn explain(&self, error: &MultipartError) -> RestError {
        if self.bytes.load(Ordering::Relaxed) > OVERHEAD_BYTES_MAX {
            let text = format!(
                "The upload has more than {OVERHEAD_BYTES_MAX} bytes outside of its files: send fewer parts, or a zip"
            );
            return RestError::new(StatusCode::PAYLOAD_TOO_LARGE, text);
        }
        RestError::new(error.status(), format!("The upload cannot be read: {}", error.body_text()))
    }
}

impl<S: Send + Sync> FromRequest<S> for Form {
    type Rejection = RestError;

    async fn from_request(request: Request, state: &S) -> Result<Self, RestError> {
        let (overhead, length) = (Overhead::default(), announced_length(request.headers()));
        let parts = Multipart::from_request(request.map(|body| overhead.watch(body)), state).await;
        parts.map(|parts| Self { parts, overhead, length }).map_err(|rejection| {
            let hint = "send a multipart form with the bundle as its file, such as curl -F jarfile=@app.mrb";
            RestError::bad_request(format!("The upload is not a multipart form ({}): {hint}", rejection.body_text()))
        })
    }
}

impl OperationInput for Form {
    fn operation_input(context: &mut GenContext, operation: &mut Operation) {
        let json_schema = json_schema!({
            "type": "object",
            "properties": {
                "jarfile": { "type": "string", "format": "binary" },
                "file": { "type": "array", "items": { "type": "string", "format": "binary" } },
            },
            "required": ["jarfile"],
        });
        let description = "The bundle as `jarfile` or as the first file, and any files to attach.";
        describe_form(context, operation, description, json_schema);
    }
}

/// Gives an operation of the OpenAPI document a multipart form as its body.
pub(crate) fn describe_form(context: &mut GenContext, operation: &mut Operation, description: &str, fields: Schema) {
    let schema = Some(SchemaObject { json_schema: fields, external_docs: None, example: None });
    let content = MediaType { schema, ..MediaType::default() };
    let body = RequestBody {
        description: Some(description.to_owned()),
        content: [("multipart/form-data".to_owned(), content)].into_iter().collect(),
        required: true,
        ..RequestBody::default()
    };
    set_body(context, operation, body);
}
