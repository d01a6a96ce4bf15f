//! The `table` sink. It checks each record against the schema, and passes its change on to the table's store.

use async_trait::async_trait;
use millrace_connector_api::options::parse_checked;
use millrace_connector_api::table::{ChangeEncoder, Table, check_name};
use millrace_connector_api::{
    BadRecords, ConnectorError, Delivery, RecordCheck, Sink, SinkConnector, SinkContext, SinkProperties,
};
use millrace_formats::typed::RowType;
use millrace_graph::Format;
use millrace_wire::{BatchBuilder, BatchFlags, BatchView};
use schemars::JsonSchema;
use serde::Deserialize;

/// Writes JSON objects to a [stored table](../sql/stored-tables.md). A record with `"@kind": "-D"` deletes a row. The
/// job needs periodic checkpoints, because readers see the table as of the latest completed checkpoint.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Options {
    /// Name of the table.
    name: String,
    /// Columns of the table.
    schema: RowType,
    /// Primary key columns, used for upserts and deletes. A table without a key can contain duplicate rows, and a
    /// delete removes one of them.
    #[serde(default)]
    key: Vec<String>,
    /// Whether the job may replace the table's existing rows when it does not resume from the state that produced them.
    /// The rows are replaced at the job's first checkpoint.
    #[serde(default)]
    overwrite: bool,
}

/// A `table` sink with parsed options.
pub struct TableSink(Table);

impl TableSink {
    pub fn parse(text: &str) -> Result<Self, ConnectorError> {
        parse_checked("sink", "table", text, |Options { name, schema, key, overwrite }| {
            check_name(&name).map_err(|reason| format!("option \"name\": {reason}"))?;
            let mut table = Table::new(&name, schema, &key).map_err(|reason| format!("option \"key\": {reason}"))?;
            table.may_overwrite = overwrite;
            Ok(Self(table))
        })
    }
}

#[async_trait]
impl SinkConnector for TableSink {
    fn accepts(&self, format: Format) -> bool {
        format == Format::Json
    }

    fn properties(&self) -> SinkProperties {
        SinkProperties {
            delivery: Delivery::ExactlyOnce,
            journals_rows: false,
            depends_on_order: true,
            // An unaligned checkpoint has records in flight, so its tables would not be of one moment.
            needs_aligned_barriers: true,
            transactions_expire: false,
            commits_cheaply: true,
        }
    }

    fn table(&self) -> Option<Table> {
        Some(self.0.clone())
    }

    fn record_check(&self, _: Format) -> Option<RecordCheck> {
        let name = self.0.name.clone();
        let mut encoder = ChangeEncoder::new(self.0.clone());
        Some(Box::new(move |record| encoder.encode(record).map(drop).map_err(|reason| misfit(&name, &reason))))
    }

    fn claims(&self) -> Vec<String> {
        vec![format!("the table \"{}\"", self.0.name)]
    }

    async fn open(self: Box<Self>, context: SinkContext) -> Result<Box<dyn Sink>, ConnectorError> {
        let name = self.0.name.clone();
        let mut encoder = ChangeEncoder::new(self.0);
        if let Some(fingerprint) = &context.lineage {
            encoder.continue_from(fingerprint);
        }

        Ok(Box::new(Writer {
            name,
            encoder,
            changes: BatchBuilder::new(BatchFlags { timestamped: false, keyed: true }),
            bad_records: BadRecords::default(),
        }))
    }
}

fn misfit(table: &str, reason: &str) -> ConnectorError {
    ConnectorError::Service {
        message: format!("a record does not fit the table \"{table}\": {reason}"),
        remedy: "fix the record upstream of the sink, or correct the sink's \"schema\" (SQL: the table's columns)",
    }
}

struct Writer {
    name: String,
    encoder: ChangeEncoder,
    changes: BatchBuilder,
    bad_records: BadRecords,
}

#[async_trait]
impl Sink for Writer {
    fn skip_bad_records(&mut self, into: BadRecords) {
        self.bad_records = into;
    }

    async fn write(&mut self, batch: &BatchView) -> Result<(), ConnectorError> {
        for row in batch.rows() {
            match self.encoder.encode(row.payload) {
                Ok((key, value)) => self.changes.push(None, Some(&key), &value),
                Err(reason) => self.bad_records.add(row.payload, None, misfit(&self.name, &reason))?,
            }
        }
        Ok(())
    }

    fn take_rows(&mut self) -> Option<BatchView> {
        (!self.changes.is_empty()).then(|| self.changes.finish_view())
    }
}
