//! The named job that a request is about: `{deployment}` in its path, and `?owner=`.

use aide::OperationInput;
use aide::generate::GenContext;
use aide::openapi::Operation;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use millrace_jobmanager::DeclaredName;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::error::RestError;
use crate::path::{Path, Query};

pub(crate) struct Named(pub(crate) DeclaredName);

#[derive(Deserialize)]
struct NamePath {
    deployment: String,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct OwnerQuery {
    /// For jobs of `millrace apply`: the `owner` in their file.
    pub(crate) owner: Option<String>,
}

impl<S: Send + Sync> FromRequestParts<S> for Named {
    type Rejection = RestError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, RestError> {
        let Path(path) = Path::<NamePath>::from_request_parts(parts, state).await?;
        let Query(query) = Query::<OwnerQuery>::from_request_parts(parts, state).await?;
        Ok(Self(DeclaredName::of_deployment(query.owner.as_deref(), &path.deployment)?))
    }
}

impl OperationInput for Named {
    fn operation_input(context: &mut GenContext, operation: &mut Operation) {
        Query::<OwnerQuery>::operation_input(context, operation);
    }
}
