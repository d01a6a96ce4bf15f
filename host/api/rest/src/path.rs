//! Path and query parameters, with Flink's error messages.

use std::str::FromStr;

use aide::OperationInput;
use aide::generate::GenContext;
use aide::openapi::{Operation, ParameterSchemaOrContent};
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use schemars::{JsonSchema, Schema};
use serde::de::DeserializeOwned;

use crate::error::RestError;

/// The path parameters, in order. `openapi` describes them by their names in the route.
pub(crate) struct Path<T>(pub(crate) T);

impl<S: Send + Sync, T: DeserializeOwned + Send> FromRequestParts<S> for Path<T> {
    type Rejection = RestError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, RestError> {
        let found = axum::extract::Path::from_request_parts(parts, state).await;
        let axum::extract::Path(found) =
            found.map_err(|rejection| RestError::new(rejection.status(), unreadable(&rejection.body_text())))?;
        Ok(Self(found))
    }
}

impl<T> OperationInput for Path<T> {}

/// The query parameters.
#[derive(Default)]
pub(crate) struct Query<T>(pub(crate) T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequestParts<S> for Query<T> {
    type Rejection = RestError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, RestError> {
        parse_query(parts.uri.query().unwrap_or_default()).map(Self)
    }
}

pub(crate) fn parse_query<T: DeserializeOwned>(query: &str) -> Result<T, RestError> {
    let found = joined(query).and_then(|text| serde_urlencoded::from_str(&text));
    found.map_err(|error| RestError::bad_request(unreadable(&error.to_string())))
}

/// Merges repeated parameters: as in Flink, their values become a comma-separated list.
fn joined(query: &str) -> Result<String, serde_urlencoded::de::Error> {
    let stated: Vec<(String, String)> = serde_urlencoded::from_str(query)?;
    let mut once: Vec<(String, String)> = Vec::with_capacity(stated.len());
    for (name, value) in stated.into_iter().filter(|(name, _)| !name.is_empty()) {
        match once.iter_mut().find(|(known, _)| *known == name) {
            Some((_, list)) => {
                list.push(',');
                list.push_str(&value);
            }
            None => once.push((name, value)),
        }
    }
    serde_urlencoded::to_string(once).map_err(serde::de::Error::custom)
}

fn unreadable(reason: &str) -> String {
    format!("Bad request, could not parse parameters: {reason}")
}

impl<T: JsonSchema> OperationInput for Query<T> {
    fn operation_input(context: &mut GenContext, operation: &mut Operation) {
        axum::extract::Query::<T>::operation_input(context, operation);
        for parameter in operation.parameters.iter_mut().filter_map(|parameter| parameter.as_item_mut()) {
            if let ParameterSchemaOrContent::Schema(schema) = &mut parameter.parameter_data_mut().format {
                without_null(&mut schema.json_schema);
            }
        }
    }
}

/// Removes `null` from a schema. A parameter is present or absent, but a query cannot contain `null`.
fn without_null(schema: &mut Schema) {
    schema.remove("default");
    let Some(of) = schema.as_object_mut().and_then(|schema| schema.get_mut("type")) else { return };
    let named = of.as_array().and_then(|types| types.iter().find(|name| *name != "null")).cloned();
    if let Some(named) = named {
        *of = named;
    }
}

/// Parses a path parameter.
pub(crate) fn path_parameter<T: FromStr>(name: &str, value: &str) -> Result<T, RestError> {
    value.parse().map_err(|_| cannot_resolve("path", name, value))
}

/// Parses a query parameter.
pub(crate) fn query_parameter<T: FromStr>(name: &str, value: &str) -> Result<T, RestError> {
    value.parse().map_err(|_| cannot_resolve("query", name, value))
}

pub(crate) fn cannot_resolve(kind: &str, name: &str, value: &str) -> RestError {
    let value: String = value.chars().take(200).collect();
    RestError::bad_request(format!(
        "Bad request, could not parse parameters: Cannot resolve {kind} parameter ({name}) from value \"{value}\"."
    ))
}
