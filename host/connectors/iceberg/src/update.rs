//! The REST catalog's request to change a table.

use std::collections::BTreeMap;

use serde::Serialize;

use super::schema::Schema;
use super::table::Retention;

/// The catalog applies all updates atomically if all requirements hold, and reports a conflict otherwise.
#[derive(Serialize)]
pub struct UpdateRequest {
    pub requirements: Vec<Requirement>,
    pub updates: Vec<Update>,
}

/// A value in the table's metadata that must not have changed since the table was loaded.
#[derive(Serialize)]
#[serde(tag = "type", rename_all_fields = "kebab-case")]
pub enum Requirement {
    #[serde(rename = "assert-table-uuid")]
    TableUuid { uuid: String },
    #[serde(rename = "assert-ref-snapshot-id")]
    RefSnapshotId {
        #[serde(rename = "ref")]
        ref_name: &'static str,
        /// `None` requires that the branch does not exist.
        snapshot_id: Option<i64>,
    },
    #[serde(rename = "assert-current-schema-id")]
    CurrentSchemaId { current_schema_id: i64 },
    #[serde(rename = "assert-last-assigned-field-id")]
    LastAssignedFieldId { last_assigned_field_id: i64 },
}

/// In [`Update::SetCurrentSchema`], the id of the schema that the same request adds.
pub const LAST_ADDED_SCHEMA: i64 = -1;

/// A change to the table's metadata.
#[derive(Serialize)]
#[serde(tag = "action", rename_all = "kebab-case", rename_all_fields = "kebab-case")]
pub enum Update {
    AddSchema {
        schema: Schema,
        last_column_id: i64,
    },
    SetCurrentSchema {
        schema_id: i64,
    },
    AddSnapshot {
        snapshot: AddedSnapshot,
    },
    SetSnapshotRef {
        ref_name: &'static str,
        #[serde(rename = "type")]
        ref_type: &'static str,
        snapshot_id: i64,
        #[serde(flatten)]
        retention: Retention,
    },
    SetProperties {
        updates: BTreeMap<String, String>,
    },
    RemoveProperties {
        removals: Vec<String>,
    },
}

/// A snapshot whose manifest list has been written.
#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct AddedSnapshot {
    pub snapshot_id: i64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parent_snapshot_id: Option<i64>,
    pub sequence_number: i64,
    pub manifest_list: String,
    pub timestamp_ms: i64,
    pub schema_id: i64,
    pub summary: BTreeMap<String, String>,
}
