//! An upload: a multipart form with one file; the field may have any name.

use aide::OperationInput;
use aide::generate::GenContext;
use aide::openapi::{MediaType, Operation, RequestBody, SchemaObject};
use aide::operation::set_body;
use axum::extract::{FromRequest, Multipart, Request};
use schemars::json_schema;

use crate::error::RestError;

/// The unread form.
pub(crate) struct Form(pub(crate) Multipart);

impl<S: Send + Sync> FromRequest<S> for Form {
    type Rejection = RestError;

    async fn from_request(request: Request, state: &S) -> Result<Self, RestError> {
        Multipart::from_request(request, state).await.map(Self).map_err(|rejection| {
            let hint = "send a multipart form with the bundle as its file, such as curl -F jarfile=@app.mrb";
            RestError::bad_request(format!("The upload is not a multipart form ({}): {hint}", rejection.body_text()))
        })
    }
}

impl OperationInput for Form {
    fn operation_input(context: &mut GenContext, operation: &mut Operation) {
        let json_schema = json_schema!({
            "type": "object",
            "properties": { "jarfile": { "type": "string", "format": "binary" } },
            "required": ["jarfile"],
        });
        let schema = Some(SchemaObject { json_schema, external_docs: None, example: None });
        let content = MediaType { schema, ..MediaType::default() };
        let body = RequestBody {
            description: Some("A form with the bundle as its file, under any name.".to_owned()),
            content: [("multipart/form-data".to_owned(), content)].into_iter().collect(),
            required: true,
            ..RequestBody::default()
        };
        set_body(context, operation, body);
    }
}
