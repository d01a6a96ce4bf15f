//! Checks query parameters: a route accepts only those that its handler declares.
//!
//! Invariant: no parameter is ignored. Unknown parameters are refused by name, like unknown fields of bodies.

use std::sync::Arc;

use aide::axum::routing::ApiMethodRouter;
use aide::openapi::{Operation, Parameter, ReferenceOr};
use axum::extract::{Query, Request, State};
use axum::http::Uri;
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use millrace_types::suggestion;

use crate::error::RestError;
use crate::state::RestState;

/// Maximum number of characters of an unknown name that an error shows.
const SHOWN_MAX: usize = 80;

/// Returns the query parameters of an operation.
pub(crate) fn taken_by(operation: &Operation) -> Vec<String> {
    let parameters = operation.parameters.iter().filter_map(ReferenceOr::as_item);
    let taken = parameters.filter_map(|parameter| match parameter {
        Parameter::Query { parameter_data, .. } => Some(parameter_data.name.clone()),
        _ => None,
    });
    taken.collect()
}

pub(crate) fn has_parameter(uri: &Uri, name: &str) -> bool {
    let mut pairs = uri.query().unwrap_or_default().split('&');
    pairs.any(|pair| pair.split_once('=').is_some_and(|(stated, _)| stated == name))
}

/// Removes a parameter that all routes take, and returns its value.
pub(crate) fn take_parameter(uri: &mut Uri, name: &str) -> Option<String> {
    let is_it = |pair: &&str| pair.split_once('=').is_some_and(|(stated, _)| stated == name);
    let (taken, others): (Vec<&str>, Vec<&str>) = uri.query()?.split('&').partition(is_it);
    let (_, value) = serde_urlencoded::from_str::<Vec<(String, String)>>(taken.first()?).ok()?.pop()?;
    *uri = format!("{}?{}", uri.path(), others.join("&")).parse().ok()?;
    Some(value)
}

/// Makes the route refuse all query parameters other than `taken`.
pub(crate) fn strict(route: ApiMethodRouter<RestState>, taken: Vec<String>) -> ApiMethodRouter<RestState> {
    route.route_layer(from_fn_with_state(Arc::from(taken), check))
}

async fn check(State(taken): State<Arc<[String]>>, request: Request, next: Next) -> Response {
    // The handler refuses queries that cannot be parsed.
    let stated =
        Query::<Vec<(String, String)>>::try_from_uri(request.uri()).map_or_else(|_| Vec::new(), |Query(stated)| stated);
    let unknown = stated.iter().map(|(name, _)| name).find(|name| !name.is_empty() && !taken.contains(name));
    match unknown {
        Some(unknown) => refused(unknown, &taken).into_response(),
        None => next.run(request).await,
    }
}

fn refused(unknown: &str, taken: &[String]) -> RestError {
    let shown: String = unknown.chars().take(SHOWN_MAX).collect();
    let hint = match suggestion(unknown, taken.iter().map(String::as_str)) {
        Some(meant) => format!("did you mean \"{meant}\"?"),
        None if taken.is_empty() => "it accepts no parameters".to_owned(),
        None => format!("valid parameters: {}", taken.join(", ")),
    };
    RestError::bad_request(format!("Bad request: \"{shown}\" is not a query parameter of this path; {hint}"))
}
