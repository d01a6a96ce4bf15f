//! The operator `postgres-lookup`: adds to each record the rows of a table that have its key.

mod batches;
mod cache;

use std::num::NonZeroU16;
use std::sync::{Arc, OnceLock};

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::options::{ByteSize, Span, parse_options};
use millrace_connector_api::{
    AccessPolicy, AsyncFunction, AsyncOperator, AsyncRow, AsyncSettings, ConnectorError, OperatorConnector,
    ResultOrder, SecretName,
};
use millrace_connector_net::tls_options::TlsOptions;
use millrace_formats::typed::RowType;
use millrace_graph::Format;
use millrace_types::RECORD_BYTES_MAX;
use schemars::JsonSchema;
use serde::Deserialize;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;

use self::batches::{Batches, INVALID_KEY, Key, Query, Request};
use self::cache::Cache;
use crate::client::{Database, Session, Url};
use crate::error::{Error, shortened};
use crate::from_json::Object;
use crate::names::Names;

/// Looks up matching rows in a PostgreSQL table or view for each JSON object, and emits `{"input": …, "rows": […]}` in
/// input order. Pending keys are batched into one query. A record that is replayed after a failure may get different
/// rows.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Options {
    /// Connection URL of the database. It may include libpq parameters, such as `?sslmode=verify-full`.
    url: Url,
    /// The user's password.
    password: Option<SecretName>,
    /// The table, `SCHEMA.TABLE` or `TABLE`.
    table: String,
    /// The columns to search by. They should have an index.
    key: Names,
    /// The record fields that hold the key values. Defaults to the fields named like the `key` columns. Use dots for
    /// nested fields, as in `after.customer`. A null key matches no row.
    fields: Option<Names>,
    /// The columns to return. Defaults to all columns.
    columns: Option<Names>,
    /// Columns with their [declared types](../reference/postgres.md#declared-types), to which their values are
    /// converted.
    row_type: Option<RowType>,
    /// Whether to remove the trailing spaces of [`char(n)` values](../reference/postgres.md#fixed-length-strings).
    #[serde(default)]
    trim_char: bool,
    /// Whether a key that is missing or does not fit its column's type matches no row, instead of failing the job.
    #[serde(default)]
    ignore_invalid_keys: bool,
    /// How long to cache a result, including an empty one. Caching is disabled by default.
    cache_ttl: Option<Span>,
    /// Size limit of a subtask's cache, at most 256 MiB.
    #[serde(default = "ByteSize::mebibytes::<16>")]
    cache_size: ByteSize,
    /// Maximum number of pending lookups per subtask.
    #[serde(default = "default_capacity")]
    capacity: NonZeroU16,
    /// Timeout for one record's lookup.
    #[serde(default = "Span::seconds::<60>")]
    timeout: Span,
    /// Certificates for TLS.
    tls: Option<TlsOptions>,
}

/// Maximum number of objects around a field.
const NESTING_MAX: usize = 16;

const CACHE_BYTES_MAX: u64 = 256 * 1024 * 1024;

fn default_capacity() -> NonZeroU16 {
    NonZeroU16::MIN.saturating_add(999)
}

impl Options {
    pub fn parse(text: &str) -> Result<Self, ConnectorError> {
        let options: Self = parse_options("operator", "postgres-lookup", text)?;
        let reason = if options.key.0.is_empty() || options.fields().len() != options.key.0.len() {
            "\"key\" must list at least one column, and \"fields\" must have the same number of entries"
        } else if options.cache_size.0 > CACHE_BYTES_MAX {
            "\"cache-size\" may be at most 256 MiB"
        } else {
            return Ok(options);
        };
        Err(ConnectorError::Options { kind: "operator", connector: "postgres-lookup", reason: reason.to_owned() })
    }

    fn fields(&self) -> &[String] {
        &self.fields.as_ref().unwrap_or(&self.key).0
    }

    fn database(&self) -> Database {
        Database::new(&self.url, self.password.as_ref(), self.tls.as_ref(), self.timeout)
    }

    fn batches(&self, policy: &AccessPolicy) -> Batches {
        let query = Query {
            table: self.table.clone(),
            key: self.key.0.clone(),
            columns: self.columns.clone().map(|names| names.0),
            row_type: self.row_type.clone(),
            trims_char: self.trim_char,
            ignores_invalid_keys: self.ignore_invalid_keys,
        };
        let cache = self.cache_ttl.map(|ttl| Cache::new(ttl.0, self.cache_size.0 as usize));
        Batches::new(Session::new(self.database(), policy.clone()), query, cache)
    }
}

#[async_trait]
impl OperatorConnector for Options {
    fn accepts(&self) -> Format {
        Format::Json
    }

    fn format(&self) -> Format {
        Format::Json
    }

    fn check(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        self.database().check(policy)
    }

    async fn probe(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        self.database().probe(self.batches(policy).probe()).await
    }

    fn open(self: Box<Self>, policy: &AccessPolicy) -> Result<AsyncOperator, ConnectorError> {
        self.check(policy)?;
        let settings = AsyncSettings {
            order: ResultOrder::Ordered,
            capacity: self.capacity.into(),
            timeout: Some(self.timeout.0),
        };
        let (service, policy) = (self.url.to_string(), policy.clone());
        Ok(AsyncOperator {
            function: Arc::new(Lookup { options: *self, service, policy, running: OnceLock::new() }),
            settings,
        })
    }
}

struct Lookup {
    options: Options,
    service: String,
    policy: AccessPolicy,
    /// The way to the task that sends the queries, and that task, which ends when this is dropped.
    running: OnceLock<(mpsc::Sender<Request>, JoinSet<()>)>,
}

impl Lookup {
    fn key(&self, record: &[u8]) -> Result<Key, String> {
        let shown = || shortened(&String::from_utf8_lossy(record));
        let object =
            serde_json::from_slice(record).map_err(|_| format!("the record {} is not a JSON object", shown()))?;
        let value = |path: &String| {
            field(&object, path, NESTING_MAX).ok_or_else(|| format!("the record {} has no field \"{path}\"", shown()))
        };
        self.options.fields().iter().map(value).collect()
    }
}

/// Returns the JSON of a field, or of `OUTER.INNER` within one. All fields of null are null.
fn field(object: &Object<'_>, path: &str, levels: usize) -> Option<String> {
    if let Some(value) = object.get(path) {
        return Some(value.get().to_owned());
    }
    let (outer, inner) = path.split_once('.')?;
    match serde_json::from_str(object.get(outer)?.get()).ok()? {
        Some(object) => field(&object, inner, levels.checked_sub(1)?),
        None => Some("null".to_owned()),
    }
}

#[async_trait]
impl AsyncFunction for Lookup {
    fn service(&self) -> &str {
        &self.service
    }

    async fn invoke(&self, row: AsyncRow) -> Result<Vec<Bytes>, ConnectorError> {
        let bad =
            |reason| Error::unusable(reason, "look up fewer columns, or use a more selective key").at(&self.service);
        let (requests, _) = self.running.get_or_init(|| {
            let (sender, requests) = mpsc::channel(self.options.capacity.get().into());
            let mut task = JoinSet::new();
            task.spawn(self.options.batches(&self.policy).run(requests));
            (sender, task)
        });
        let (answer, answered) = oneshot::channel();
        let key = match self.key(&row.payload) {
            Err(_) if self.options.ignore_invalid_keys => vec!["null".to_owned(); self.options.key.0.len()],
            key => key.map_err(|reason| Error::unusable(reason, INVALID_KEY).at(&self.service))?,
        };
        let request = Request { key, answer };
        requests.send(request).await.map_err(|_| ConnectorError::Interrupted)?;
        let rows = answered.await.map_err(|_| ConnectorError::Interrupted)??;
        let result = [br#"{"input":"#, &row.payload[..], br#","rows":["#, &rows, b"]}"].concat();
        if result.len() > RECORD_BYTES_MAX as usize {
            return Err(bad(format!(
                "a record and its matching rows total {} bytes, but the limit is {RECORD_BYTES_MAX}",
                result.len()
            )));
        }
        Ok(vec![result.into()])
    }
}
