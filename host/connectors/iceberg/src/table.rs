//! What the sink needs of a table's metadata, and how that partitions rows.

use std::collections::BTreeMap;

use millrace_connector_file::format::parquet::MappedField;
use millrace_connector_file::partition::Partitioner;
use millrace_formats::avro::encode::{is_name, schema_of};
use millrace_formats::typed::{Cell, Kind, RowType, Type};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};

use super::error::{TryError, unfit};
use super::schema::{PartitionSpec, Schema};
use super::transform::Transform;
use super::types::row_of;

/// The only version of the table format that is written.
pub const FORMAT_VERSION: u32 = 2;

/// The property with the `owner` of the sink that writes to the table.
pub const OWNER: &str = "millrace.owner";

/// The property with the highest id of a staged column that has become visible. It keeps a dropped one from returning.
pub const LAST_PUBLISHED_ID: &str = "millrace.last-published-field-id";

/// A table's metadata, as the catalog returns it.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Table {
    /// The name under which it was loaded.
    #[serde(skip)]
    pub name: String,
    /// The bearer token that the catalog has issued for changes to this table.
    #[serde(skip)]
    pub token: Option<String>,
    pub format_version: u32,
    pub table_uuid: String,
    pub location: String,
    #[serde(default)]
    pub last_sequence_number: i64,
    #[serde(default, skip_serializing)]
    pub last_updated_ms: Value,
    pub current_schema_id: i64,
    #[serde(deserialize_with = "skip_malformed")]
    pub schemas: Vec<Schema>,
    #[serde(default)]
    pub last_column_id: i64,
    pub default_spec_id: i64,
    #[serde(deserialize_with = "skip_malformed")]
    partition_specs: Vec<PartitionSpec>,
    #[serde(default, skip_serializing)]
    default_sort_order_id: Value,
    #[serde(default, skip_serializing)]
    sort_orders: Value,
    #[serde(default)]
    pub properties: BTreeMap<String, String>,
    /// Some catalogs write -1 for none.
    current_snapshot_id: Option<i64>,
    #[serde(default, skip_serializing)]
    pub snapshots: Vec<Snapshot>,
    /// The branches and tags.
    #[serde(default)]
    pub refs: BTreeMap<String, Retention>,
}

/// A table keeps its old schemas and specs. One that cannot be parsed is an error only when the sink looks it up.
fn skip_malformed<'de, D: Deserializer<'de>, T: DeserializeOwned>(deserializer: D) -> Result<Vec<T>, D::Error> {
    let items = Vec::<Value>::deserialize(deserializer)?;
    Ok(items.into_iter().filter_map(|item| serde_json::from_value(item).ok()).collect())
}

/// The retention settings of a branch or tag.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Retention {
    #[serde(skip_serializing_if = "Option::is_none")]
    min_snapshots_to_keep: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_snapshot_age_ms: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_ref_age_ms: Option<i64>,
}

/// A committed version of the table, which any writer may have made.
#[derive(Clone, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Snapshot {
    pub snapshot_id: i64,
    pub parent_snapshot_id: Option<i64>,
    pub sequence_number: Option<i64>,
    pub timestamp_ms: i64,
    pub manifest_list: Option<String>,
    #[serde(default)]
    pub summary: BTreeMap<String, String>,
}

impl Table {
    /// Returns the head of the branch `main`.
    pub fn current_snapshot(&self) -> Result<Option<&Snapshot>, String> {
        let Some(id) = self.current_snapshot_id.filter(|id| *id != -1) else { return Ok(None) };
        self.snapshots
            .iter()
            .find(|it| it.snapshot_id == id)
            .map(Some)
            .ok_or_else(|| format!("snapshot {id} is missing from the table metadata"))
    }

    /// Fails if both the sink and the table have an owner, and they differ.
    pub fn check_owner(&self, own: Option<&str>) -> Result<(), TryError> {
        match (own, self.properties.get(OWNER)) {
            (Some(own), Some(other)) if own != other => Err(unfit(
                format!("the Iceberg table \"{}\" belongs to the mirror {other:?}", self.name),
                "write to another namespace. If that mirror was removed or should no longer write here, replace the \
                 table's rows by a new snapshot with take-over = true (mirror: --overwrite --sink take-over=true)",
            )),
            _ => Ok(()),
        }
    }

    pub fn last_published_id(&self) -> i64 {
        self.properties.get(LAST_PUBLISHED_ID).and_then(|id| id.parse().ok()).unwrap_or(0)
    }

    pub fn name_mapping(&self) -> Result<Vec<MappedField>, String> {
        const PROPERTY: &str = "schema.name-mapping.default";
        let Some(json) = self.properties.get(PROPERTY) else { return Ok(Vec::new()) };
        serde_json::from_str(json).map_err(|error| format!("its property {PROPERTY} is damaged: {error}"))
    }

    /// Returns only what it takes to write files as they are written now.
    pub fn for_files(mut self) -> Self {
        self.schemas.retain(|schema| schema.schema_id == Some(self.current_schema_id));
        self.partition_specs.retain(|spec| spec.spec_id == self.default_spec_id);
        self.properties.retain(|name, _| name.starts_with("write.") && name.ends_with(".path"));
        Self {
            last_sequence_number: 0,
            current_snapshot_id: None,
            snapshots: Vec::new(),
            refs: BTreeMap::new(),
            ..self
        }
    }

    /// Returns the names of its identifier fields.
    pub fn identifiers(&self) -> Result<Vec<String>, String> {
        let schema = self.current_schema()?;
        let ids = schema.identifier_field_ids.iter().flatten();
        let names: Option<_> = ids.map(|id| Some(schema.column(*id)?.name.clone())).collect();
        names.ok_or_else(|| "one of its identifier fields is nested".to_owned())
    }

    /// Returns the first snapshot that fits, if the table is known to have been rolled back to one before it.
    pub fn rolled_back(&self, fits: impl Fn(&Snapshot) -> bool) -> Option<i64> {
        let wanted =
            self.snapshots.iter().filter(|snapshot| fits(snapshot)).min_by_key(|snapshot| snapshot.timestamp_ms)?;
        let by_id: BTreeMap<i64, &Snapshot> = self.snapshots.iter().map(|it| (it.snapshot_id, it)).collect();
        let head = self.current_snapshot().ok().flatten();
        let history = std::iter::successors(head, |snapshot| by_id.get(&snapshot.parent_snapshot_id?).copied());
        let found = history.take(by_id.len()).find(|snapshot| snapshot.timestamp_ms <= wanted.timestamp_ms)?;
        (found.snapshot_id != wanted.snapshot_id).then_some(wanted.snapshot_id)
    }

    /// Returns the schema for new rows.
    pub fn current_schema(&self) -> Result<&Schema, String> {
        self.schema(self.current_schema_id)
    }

    /// Finds a schema by its id.
    pub fn schema(&self, id: i64) -> Result<&Schema, String> {
        self.schemas.iter().find(|schema| schema.schema_id == Some(id)).ok_or_else(|| format!("it has no schema {id}"))
    }

    /// Finds a partition spec by its id.
    pub fn spec(&self, id: i64) -> Result<&PartitionSpec, String> {
        let spec = self.partition_specs.iter().find(|spec| spec.spec_id == id);
        spec.ok_or_else(|| format!("it has no partition spec {id}"))
    }

    /// Names the parts of the table's layout that use a column, and so keep it from being replaced.
    pub fn uses_of(&self, column_id: i64) -> Vec<String> {
        let mut uses = Vec::new();
        for field in self.spec(self.default_spec_id).into_iter().flat_map(|spec| &spec.fields) {
            if field.source_id == Some(column_id) {
                uses.push(format!("the partition field {:?}", field.name));
            }
        }

        let mut orders = self.sort_orders.as_array().into_iter().flatten();
        if let Some(order) = orders.find(|order| order["order-id"] == self.default_sort_order_id)
            && order["fields"].as_array().into_iter().flatten().any(|field| field["source-id"] == column_id)
        {
            uses.push("the sort order".to_owned());
        }
        uses
    }

    /// Returns the folder for `data` or for `metadata`.
    pub fn folder(&self, kind: &str) -> String {
        let stated = self.properties.get(&format!("write.{kind}.path")).map(|path| path.trim_end_matches('/'));
        stated.map_or_else(|| format!("{}/{kind}", self.location.trim_end_matches('/')), str::to_owned)
    }

    /// Returns the current schema, and the current partitions.
    pub fn rows(&self) -> Result<(RowType, Partitions), String> {
        let schema = row_of(self.current_schema()?)?;
        let (mut fields, mut described, mut named) = (Vec::new(), Vec::new(), 0);
        for field in &self.spec(self.default_spec_id)?.fields {
            let name = &field.name;
            let id = json!(field.field_id);
            let found = field.source_id.and_then(|id| find(&schema, id));
            let (path, source) = found.ok_or_else(|| format!("the partition {name:?} has no field"))?;
            let transform = Transform::parse(&field.transform)?;
            let result = transform.result(source)?;
            let mut of = schema_of(&result, &mut named)?;
            if let Kind::Timestamp(_) | Kind::TimestampLtz(_) = result.kind {
                let is_utc = matches!(result.kind, Kind::TimestampLtz(_));
                of[1] = json!({ "type": "long", "logicalType": "timestamp-micros", "adjust-to-utc": is_utc });
            }
            // Readers go by the id.
            let name = if is_name(name) { name.to_owned() } else { format!("_{id}") };
            described.push(json!({ "name": name, "type": of, "default": null, "field-id": id }));
            fields.push(PartitionField { path, transform, result });
        }
        let avro_schema = json!({ "type": "record", "name": "r102", "fields": described }).to_string();
        Ok((schema, Partitions { fields, avro_schema }))
    }
}

/// Returns the positions that lead to a field through rows, and its type.
fn find(row: &RowType, id: i64) -> Option<(Vec<usize>, &Kind)> {
    row.fields().iter().enumerate().find_map(|(position, field)| {
        let (inner, kind) = match &field.of.kind {
            kind if field.of.id.map(i64::from) == Some(id) => (Vec::new(), kind),
            Kind::Row(inner) => find(inner, id)?,
            _ => return None,
        };
        Some(([vec![position], inner].concat(), kind))
    })
}

struct PartitionField {
    path: Vec<usize>,
    transform: Transform,
    result: Type,
}

/// The key of a partition is its values as a manifest has them, in Avro.
pub struct Partitions {
    fields: Vec<PartitionField>,
    pub avro_schema: String,
}

impl Partitioner for Partitions {
    fn is_single(&self) -> bool {
        self.fields.is_empty()
    }

    fn put_key(&self, row: Cell<'_>, _: Option<i64>, key: &mut Vec<u8>) -> Result<(), String> {
        for PartitionField { path, transform, result } in &self.fields {
            transform.put(result, path.iter().fold(row, |outer, position| outer.field(*position)), key)?;
        }
        Ok(())
    }

    /// Readers find files by their manifests, not by folders.
    fn folder(&self, _: &[u8]) -> String {
        String::new()
    }
}
