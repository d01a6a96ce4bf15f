//! `/openapi.json`: the OpenAPI description of the REST API.
//!
//! Invariants:
//! - Parameters, bodies and responses are derived from the handlers' signatures, never written by hand. The router uses
//!   the same signatures, so the document describes every path that is served.
//! - Path parameters are described by their names, which are Flink's.
//! - A process creates the document once, and needs no leader for it.

use aide::axum::routing::{self, ApiMethodRouter};
use aide::axum::{ApiRouter, AxumOperationHandler};
use aide::openapi::{
    HeaderStyle, Info, OpenApi, Parameter, ParameterData, ParameterSchemaOrContent, PathItem, PathStyle, ReferenceOr,
    SchemaObject, SecurityScheme, Server,
};
use aide::transform::TransformOperation;
use aide::{OperationInput, OperationOutput};
use axum::extract::Request;
use axum::http::{Method, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use millrace_types::{BundleId, JobId, TokenId, TriggerId, VertexId};
use schemars::transform::transform_subschemas;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::Value;

use crate::error::RestError;
use crate::options::RestOptions;
use crate::query;
use crate::state::RestState;
use crate::tenant::{Access, restricted};

/// Defines a route constructor for each HTTP method. Each takes the required role, a handler and a short summary.
macro_rules! methods {
    ($($name:ident $with:ident)*) => {$(
        pub(crate) fn $name<H, I, O, T>(access: Access, handler: H, summary: &str) -> ApiMethodRouter<RestState>
        where
            H: AxumOperationHandler<I, O, T, RestState>,
            I: OperationInput,
            O: OperationOutput,
            T: 'static,
        {
            let mut taken = Vec::new();
            let route = routing::$with(handler, |mut operation| {
                taken = query::taken_by(operation.inner_mut());
                named::<H>(stating(operation, access), summary)
            });
            restricted(query::strict(route, taken), access)
        }
    )*};
}

methods! { get get_with post post_with put put_with patch patch_with delete delete_with }

/// The OpenAPI extension field that holds an operation's minimum role. Operations without it are open to everyone.
const LEAST_ROLE: &str = "x-millrace-role";

/// The name of the OpenAPI security scheme.
const TOKEN_SCHEME: &str = "token";

fn stating(mut operation: TransformOperation<'_>, access: Access) -> TransformOperation<'_> {
    let Access::From(role) = access else { return operation };
    operation.inner_mut().extensions.insert(LEAST_ROLE.to_owned(), role.name().into());
    let tenant =
        header_parameter("Millrace-Tenant", "The tenant for which an admin acts. Defaults to the token's own.");
    operation.inner_mut().parameters.push(tenant);
    operation.security_requirement(TOKEN_SCHEME)
}

/// Derives a unique operation id from the handler's path: `jobs::details` becomes `jobs_details`, with the tag `jobs`.
fn named<'a, H>(operation: TransformOperation<'a>, summary: &str) -> TransformOperation<'a> {
    let path = std::any::type_name::<H>();
    let path = path.split_once("::").map_or(path, |(_, path)| path);
    let module = path.split("::").next().unwrap_or_default();
    let handler = path.rsplit("::").next().unwrap_or_default();
    operation.id(&format!("{module}_{handler}")).tag(module).summary(summary).default_response::<RestError>()
}

/// Returns the document as JSON.
pub(crate) fn document(api: ApiRouter<RestState>, options: &RestOptions) -> Bytes {
    // Serializing these types never fails.
    serde_json::to_vec(&described(api, options)).unwrap_or_default().into()
}

fn described(api: ApiRouter<RestState>, options: &RestOptions) -> OpenApi {
    let server = |url: &str| Server { url: url.to_owned(), ..Server::default() };
    let mut document = OpenApi {
        info: Info {
            title: "Millrace".to_owned(),
            summary: Some("Flink's REST API, with Millrace's extensions.".to_owned()),
            version: options.version.clone(),
            ..Info::default()
        },
        servers: vec![server("/"), server("/v1")],
        ..OpenApi::default()
    };
    // Only the document is needed, not the routes.
    let _ = api.finish_api(&mut document);
    let scheme = SecurityScheme::Http {
        scheme: "bearer".to_owned(),
        bearer_format: None,
        description: Some("Required if the cluster has authentication enabled.".to_owned()),
        extensions: Default::default(),
    };
    let components = document.components.get_or_insert_default();
    components.security_schemes.insert(TOKEN_SCHEME.to_owned(), ReferenceOr::Item(scheme));
    for schema in components.schemas.values_mut() {
        simplify(&mut schema.json_schema);
    }

    if let Some(paths) = &mut document.paths {
        for (path, mut item) in std::mem::take(&mut paths.paths) {
            // OpenAPI has no notation for a parameter with slashes.
            let path = path.replace("{*", "{").replace("+}", "}");
            if let ReferenceOr::Item(item) = &mut item {
                describe_path(&path, item);
            }
            paths.paths.insert(path, item);
        }
    }
    document
}

/// Avoids valid JSON Schema that client generators mishandle.
fn simplify(schema: &mut Schema) {
    // openapi-python-client rejects `true`, which means the same as `{}`.
    if schema.as_bool() == Some(true) {
        schema.ensure_object();
    }

    // It also drops a type whose field has an object as its default, and openapi-typescript makes every field with a
    // default mandatory. Our defaults are only the empty values of optional fields.
    schema.remove("default");

    // An enum with documented variants becomes a `oneOf`, of which a Python client accepts only the first constant.
    if let Some(names) = variant_names(schema) {
        schema.remove("oneOf");
        schema.insert("type".to_owned(), "string".into());
        schema.insert("enum".to_owned(), names.into());
    }
    transform_subschemas(&mut simplify, schema);
}

/// Returns the alternatives of a `oneOf`, if they are all constants.
fn variant_names(schema: &Schema) -> Option<Vec<Value>> {
    let mut names = Vec::new();
    for variant in schema.get("oneOf")?.as_array()? {
        match variant.get("const") {
            Some(name) => names.push(name.clone()),
            None => names.extend_from_slice(variant.get("enum")?.as_array()?),
        }
    }
    Some(names)
}

fn describe_path(path: &str, item: &mut PathItem) {
    let names = path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
    item.parameters = names.map(|name| ReferenceOr::Item(path_parameter(name))).collect();
}

fn path_parameter(name: &str) -> Parameter {
    let (json_schema, description) = schema_of(name);
    let parameter_data = ParameterData { required: true, ..optional_parameter(name, description, json_schema) };
    Parameter::Path { parameter_data, style: PathStyle::Simple }
}

/// Describes an optional request header.
pub(crate) fn header_parameter(name: &str, description: &str) -> ReferenceOr<Parameter> {
    let parameter_data = optional_parameter(name, description, json_schema!({ "type": "string" }));
    ReferenceOr::Item(Parameter::Header { parameter_data, style: HeaderStyle::Simple })
}

fn optional_parameter(name: &str, description: &str, json_schema: Schema) -> ParameterData {
    let schema = SchemaObject { json_schema, external_docs: None, example: None };
    ParameterData {
        name: name.to_owned(),
        description: Some(description.to_owned()),
        required: false,
        deprecated: None,
        format: ParameterSchemaOrContent::Schema(schema),
        example: None,
        examples: Default::default(),
        explode: None,
        extensions: Default::default(),
    }
}

/// Returns the schema and the description of a path parameter.
fn schema_of(name: &str) -> (Schema, &'static str) {
    fn of<T: JsonSchema>(description: &'static str) -> (Schema, &'static str) {
        (T::json_schema(&mut SchemaGenerator::default()), description)
    }
    match name {
        "jobid" => of::<JobId>("A job."),
        "applicationid" => of::<JobId>("The application id, which equals the id of its job."),
        "datasetid" => of::<JobId>("A cached result."),
        "vertexid" => of::<VertexId>("A vertex of the job."),
        "triggerid" => of::<TriggerId>("The trigger id returned when the asynchronous operation was requested."),
        "jarid" => of::<BundleId>("The bundle's `id`, from the list of bundles."),
        "subtaskindex" => of::<u32>("The zero-based subtask index."),
        "attempt" => of::<u32>("The zero-based attempt number of the subtask."),
        "checkpointid" => of::<u64>("A checkpoint."),
        "tokenid" => of::<TokenId>("The token's `id`, from the list of tokens."),
        "tenant" => of::<String>("The tenant's name."),
        "stream" => of::<String>("The stream's name."),
        "table" => of::<String>("The table's name."),
        "owner" => of::<String>("The `owner` in the jobs file."),
        "declared" => of::<String>("The declared job's name."),
        "deployment" => of::<String>("The job's name."),
        "mirror" => of::<String>("The mirror's name."),
        "version" => of::<u32>("The version's number, starting at 1."),
        "language" => of::<String>("`python` or `javascript`."),
        "secret" => of::<String>("The secret's name."),
        "path" => of::<String>("A path in the tenant's directory. Its slashes need no escaping."),
        "savepointid" => of::<String>("The savepoint's `id`, from the list of savepoints."),
        "memberid" => of::<u64>("The JobManager's member id, starting at 1."),
        "rescaleuuid" => of::<String>("The rescale's id, from the rescale history."),
        "taskmanagerid" => of::<String>("The TaskManager's `id`, from the list of TaskManagers."),
        "filename" => of::<String>("The log file's `name`, from the list of logs."),
        _ => of::<String>(""),
    }
}

/// Returns the response if the request is for the document.
pub(crate) fn answer(request: &Request, document: impl FnOnce() -> Bytes) -> Option<Response> {
    let path = request.uri().path();
    let is_asked = matches!(*request.method(), Method::GET | Method::HEAD)
        && path.strip_prefix("/v1").unwrap_or(path) == "/openapi.json";
    is_asked.then(|| ([(header::CONTENT_TYPE, "application/json")], document()).into_response())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::collections::BTreeSet;

    use millrace_tls::RestTls;
    use millrace_types::LogTail;

    use super::*;
    use crate::routes;

    fn document() -> Value {
        let options = RestOptions {
            path_prefix: String::new(),
            listen: String::new(),
            postgres_listen: None,
            authentication: true,
            oidc: None,
            tls: RestTls::default(),
            audit: None,
            allowed_origins: Vec::new(),
            stream_origins: Vec::new(),
            upload_bytes_max: 1,
            scratch: std::path::PathBuf::new(),
            version: "1.2.3".to_owned(),
            configuration: Vec::new(),
            process_log: LogTail::default(),
            submissions: true,
        };
        serde_json::from_slice(&super::document(routes::api(&options), &options)).unwrap()
    }

    #[test]
    fn each_operation_has_a_name_of_its_own_and_each_part_of_a_path_is_described() {
        let document = document();
        let mut ids = BTreeSet::new();
        for (path, item) in document["paths"].as_object().unwrap() {
            let parameters = item["parameters"].as_array().map_or(&[][..], Vec::as_slice);
            assert_eq!(parameters.len(), path.matches('{').count(), "{path}");
            for parameter in parameters {
                assert_ne!(parameter["description"], "", "{path}: {parameter}");
            }
            for (method, operation) in item.as_object().unwrap().iter().filter(|(name, _)| *name != "parameters") {
                let id = operation["operationId"].as_str().unwrap();
                assert!(ids.insert(id.to_owned()), "{id} is there twice");
                let answers = operation["responses"].as_object().unwrap();
                // Operations that are always refused have no other response.
                assert!(answers.contains_key("default") && answers.len() <= 3, "{method} {path}: {answers:?}");
            }
        }
        assert!(ids.contains("jobs_details") && ids.len() > 80, "{ids:?}");
    }

    #[test]
    fn every_query_parameter_of_flink_is_taken() {
        let document = document();
        let recorded = include_str!("../../../../tests/fixtures/flink-rest/PARAMETERS.txt");
        for line in recorded.lines() {
            let [method, path, names] = line.split('\t').collect::<Vec<_>>().try_into().unwrap();
            let parts = path
                .split('/')
                .map(|part| part.strip_prefix(':').map_or(part.to_owned(), |name| format!("{{{name}}}")));
            let path = parts.collect::<Vec<_>>().join("/");
            let operation = &document["paths"][&path][method.to_lowercase()];
            let taken: Vec<_> =
                operation["parameters"].as_array().unwrap().iter().map(|taken| &taken["name"]).collect();
            for name in names.split(' ') {
                assert!(taken.contains(&&Value::from(name)), "{method} {path} {name}: {taken:?}");
            }
        }
        assert!(recorded.lines().count() > 10);
    }

    #[test]
    fn the_document_has_what_client_generators_need() {
        let document = document();
        let schemas = &document["components"]["schemas"];
        assert!(!document.to_string().contains(r#""items":true"#));
        assert_eq!(schemas["PlanNode"]["properties"]["millrace"].get("default"), None);
        assert_eq!(schemas["OperatorKind"]["enum"], serde_json::json!(["native", "wasm"]));
        assert!(schemas["OptionDescription"]["properties"]["default"].is_object());

        let parameters = document["paths"]["/streams/{stream}"]["post"]["parameters"].as_array().unwrap();
        let names: Vec<_> = parameters.iter().map(|parameter| parameter["name"].as_str().unwrap()).collect();
        assert_eq!(names, ["answer", "match", "wait", "Idempotency-Key", "Millrace-Tenant"]);
    }

    #[test]
    fn types_are_those_of_the_signatures() {
        let document = document();
        let job = &document["paths"]["/jobs/{jobid}"];
        assert_eq!(job["parameters"][0]["schema"]["pattern"], "^[0-9a-fA-F]{32}$");
        let answer = |operation: &Value, status: &str| {
            operation["responses"][status]["content"]["application/json"]["schema"]["$ref"].clone()
        };
        assert_eq!(answer(&job["get"], "200"), "#/components/schemas/JobDetails");
        assert_eq!(answer(&job["patch"], "202"), "#/components/schemas/Empty");
        assert_eq!(answer(&job["get"], "default"), "#/components/schemas/Errors");
        let peek = &document["paths"]["/jobs/{jobid}/vertices/{vertexid}/peek"]["get"]["parameters"];
        let limit = peek.as_array().unwrap().iter().find(|parameter| parameter["name"] == "limit").unwrap();
        assert_eq!((&limit["schema"]["type"], limit.get("required")), (&Value::from("integer"), None));
    }
}
