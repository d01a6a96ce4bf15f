//! Responses other than JSON with status 200. Each type describes itself for `openapi`.

use aide::OperationOutput;
use aide::generate::GenContext;
use aide::openapi::{MediaType, Operation, Response as Described, SchemaObject};
use axum::Json;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use schemars::{JsonSchema, Schema, json_schema};

/// The request was accepted, and the operation continues or starts soon.
pub(crate) struct Accepted<T>(pub(crate) T);

impl<T> IntoResponse for Accepted<T>
where
    Json<T>: IntoResponse,
{
    fn into_response(self) -> Response {
        (StatusCode::ACCEPTED, Json(self.0)).into_response()
    }
}

impl<T: JsonSchema> OperationOutput for Accepted<T> {
    type Inner = T;

    fn inferred_responses(context: &mut GenContext, operation: &mut Operation) -> Vec<(Option<u16>, Described)> {
        let answer = Json::<T>::operation_response(context, operation);
        answer.into_iter().map(|answer| (Some(StatusCode::ACCEPTED.as_u16()), answer)).collect()
    }
}

/// Text with its content type.
pub(crate) struct Text(pub(crate) &'static str, pub(crate) String);

impl Text {
    /// Returns plain text, with Flink's content type.
    pub(crate) fn plain(text: String) -> Self {
        Self("text/plain", text)
    }
}

impl IntoResponse for Text {
    fn into_response(self) -> Response {
        ([(header::CONTENT_TYPE, self.0)], self.1).into_response()
    }
}

impl OperationOutput for Text {
    type Inner = String;

    fn inferred_responses(_: &mut GenContext, _: &mut Operation) -> Vec<(Option<u16>, Described)> {
        text("text/plain", "Text.")
    }
}

/// Server-sent events.
pub(crate) struct EventStream(pub(crate) Response);

impl IntoResponse for EventStream {
    fn into_response(self) -> Response {
        self.0
    }
}

impl OperationOutput for EventStream {
    type Inner = String;

    fn inferred_responses(_: &mut GenContext, _: &mut Operation) -> Vec<(Option<u16>, Described)> {
        let event = json_schema!({
            "type": "object",
            "properties": { "event": { "type": "string" }, "data": { "type": "string", "description": "JSON." } },
            "required": ["event", "data"],
        });
        answer("text/event-stream", "An open-ended stream of server-sent events.", event)
    }
}

/// Describes responses that have either media type. Generated clients decode the first type that they know.
pub(crate) fn either(
    mut first: Vec<(Option<u16>, Described)>,
    second: Vec<(Option<u16>, Described)>,
) -> Vec<(Option<u16>, Described)> {
    for ((_, response), (_, alternative)) in first.iter_mut().zip(second) {
        response.content.extend(alternative.content);
    }
    first
}

pub(crate) fn text(media_type: &str, description: &str) -> Vec<(Option<u16>, Described)> {
    answer(media_type, description, json_schema!({ "type": "string" }))
}

pub(crate) fn answer(media_type: &str, description: &str, json_schema: Schema) -> Vec<(Option<u16>, Described)> {
    let schema = SchemaObject { json_schema, external_docs: None, example: None };
    let content = MediaType { schema: Some(schema), ..MediaType::default() };
    let answer = Described {
        description: description.to_owned(),
        content: [(media_type.to_owned(), content)].into_iter().collect(),
        ..Described::default()
    };
    vec![(Some(StatusCode::OK.as_u16()), answer)]
}
