//! Removes the server's paths from the messages in a tenant's responses.
//!
//! Invariant: only messages change. Users' data stays as it is, and so do the locations that clients pass back.

use axum::body::{Body, to_bytes};
use axum::http::header;
use axum::response::Response;
use bytes::Bytes;
use futures::TryStreamExt;
use millrace_jobmanager::ServerPaths;
use serde_json::Value;

use crate::error::RestError;
use crate::open_ended::EVENT_STREAM;

/// The names of the fields with messages, at any depth.
const MESSAGES: &str = "detail error errors failure failure_message log message notes origin problems reason stack-trace \
                        stacktrace unverified waiting-for waitingFor warnings";

/// The names of the objects whose keys a user chooses.
const SETTINGS: [&str; 4] = ["definition", "env", "options", "user-config"];

/// Returns the response to a request for `path`, as a tenant gets it.
pub(crate) async fn hide_paths(mut response: Response, path: &str, paths: ServerPaths) -> Response {
    if let Some(error) = response.extensions_mut().remove::<RestError>() {
        return error.hiding(&paths).into_body_of(response);
    }

    let parts: Vec<_> = path.split('/').skip(1).collect();
    let has_users_json = matches!(
        parts[..],
        ["streams" | "tables", _]
            | ["files", ..]
            | ["sql", "query"]
            | ["jobs" | "savepoints", _, "state" | "capture", ..]
    );
    match response.headers().get(header::CONTENT_TYPE).filter(|_| !has_users_json) {
        Some(kind) if kind == EVENT_STREAM => {
            response.map(|body| Body::from_stream(body.into_data_stream().map_ok(move |part| hidden(part, &paths))))
        }
        Some(kind) if kind == "application/json" => {
            let (mut head, body) = response.into_parts();
            head.headers.remove(header::CONTENT_LENGTH);
            // The body is in memory already, so reading it cannot fail.
            let body = to_bytes(body, usize::MAX).await.unwrap_or_default();
            Response::from_parts(head, hidden(body, &paths).into())
        }
        _ => response,
    }
}

/// Takes one line of JSON, or whole server-sent events.
fn hidden(body: Bytes, paths: &ServerPaths) -> Bytes {
    if !paths.may_be_in(&body) {
        return body;
    }

    let hide_line = |line: &str| {
        let (label, json) = line.split_at(if line.starts_with("data: ") { "data: ".len() } else { 0 });
        let Ok(mut value) = serde_json::from_str::<Value>(json) else { return line.to_owned() };
        hide_in(&mut value, false, paths);
        format!("{label}{value}")
    };
    String::from_utf8_lossy(&body).split('\n').map(hide_line).collect::<Vec<_>>().join("\n").into()
}

fn hide_in(value: &mut Value, is_message: bool, paths: &ServerPaths) {
    match value {
        Value::String(text) if is_message => *text = paths.hide(text),
        Value::Array(items) => items.iter_mut().for_each(|item| hide_in(item, is_message, paths)),
        Value::Object(fields) => {
            for (name, field) in fields.iter_mut().filter(|(name, _)| !SETTINGS.contains(&name.as_str())) {
                hide_in(field, MESSAGES.split(' ').any(|known| known == name), paths);
            }
        }
        _ => {}
    }
}
