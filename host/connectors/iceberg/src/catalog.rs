//! A client of Iceberg's REST catalog. All functions block.
//!
//! Invariants:
//! - A request that changes something is sent once. Its caller looks at the table before it tries again.
//! - No single response proves that a table was dropped or is refused, because a gateway may have sent it.

mod search;
mod storage;
mod tries;

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{Method, Request, Response, StatusCode};
use millrace_connector_api::{AccessPolicy, ConnectorError, Secrets};
use millrace_connector_file::file_system::s3_options::with_s3_scheme;
use millrace_connector_file::file_system::{FileSystems, Key};
use millrace_connector_net::http_client::{HttpClient, NoResponse, escaped, retry_after};
use millrace_connector_net::http_headers::Headers;
use millrace_connector_net::oauth::{ClientCredentials, Tokens};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};
use tokio::runtime::Handle;

use self::tries::{BACKOFF, Next, Tries};
use super::error::{TryError, missing_file, unusable};
use super::options::{CatalogOptions, Options};
use super::schema::{PartitionSpec, Schema};
use super::table::{FORMAT_VERSION, Table};
use super::update::UpdateRequest;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum length of a response, in bytes, and of the catalog's words in an error, in characters.
const RESPONSE_BYTES_MAX: usize = 128 * 1024 * 1024;
const MESSAGE_CHARS_MAX: usize = 500;

const NOT_FROM_CATALOG: &str = "its response is not that of an Iceberg catalog";

/// The longest pause that a catalog can ask for with `Retry-After`.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(60);

pub struct Catalog {
    options: CatalogOptions,
    /// The option `location`.
    location: Option<String>,
    /// The option `s3.region`.
    region: Option<String>,
    /// Knows the region of each table that this client has loaded.
    pub systems: FileSystems,
    http: HttpClient,
    tokens: Tokens,
    /// The service and the key for which requests are signed.
    signing: Option<(String, Key)>,
    secrets: Secrets,
    runtime: Handle,
    /// The catalog's `defaults` and `overrides`, once it has sent them.
    config: Option<Value>,
    /// By UUID, the new names of the tables that a search has found.
    new_names: BTreeMap<String, String>,
    /// The pause that the last response has asked for.
    retry_after: Option<Duration>,
    /// How often the bucket has denied access to all tables before their first commit.
    denials_of_new_tables: u32,
}

/// A request about a table.
struct Call<'a> {
    table: &'a str,
    url: &'a str,
    /// `None` for a GET.
    body: Option<&'a Value>,
    /// Replaces the catalog's token.
    table_token: Option<&'a str>,
    /// A status that is no error.
    expected: Option<StatusCode>,
}

/// Returns a table's namespace and its own name.
fn split_name(table: &str) -> (&str, &str) {
    table.rsplit_once('.').unwrap_or_default()
}

fn region_in(config: &Value) -> Option<&str> {
    ["s3.region", "client.region"].iter().filter_map(|key| config[key].as_str()).find(|region| !region.is_empty())
}

/// Returns the directory for a namespace or a table. Glue accepts only the scheme `s3`.
fn directory_in(parent: &str, name: &str) -> String {
    // Engines disagree on whether a location is percent-encoded.
    format!("{}/{}", with_s3_scheme(parent).trim_end_matches('/'), escaped(name).replace('%', "="))
}

/// Parses an answer that has no reason to be long. As a tree it takes many times its length.
fn short_json(body: &[u8]) -> Value {
    const BYTES_MAX: usize = 1024 * 1024;
    serde_json::from_slice(&body[..body.len().min(BYTES_MAX)]).unwrap_or_default()
}

/// Returns whether an error has the form that the specification or AWS prescribes. A gateway's error page does not.
fn is_catalog_error(response: &Response<Bytes>) -> bool {
    short_json(response.body())["error"]["message"].is_string() || response.headers().contains_key("x-amzn-errortype")
}

fn has_metadata(body: &[u8]) -> bool {
    #[derive(Deserialize)]
    struct Answer {
        metadata: Option<IgnoredAny>,
    }
    serde_json::from_slice::<Answer>(body).is_ok_and(|answer| answer.metadata.is_some())
}

fn body_if_successful(response: Response<Bytes>) -> Option<Bytes> {
    response.status().is_success().then(|| response.into_body())
}

impl Catalog {
    /// Must be called in the runtime.
    pub fn new(
        Options { catalog: options, s3, location, .. }: &Options,
        policy: &AccessPolicy,
    ) -> Result<Self, ConnectorError> {
        let tls = options.tls.clone().unwrap_or_default();
        let signing = options.signing_name.clone().zip(s3.as_ref());
        Ok(Self {
            signing: signing.map(|(name, s3)| Key::new(s3, &options.url, policy).map(|key| (name, key))).transpose()?,
            options: options.clone(),
            http: HttpClient::new(policy, Headers::default(), tls.clone(), RESPONSE_BYTES_MAX),
            tokens: Tokens::new(policy, tls),
            secrets: policy.secrets.clone(),
            runtime: Handle::current(),
            location: location.clone(),
            region: s3.as_ref().and_then(|s3| s3.region.clone()),
            systems: FileSystems::new(policy, s3.as_ref()),
            config: None,
            new_names: BTreeMap::new(),
            retry_after: None,
            denials_of_new_tables: 0,
        })
    }

    /// Tries until there is a result, or a limit is reached. Fails with [`TryError::Unfit`] or [`TryError::Final`].
    pub fn retry<T>(
        &mut self,
        table: &str,
        mut attempt: impl FnMut(&mut Self) -> Result<T, TryError>,
    ) -> Result<T, TryError> {
        let mut tries = Tries::default();
        let mut backoff = BACKOFF;
        loop {
            let mut error = match attempt(self) {
                Ok(result) => return Ok(result),
                Err(error) => error,
            };

            // An outage, or bad credentials at AWS, fail every request with the same status.
            if matches!(error, TryError::Refused { .. })
                && let Err(outage) = self.fetch_config(table)
            {
                error = outage;
            }

            match (tries.after(&error), error) {
                (Next::Retry, _) => {}
                (Next::Confirm, error) => return Err(TryError::Unfit(error.into())),
                (Next::GiveUp, TryError::Retryable(reason)) => return Err(self.failed(table, &reason).into()),
                (Next::GiveUp, TryError::MissingFile(path)) => return Err(missing_file(table, &path).into()),
                (Next::GiveUp, error) => return Err(TryError::Final(error.into())),
            }

            // Writers that conflict must not try again at the same time.
            let wait = backoff.pause().mul_f64(0.5 + rand::random::<f64>() / 2.0);
            let requested = self.retry_after.take().unwrap_or_default().min(RETRY_AFTER_MAX);
            self.runtime.block_on(async { tokio::time::sleep(requested + wait).await });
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
            #[serde(default)]
            config: Value,
        }

        let url = format!("{}?snapshots={snapshots}", self.table_url(table)?);
        let Some(body) = self.get(table, &url)? else { return Ok(None) };
        let Loaded { mut metadata, config } = match serde_json::from_slice(&body) {
            Ok(loaded) => loaded,
            Err(error) if has_metadata(&body) => {
                return Err(unusable(table, format!("cannot parse the table metadata: {error}")));
            }
            Err(_) => return Err(TryError::Retryable(NOT_FROM_CATALOG.to_owned())),
        };
        let version = metadata.format_version;
        if version != FORMAT_VERSION {
            let reason =
                format!("the table has format version {version}, but only version {FORMAT_VERSION} is supported");
            return Err(unusable(table, reason));
        }

        self.apply_region(&metadata, &config).map_err(|reason| self.failed(table, &reason))?;
        table.clone_into(&mut metadata.name);
        metadata.token = config["token"].as_str().map(str::to_owned);
        Ok(Some(metadata))
    }

    fn apply_region(&self, table: &Table, table_config: &Value) -> Result<(), String> {
        let of_catalog = |kind: &str| region_in(&self.config.as_ref()?[kind]);
        let by_precedence =
            [region_in(table_config), of_catalog("overrides"), self.region.as_deref(), of_catalog("defaults")];
        let Some(region) = by_precedence.into_iter().flatten().next() else { return Ok(()) };

        for folder in [&table.location, &table.folder("data"), &table.folder("metadata")] {
            self.systems
                .set_region(folder, region)
                .map_err(|reason| format!("its configuration is invalid: {reason}"))?;
        }
        Ok(())
    }

    /// Creates a table and its namespace, unless they exist.
    pub fn create(
        &mut self,
        table: &str,
        schema: &Schema,
        spec: &PartitionSpec,
        mut properties: BTreeMap<String, String>,
    ) -> Result<(), TryError> {
        let (namespace, name) = split_name(table);
        let namespace_url = self.namespace_url(table, namespace)?;
        let mut described = self.get(table, &namespace_url)?;
        if described.is_none() {
            let url = format!("{}/namespaces", self.root(table)?);
            described =
                self.post(table, &url, &json!({ "namespace": namespace.split('.').collect::<Vec<_>>() }), None)?;
        }

        properties.insert("format-version".to_owned(), FORMAT_VERSION.to_string());
        let mut body = json!({ "name": name, "schema": schema, "partition-spec": spec, "properties": properties });
        if let Some(base) = &self.location {
            body["location"] = json!(directory_in(&directory_in(base, namespace), name));
        }

        let url = format!("{namespace_url}/tables");
        let (refusal, is_credible) = match self.post(table, &url, &body, None) {
            Err(TryError::Refused { error, is_credible }) if self.location.is_none() => (error, is_credible),
            outcome => return outcome.map(drop),
        };

        // Most catalogs choose the location, and some insist on that. Glue leaves it to the client.
        let described = short_json(&described.unwrap_or_default());
        let Some(parent) = described["properties"]["location"].as_str().filter(|parent| !parent.is_empty()) else {
            let error = ConnectorError::Service {
                message: refusal.to_string(),
                remedy: "check that the job may create tables, and that the catalog accepts the names of the table and its \
                         columns. If it needs a location, as AWS Glue does, give the namespace one or set the sink's \
                         option \"location\"",
            };
            return Err(TryError::Refused { error, is_credible });
        };
        body["location"] = json!(directory_in(parent, name));
        self.post(table, &url, &body, None).map(drop)
    }

    /// Sends a request once. A conflict with another writer is retryable.
    pub fn update(&mut self, table: &Table, request: &UpdateRequest) -> Result<(), TryError> {
        let url = self.table_url(&table.name)?;
        match self.post(&table.name, &url, &json!(request), table.token.as_deref()) {
            Ok(Some(body)) if has_metadata(&body) => Ok(()),
            Ok(Some(_)) => Err(TryError::Retryable(NOT_FROM_CATALOG.to_owned())),
            Ok(None) => Err(TryError::Retryable("the commit keeps conflicting with other writers".to_owned())),
            // Some catalogs report a conflict with status 400.
            Err(TryError::Refused { error, .. }) if self.has_changed(table)? => {
                Err(TryError::Retryable(format!("other writers keep changing the table, and {error}")))
            }
            Err(error) => Err(error),
        }
    }

    fn has_changed(&mut self, loaded: &Table) -> Result<bool, TryError> {
        let Some(current) = self.load(&loaded.name)? else { return Ok(true) };
        Ok(current.last_sequence_number != loaded.last_sequence_number
            || current.last_updated_ms != loaded.last_updated_ms)
    }

    /// Returns `None` if the resource does not exist.
    fn get(&mut self, table: &str, url: &str) -> Result<Option<Bytes>, TryError> {
        let mut response = self.get_once(table, url)?;

        // A gateway without a route answers like this, but so do some catalogs.
        if response.status() == StatusCode::NOT_FOUND && !is_catalog_error(&response) {
            self.fetch_config(table)?;
            response = self.get_once(table, url)?;
        }
        Ok(body_if_successful(response))
    }

    fn get_once(&mut self, table: &str, url: &str) -> Result<Response<Bytes>, TryError> {
        self.send(&Call { table, url, body: None, table_token: None, expected: Some(StatusCode::NOT_FOUND) })
    }

    /// Returns `None` for a conflict.
    fn post(
        &mut self,
        table: &str,
        url: &str,
        body: &Value,
        table_token: Option<&str>,
    ) -> Result<Option<Bytes>, TryError> {
        self.send(&Call { table, url, body: Some(body), table_token, expected: Some(StatusCode::CONFLICT) })
            .map(body_if_successful)
    }

    /// Fetches the catalog's configuration, which also shows that it is available and accepts the credentials.
    fn fetch_config(&mut self, table: &str) -> Result<(), TryError> {
        let query = self.options.warehouse.as_ref().map(|warehouse| format!("?warehouse={}", escaped(warehouse)));
        let url = &format!("{}/v1/config{}", self.options.url.trim_end_matches('/'), query.unwrap_or_default());

        match self.send(&Call { table, url, body: None, table_token: None, expected: None }) {
            Ok(response) => {
                self.config = Some(short_json(response.body()));
                Ok(())
            }
            Err(TryError::Refused { error, is_credible: false }) if self.config.is_some() => {
                Err(TryError::Retryable(format!("it has become unavailable ({error})")))
            }
            Err(TryError::Refused { error, .. }) => Err(TryError::Final(error)),
            Err(error) => Err(error),
        }
    }

    /// Returns the URL that all paths follow. The first call fetches the catalog's configuration.
    fn root(&mut self, table: &str) -> Result<String, TryError> {
        let root = format!("{}/v1", self.options.url.trim_end_matches('/'));
        if self.config.is_none() {
            self.fetch_config(table)?;
        }

        // A prefix is a part of a URL already.
        let prefix = self.setting("prefix").unwrap_or_default();
        Ok(if prefix.is_empty() { root } else { format!("{root}/{}", prefix.trim_matches('/').replace('|', "%7C")) })
    }

    fn setting(&self, key: &str) -> Option<&str> {
        let config = self.config.as_ref()?;
        config["overrides"][key].as_str().or(config["defaults"][key].as_str())
    }

    fn escaped_namespace(&self, namespace: &str) -> String {
        escaped(namespace).replace('.', self.setting("namespace-separator").unwrap_or("%1F"))
    }

    fn namespace_url(&mut self, table: &str, namespace: &str) -> Result<String, TryError> {
        let root = self.root(table)?;
        Ok(format!("{root}/namespaces/{}", self.escaped_namespace(namespace)))
    }

    fn table_url(&mut self, table: &str) -> Result<String, TryError> {
        let (namespace, name) = split_name(table);
        Ok(format!("{}/tables/{}", self.namespace_url(table, namespace)?, escaped(name)))
    }

    fn send(
        &mut self,
        &Call { table, url, body, table_token, expected }: &Call<'_>,
    ) -> Result<Response<Bytes>, TryError> {
        let method = if body.is_some() { Method::POST } else { Method::GET };
        let mut request = Request::builder().method(method).uri(url).header(CONTENT_TYPE, "application/json");
        let token = match table_token {
            Some(token) if self.signing.is_none() => Some(token.to_owned()),
            _ => self.runtime.block_on(self.token(table))?,
        };
        if let Some(token) = token {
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

        // A maintenance page or a login page can have status 200.
        if status.is_success() && body.is_none() && !response.body().trim_ascii_start().starts_with(b"{") {
            return Err(TryError::Retryable(NOT_FROM_CATALOG.to_owned()));
        }
        if status.is_success() || Some(status) == expected {
            return Ok(response);
        }

        let answer: Value = short_json(response.body());
        let words: String =
            answer["error"]["message"].as_str().unwrap_or_default().chars().take(MESSAGE_CHARS_MAX).collect();
        let reason = format!("it responded with {status} ({words})");
        // 419 is the catalog's status for a token that has expired.
        let has_expired =
            matches!(status.as_u16(), 401 | 419) && (self.options.client_id.is_some() || table_token.is_some());
        if has_expired {
            self.runtime.block_on(self.tokens.discard());
        }

        // A table that was renamed or dropped since it was loaded answers a commit with 404.
        let has_moved = body.is_some() && status == StatusCode::NOT_FOUND;
        if has_expired || has_moved || status.is_server_error() || matches!(status.as_u16(), 408 | 429) {
            self.retry_after = retry_after(&response);
            return Err(TryError::Retryable(reason));
        }

        let mut error = self.failed(table, &reason);
        if status == StatusCode::FORBIDDEN && self.config.is_some() {
            let remedy = "check the job's catalog credentials, and their permission to read and write this table";
            error = ConnectorError::Service { message: error.to_string(), remedy };
        }

        if matches!(status.as_u16(), 400 | 403 | 404 | 422) {
            return Err(TryError::Refused { error, is_credible: is_catalog_error(&response) });
        }
        Err(TryError::Final(error))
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
