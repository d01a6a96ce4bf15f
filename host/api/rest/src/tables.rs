//! `/catalog` and `/tables`: a Millrace extension.
//!
//! Invariant: a response that cannot go on is broken off, so that no part of a table passes for all of it.

use std::collections::BTreeSet;
use std::io;

use aide::OperationOutput;
use aide::axum::ApiRouter;
use aide::generate::GenContext;
use aide::openapi::{Operation, Response as Described};
use axum::Json;
use axum::extract::{RawQuery, State};
use axum::http::{HeaderName, HeaderValue};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::{StreamExt, stream};
use millrace_jobmanager::{DispatcherError, RowChange, TableChanges, TableSnapshot, TenantTables};
use millrace_rest_api::{CatalogList, Empty, TableList};
use millrace_types::Warning;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::deployments::health;
use crate::error::RestError;
use crate::jobs::job_of;
use crate::limits::Share;
use crate::openapi::{delete, get};
use crate::path::{Path, Query};
use crate::state::RestState;
use crate::tenant::{Caller, DEVELOPER, Tenant, VIEWER};
use crate::{answer, open_ended};

const LINES: &str = "application/x-ndjson";
const JOB_HEADER: HeaderName = HeaderName::from_static("millrace-job");
const LAG_HEADER: HeaderName = HeaderName::from_static("millrace-lag-ms");
/// Rows are sent in parts of about this size.
const PART_BYTES: usize = 64 * 1024;

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/catalog", get(VIEWER, catalog, "List the tables, views and functions of the catalog"))
        .api_route("/tables", get(VIEWER, list, "List the tables whose rows the cluster stores"))
        .api_route("/tables/{table}", get(VIEWER, read, "Read a table's rows, look up keys, or follow changes"))
        .api_route("/tables/{table}", delete(DEVELOPER, remove, "Drop a table with its rows"))
        .api_route(
            "/tables/{table}/differences",
            get(VIEWER, differences, "Compare the rows of a table's new query with those being served"),
        )
}

/// `GET /catalog`.
async fn catalog(Tenant(tenant): Tenant<TenantTables>, Caller(caller): Caller) -> Result<Json<CatalogList>, RestError> {
    Ok(Json(CatalogList { objects: tenant.catalog_objects(caller.role)? }))
}

/// `GET /tables`.
async fn list(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantTables>,
    Tenant(dispatcher): Tenant,
) -> Result<Json<TableList>, RestError> {
    let mut tables = tenant.tables().await?;
    for table in &mut tables {
        if let Some(job) = table.job.jobid.as_deref().and_then(|id| job_of(&dispatcher, id).ok()) {
            let warnings = health::of_progress(&state, &dispatcher, &job.view).await;
            table.warnings = Warning::texts(&warnings);
            table.warning_codes = Warning::codes(&warnings);
        }
    }
    Ok(Json(TableList { tables }))
}

/// `DELETE /tables/:table`.
async fn remove(Tenant(tenant): Tenant<TenantTables>, Path(name): Path<String>) -> Result<Json<Empty>, RestError> {
    tenant.drop_table(&name).await?;
    Ok(Json(Empty {}))
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
struct ReadQuery {
    /// Only the row with this value in the key's only column.
    key: Option<String>,
    /// Only the rows with these keys: a JSON array that has an array of values for each key.
    keys: Option<String>,
    /// Sends the rows as changes, and stays open for those of later checkpoints.
    follow: bool,
}

impl ReadQuery {
    fn entry_keys(&self, snapshot: &TableSnapshot) -> Result<Option<BTreeSet<Vec<u8>>>, DispatcherError> {
        let table = snapshot.table();
        let wrong =
            |reason| DispatcherError::Invalid(format!("the lookup key does not match the table's key: {reason}"));
        if self.key.is_none() && self.keys.is_none() {
            return Ok(None);
        }
        let keys: Vec<Vec<Option<&RawValue>>> = serde_json::from_str(self.keys.as_deref().unwrap_or("[]"))
            .map_err(|error| wrong(format!("write keys as [[1, \"a\"], [2, \"b\"]] ({error})")))?;
        let text = |value: &RawValue| serde_json::from_str(value.get()).unwrap_or_else(|_| value.get().to_owned());
        let keys = keys.into_iter().map(|key| key.into_iter().map(|value| value.map(text)).collect::<Vec<_>>());
        let entry_key =
            |key: Vec<Option<String>>| table.entry_key(&key.iter().map(Option::as_deref).collect::<Vec<_>>());
        let keys = keys.chain(self.key.clone().map(|key| vec![Some(key)])).map(entry_key);
        keys.collect::<Result<_, _>>().map(Some).map_err(wrong)
    }
}

struct Rows(Response);

impl IntoResponse for Rows {
    fn into_response(self) -> Response {
        self.0
    }
}

impl OperationOutput for Rows {
    type Inner = String;

    fn inferred_responses(_: &mut GenContext, _: &mut Operation) -> Vec<(Option<u16>, Described)> {
        let description = "One JSON object per line: either a row, or a change with its `before` and `after` rows.";
        // A generator that does not know NDJSON would drop the response, although it can be read as text.
        answer::either(answer::text(LINES, description), answer::text("text/plain", description))
    }
}

/// `GET /tables/:table`.
async fn read(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantTables>,
    Path(name): Path<String>,
    Query(query): Query<ReadQuery>,
    RawQuery(raw): RawQuery,
) -> Result<Rows, RestError> {
    // They would be joined to one key with a comma.
    if raw.unwrap_or_default().split('&').filter(|part| part.starts_with("key=")).count() > 1 {
        return Err(RestError::bad_request("to look up several keys, write keys=[[\"a\"],[\"b\"]]".to_owned()));
    }
    let share = state.limits.table_readers.take(tenant.tenant(), tenant.mandate(), 1).await?;
    let snapshot = tenant.snapshot(&name).await?;
    let keys = query.entry_keys(&snapshot)?;
    let changes = TableChanges::new(None, snapshot, keys);
    let form = if query.follow { Form::Followed { tenant, name, query, is_marked: false } } else { Form::Rows };
    Reader { changes, form, _share: share }.respond().await
}

/// `GET /tables/:table/differences`.
async fn differences(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantTables>,
    Path(name): Path<String>,
) -> Result<Rows, RestError> {
    let share = state.limits.table_readers.take(tenant.tenant(), tenant.mandate(), 1).await?;
    let [current, next] = tenant.snapshots_of_change(&name).await?;
    Reader { changes: TableChanges::new(Some(current), next, None), form: Form::Changes, _share: share }.respond().await
}

enum Form {
    Rows,
    Changes,
    /// A line with its checkpoint follows the changes of each snapshot.
    Followed {
        tenant: TenantTables,
        name: String,
        query: ReadQuery,
        is_marked: bool,
    },
}

struct Reader {
    changes: TableChanges,
    form: Form,
    _share: Share,
}

impl Reader {
    async fn respond(mut self) -> Result<Rows, RestError> {
        let snapshot = self.changes.later().clone();
        // An error in the first part still gets its status.
        let first = self.next_part().await?;
        let rest = stream::try_unfold(self, async |mut reader| {
            let part = reader.next_part().await.inspect_err(|error| tracing::info!(%error, "a table read was aborted"));
            Ok::<_, io::Error>(part.map_err(io::Error::other)?.map(|part| (part, reader)))
        });
        let mut response =
            open_ended::response(HeaderValue::from_static(LINES), stream::iter(first.map(Ok)).chain(rest));
        let headers = response.headers_mut();
        headers.extend(HeaderValue::try_from(snapshot.job().to_string()).map(|job| (JOB_HEADER, job)));
        headers.insert("millrace-checkpoint", snapshot.checkpoint().0.into());
        headers.insert("millrace-taken-at", snapshot.taken_at().0.into());
        headers.insert("millrace-table-bytes", snapshot.bytes().into());
        headers.insert("millrace-skipped-records", snapshot.skipped_records().into());
        headers.insert("millrace-data-warnings", snapshot.warnings().len().into());
        if let Some(health) = snapshot.health() {
            headers.insert("millrace-table-status", HeaderValue::from_static(health.status.name()));
            headers.extend(health.lag_ms.map(|lag_ms| (LAG_HEADER, lag_ms.into())));
        }
        Ok(Rows(response))
    }

    async fn next_part(&mut self) -> Result<Option<Bytes>, DispatcherError> {
        while !self.changes.fill().await? {
            let Form::Followed { tenant, name, query, is_marked } = &mut self.form else { return Ok(None) };
            let seen = self.changes.later().clone();
            if !std::mem::replace(is_marked, true) {
                let mark = serde_json::json!({
                    "job": seen.job().to_string(), "checkpoint": seen.checkpoint().0, "taken-at": seen.taken_at().0,
                });
                return Ok(Some(format!("{mark}\n").into()));
            }
            // This lets go of the snapshot before the one that was seen.
            self.changes = TableChanges::new(None, seen.clone(), Some(BTreeSet::new()));
            let next = tenant.snapshot_after(name, &seen).await?;
            // A changed query may have another key, which the rows that were sent do not have.
            let keys = query.entry_keys(&next)?;
            if keys != query.entry_keys(&seen)? {
                return Err(DispatcherError::Conflict(
                    "the table's key definition changed during the read: repeat the lookup with the new key".to_owned(),
                ));
            }
            self.changes = TableChanges::new(Some(seen), next, keys);
            *is_marked = false;
        }
        let mut part = Vec::new();
        while part.len() < PART_BYTES
            && let Some(change) = self.changes.pop()
        {
            match self.form {
                Form::Rows => part.extend_from_slice(&change.after.unwrap_or_default()),
                Form::Changes | Form::Followed { .. } => write_change(change, &mut part),
            }
            part.push(b'\n');
        }
        Ok(Some(part.into()))
    }
}

fn write_change(RowChange { before, after }: RowChange, out: &mut Vec<u8>) {
    let mut separator = b'{';
    for (label, row) in [(&b"\"before\":"[..], before), (b"\"after\":", after)] {
        if let Some(row) = row {
            out.push(std::mem::replace(&mut separator, b','));
            out.extend_from_slice(label);
            out.extend_from_slice(&row);
        }
    }
    out.push(b'}');
}
