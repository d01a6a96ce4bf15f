//! A client of Iceberg's REST catalog. All functions block.
//!
//! Invariant: a request that changes something is sent once. Its caller looks at the table before it tries again.

use std::time::Duration;

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{Method, Request, StatusCode};
use millrace_connector_api::{AccessPolicy, ConnectorError, Secrets};
use millrace_connector_file::file_system::Key;
use millrace_connector_net::http_client::{HttpClient, NoResponse, escaped};
use millrace_connector_net::http_headers::Headers;
use millrace_connector_net::oauth::{ClientCredentials, Tokens};
use millrace_types::Backoff;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::runtime::Handle;

use super::options::{CatalogOptions, Options};
use super::schema::{PartitionSpec, Schema};
use super::table::{FORMAT_VERSION, Table};
use super::update::UpdateRequest;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum length of a response, in bytes, and of the catalog's words in an error, in characters.
const RESPONSE_BYTES_MAX: usize = 128 * 1024 * 1024;
const MESSAGE_CHARS_MAX: usize = 500;

/// Limits of the tries of one operation. The pauses double, and add up to about half a minute.
const TRIES_MAX: u32 = 14;
/// The pauses between attempts.
const BACKOFF: Backoff = Backoff::from_ms(50, 5_000);

/// Why a try has failed.
#[derive(Debug)]
pub enum TryError {
    /// Another try may succeed. A change may or may not have happened.
    Retryable(String),
    Final(ConnectorError),
}

impl From<ConnectorError> for TryError {
    fn from(error: ConnectorError) -> Self {
        Self::Final(error)
    }
}

pub struct Catalog {
    options: CatalogOptions,
    http: HttpClient,
    tokens: Tokens,
    /// The service and the key for which requests are signed.
    signing: Option<(String, Key)>,
    secrets: Secrets,
    runtime: Handle,
    /// The URL that the paths of tables follow, once the catalog has named its prefix.
    root: Option<String>,
}

/// Returns the path of a table's namespace, and its own name.
fn paths_of(table: &str) -> (String, &str) {
    let (namespace, name) = table.rsplit_once('.').unwrap_or_default();
    (format!("/namespaces/{}", escaped(&namespace.replace('.', "\x1f"))), name)
}

fn path_of(table: &str) -> String {
    let (namespace, name) = paths_of(table);
    format!("{namespace}/tables/{}", escaped(name))
}

/// Parses an answer that has no reason to be long. As a tree it takes many times its length.
fn short_json(body: &[u8]) -> Value {
    const BYTES_MAX: usize = 1024 * 1024;
    serde_json::from_slice(&body[..body.len().min(BYTES_MAX)]).unwrap_or_default()
}

/// Returns the error for a table that the sink cannot use.
pub fn unusable(table: &str, reason: impl std::fmt::Display) -> ConnectorError {
    ConnectorError::Service {
        message: format!("cannot write to the Iceberg table \"{table}\": {reason}"),
        remedy: "check the table and the catalog options. To discard the checkpoint's uncommitted files, give the \
                 sink a new uid and run the job with --allow-non-restored-state (SQL: start a new job; mirror: \
                 --overwrite)",
    }
}

impl Catalog {
    /// Must be called in the runtime.
    pub fn new(Options { catalog: options, s3, .. }: &Options, policy: &AccessPolicy) -> Result<Self, ConnectorError> {
        let tls = options.tls.clone().unwrap_or_default();
        let signing = options.signing_name.clone().zip(s3.as_ref());
        Ok(Self {
            signing: signing.map(|(name, s3)| Key::new(s3, &options.url, policy).map(|key| (name, key))).transpose()?,
            options: options.clone(),
            http: HttpClient::new(policy, Headers::default(), tls.clone(), RESPONSE_BYTES_MAX),
            tokens: Tokens::new(policy, tls),
            secrets: policy.secrets.clone(),
            runtime: Handle::current(),
            root: None,
        })
    }

    /// Tries until there is a result, or a limit is reached.
    pub fn retry<T>(
        &mut self,
        table: &str,
        mut attempt: impl FnMut(&mut Self) -> Result<T, TryError>,
    ) -> Result<T, ConnectorError> {
        let (mut tries, mut backoff) = (1, BACKOFF);
        loop {
            match attempt(self) {
                Ok(result) => return Ok(result),
                Err(TryError::Final(error)) => return Err(error),
                Err(TryError::Retryable(reason)) if tries == TRIES_MAX => return Err(self.failed(table, &reason)),
                // Writers that conflict must not try again at the same time.
                Err(TryError::Retryable(_)) => {
                    let wait = backoff.pause().mul_f64(0.5 + rand::random::<f64>() / 2.0);
                    self.runtime.block_on(async { tokio::time::sleep(wait).await });
                }
            }
            tries += 1;
        }
    }

    pub fn failed(&self, table: &str, reason: &str) -> ConnectorError {
        ConnectorError::Service {
            message: format!("a request to the catalog {} about \"{table}\" failed: {reason}", self.options.url),
            remedy: "check that the catalog is running, and check the options \"catalog\" and \"table\" (SQL: 'uri', \
                     'catalog-database' and 'catalog-table'; mirror: --to and --sink catalog.*). An application must \
                     set \"schema\" to create a missing table",
        }
    }

    /// Returns `None` if the table does not exist.
    pub fn load(&mut self, table: &str) -> Result<Option<Table>, TryError> {
        self.load_with(table, "refs")
    }

    /// Loads a table with `all` its snapshots, or only those of its `refs`.
    pub fn load_with(&mut self, table: &str, snapshots: &str) -> Result<Option<Table>, TryError> {
        #[derive(Deserialize)]
        struct Loaded {
            metadata: Table,
        }
        let path = format!("{}?snapshots={snapshots}", path_of(table));
        let Some(body) = self.ask(table, &path, None, StatusCode::NOT_FOUND)? else { return Ok(None) };
        let loaded: Result<Loaded, _> = serde_json::from_slice(&body);
        let metadata =
            loaded.map_err(|error| unusable(table, format!("cannot parse the table metadata: {error}")))?.metadata;
        match metadata.format_version {
            FORMAT_VERSION => Ok(Some(metadata)),
            other => Err(unusable(
                table,
                format!("the table has format version {other}, but only version {FORMAT_VERSION} is supported"),
            )
            .into()),
        }
    }

    /// Creates a table and its namespace, unless they exist.
    pub fn create(&mut self, table: &str, schema: &Schema, spec: &PartitionSpec) -> Result<(), TryError> {
        let (namespace, name) = paths_of(table);
        if self.ask(table, &namespace, None, StatusCode::NOT_FOUND)?.is_none() {
            let levels: Vec<_> = table.split('.').collect();
            let body = json!({ "namespace": levels[..levels.len() - 1] });
            self.ask(table, "/namespaces", Some(&body), StatusCode::CONFLICT)?;
        }
        let properties = json!({ "format-version": FORMAT_VERSION.to_string() });
        let body = json!({ "name": name, "schema": schema, "partition-spec": spec, "properties": properties });
        self.ask(table, &format!("{namespace}/tables"), Some(&body), StatusCode::CONFLICT).map(drop)
    }

    /// Sends a request once. A conflict with another writer is retryable.
    pub fn update(&mut self, table: &str, request: &UpdateRequest) -> Result<(), TryError> {
        let body = json!(request);
        let answer = self.ask(table, &path_of(table), Some(&body), StatusCode::CONFLICT)?;
        answer
            .map(drop)
            .ok_or_else(|| TryError::Retryable("the commit keeps conflicting with other writers".to_owned()))
    }

    /// Posts a body, or else gets a path. Returns `None` for the status `expected`.
    fn ask(
        &mut self,
        table: &str,
        path: &str,
        body: Option<&Value>,
        expected: StatusCode,
    ) -> Result<Option<Bytes>, TryError> {
        let root = self.root.take().map_or_else(|| self.find_root(table), Ok)?;
        let url = format!("{}{path}", self.root.insert(root));
        self.send(table, &url, body, Some(expected))
    }

    fn find_root(&self, table: &str) -> Result<String, TryError> {
        let root = format!("{}/v1", self.options.url.trim_end_matches('/'));
        let query = self.options.warehouse.as_ref().map(|warehouse| format!("?warehouse={}", escaped(warehouse)));
        let config = self.send(table, &format!("{root}/config{}", query.unwrap_or_default()), None, None)?;
        let config: Value = short_json(&config.unwrap_or_default());
        let prefix =
            config["overrides"]["prefix"].as_str().or(config["defaults"]["prefix"].as_str()).unwrap_or_default();
        // A prefix is a part of a URL already.
        Ok(if prefix.is_empty() { root } else { format!("{root}/{}", prefix.trim_matches('/').replace('|', "%7C")) })
    }

    fn send(
        &self,
        table: &str,
        url: &str,
        body: Option<&Value>,
        expected: Option<StatusCode>,
    ) -> Result<Option<Bytes>, TryError> {
        let method = if body.is_some() { Method::POST } else { Method::GET };
        let mut request = Request::builder().method(method).uri(url).header(CONTENT_TYPE, "application/json");
        if let Some(token) = self.runtime.block_on(self.token(table))? {
            request = request.header(AUTHORIZATION, format!("Bearer {token}"));
        }
        let request = match (request.body(body.map(Value::to_string).unwrap_or_default().into()), &self.signing) {
            (Ok(request), Some((service, key))) => Ok(self.runtime.block_on(key.sign(service, request))?),
            (request, _) => request,
        };
        let response = match self.runtime.block_on(self.http.send_within(request, REQUEST_TIMEOUT)) {
            Ok(response) => response,
            Err(NoResponse::Unreached(reason)) => return Err(TryError::Retryable(reason)),
            Err(NoResponse::NotSent(error)) => return Err(error.into()),
            Err(too_long) => {
                return Err(self.failed(table, &format!("{too_long}; expire the table's snapshots")).into());
            }
        };
        let status = response.status();
        if status.is_success() || Some(status) == expected {
            return Ok(status.is_success().then(|| response.into_body()));
        }
        let answer: Value = short_json(response.body());
        let words: String =
            answer["error"]["message"].as_str().unwrap_or_default().chars().take(MESSAGE_CHARS_MAX).collect();
        let reason = format!("it responded with {status} ({words})");
        // 419 is the catalog's status for a token that has expired.
        let has_expired = matches!(status.as_u16(), 401 | 419) && self.options.client_id.is_some();
        if has_expired {
            self.runtime.block_on(self.tokens.discard());
        }
        let is_retryable = has_expired || status.is_server_error() || matches!(status.as_u16(), 408 | 429);
        Err(if is_retryable { TryError::Retryable(reason) } else { self.failed(table, &reason).into() })
    }

    async fn token(&self, table: &str) -> Result<Option<String>, TryError> {
        let CatalogOptions { url, token, client_id, client_secret, scope, token_url, .. } = &self.options;
        let Some(secret) = token.as_ref().or(client_secret.as_ref()) else { return Ok(None) };
        let secret = self.secrets.get(secret).await?;
        let Some(id) = client_id.clone() else { return Ok(Some(secret)) };
        let url = token_url.clone().unwrap_or_else(|| format!("{}/v1/oauth/tokens", url.trim_end_matches('/')));
        match self.tokens.get(&ClientCredentials { url, id, secret, scope: Some(scope.clone()) }).await {
            Ok(token) => Ok(Some(token)),
            Err(refusal) if refusal.is_transient => Err(TryError::Retryable(refusal.message)),
            Err(refusal) => Err(self.failed(table, &refusal.message).into()),
        }
    }
}
