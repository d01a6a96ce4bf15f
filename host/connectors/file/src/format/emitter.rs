//! Turns the columns that a file has into records: with their declared types and their partition, as chunks or as JSON.

use std::sync::Arc;

use millrace_connector_api::{BadRecords, ConnectorError, DataCounter, TaskLog};
use millrace_formats::typed::{Chunk, Column, Digits, Kind, RowType};
use millrace_types::RECORD_BYTES_MAX;
use millrace_wire::BatchBuilder;

use super::filter::Filter;
use crate::partition::Partition;

/// What a source wants of one file.
#[derive(Clone, Default)]
pub struct Wanted {
    /// Unless set, the rows have the types of the file.
    pub schema: Option<Arc<RowType>>,
    /// Without a schema: all unless set.
    pub columns: Option<Vec<String>>,
    pub partition: Partition,
    pub filter: Option<Filter>,
    pub chunks: bool,
    pub bad_records: BadRecords,
    /// Counts the values that are rounded to their declared types.
    pub log: Option<Arc<dyn TaskLog>>,
}

impl Wanted {
    /// Returns the declared fields that do not come from the path. If there are none, one that no file has stands in.
    pub fn in_file(&self) -> Option<Arc<RowType>> {
        let fields = self.schema.as_ref()?.fields().iter().filter(|field| !self.partition.has(&field.name));
        RowType::new(fields.map(|field| (field.name.clone(), field.of.clone())))
            .map_or_else(|_| no_fields(), |it| Some(Arc::new(it)))
    }

    /// Returns the declared columns that a file lacks. If its types are known, the paths of nested fields follow.
    pub fn lacking(&self, has: impl Fn(&str) -> bool, stored: Option<&RowType>) -> Vec<String> {
        let names = self.schema.iter().flat_map(|schema| schema.fields()).map(|field| field.name.clone());
        // SQL declares a blank if it only counts rows.
        let mut lacking: Vec<_> = names.filter(|name| name != " " && !has(name) && !self.partition.has(name)).collect();

        if let (Some(declared), Some(stored)) = (&self.schema, stored) {
            for field in declared.fields() {
                if let Some(at) = stored.find(&field.name) {
                    field.of.kind.add_missing_fields(&stored.fields()[at].of.kind, &field.name, &mut lacking);
                }
            }
        }
        lacking
    }
}

/// Returns a schema for rows of which nothing is read.
pub fn no_fields() -> Option<Arc<RowType>> {
    RowType::new([(String::new(), Kind::Boolean.nullable())]).ok().map(Arc::new)
}

pub struct Emitter {
    pub wanted: Wanted,
    /// The declared fields, and those of the partition.
    declared: Option<Arc<RowType>>,
    /// The loaded rows, and whether they have their declared types. If one does not fit, each is converted in its turn.
    loaded: Option<(Chunk, bool)>,
    next: usize,
    record: Vec<u8>,
    /// Whether the last row was set aside.
    pub has_skipped: bool,
}

impl Emitter {
    pub fn new(wanted: Wanted) -> Self {
        let declared = wanted.schema.as_ref().and_then(|schema| {
            let of_path = wanted.partition.row.iter().flat_map(|row| row.schema.fields());
            let fields = schema.fields().iter().chain(of_path.filter(|field| schema.position(&field.name).is_none()));
            RowType::new(fields.map(|field| (field.name.clone(), field.of.clone()))).ok().map(Arc::new)
        });
        Self { wanted, declared, loaded: None, next: 0, record: Vec::new(), has_skipped: false }
    }

    /// Takes the next rows of the file.
    pub fn load(&mut self, stored: Chunk) {
        self.next = 0;
        self.loaded = Some(match self.convert(stored) {
            Ok(converted) => (converted, true),
            Err((stored, _)) => (*stored, false),
        });
    }

    fn convert(&self, stored: Chunk) -> Result<Chunk, (Box<Chunk>, String)> {
        let Some(declared) = &self.declared else { return Ok(stored) };
        let rows = stored.len();
        let of_path = |name: &str| {
            let partition = self.wanted.partition.row.as_ref()?;
            let at = partition.schema.position(name)?;
            let (of, value) = (&partition.schema.fields()[at].of, &partition.rows.children[at]);
            let mut column = Column::new(&of.kind);
            (0..rows).for_each(|_| column.extend(value, 0..1));
            Some((of.clone(), column))
        };
        let converted = stored.convert(declared, Digits::Drop, &of_path)?;

        if let Some(log) = &self.wanted.log {
            for (column, count) in converted.rounded_values() {
                log.count(DataCounter::RoundedValues, &column, count);
            }
        }
        Ok(converted)
    }

    /// Takes all loaded rows, with their declared types.
    pub fn take(&mut self) -> Result<Option<Chunk>, String> {
        match self.loaded.take() {
            Some((stored, false)) => self.convert(stored).map(Some).map_err(|(_, reason)| reason),
            loaded => Ok(loaded.map(|(converted, _)| converted)),
        }
    }

    pub fn is_ready(&self) -> bool {
        self.loaded.as_ref().is_some_and(|(chunk, _)| self.next < chunk.len())
    }

    /// Appends the next record, and returns the number of its rows. `origin` says where the next row is.
    pub fn next(&mut self, out: &mut BatchBuilder, origin: impl FnOnce() -> String) -> Result<usize, ConnectorError> {
        let Some((loaded, is_converted)) = &self.loaded else { return Ok(0) };
        let (row, mut record) = (self.next, std::mem::take(&mut self.record));
        record.clear();
        if self.wanted.chunks && *is_converted && row == 0 && loaded.rows.byte_len() < RECORD_BYTES_MAX as usize * 3 / 4
        {
            loaded.encode(&mut record);
            self.next = loaded.len();
        } else {
            let single = (!is_converted).then(|| self.convert(loaded.slice(row..row + 1))).transpose();
            let (chunk, at) = if let Ok(Some(single)) = &single { (single, 0) } else { (loaded, row) };
            chunk.put_json(at, &mut record);
            self.wanted.partition.add_to(&mut record, |name| chunk.schema.position(name).is_some());
            self.next += 1;
            if let Err((_, reason)) = single {
                return self.set_aside(&record, origin(), &reason).map(|()| 1);
            }
        }
        self.emit(&record, out, origin)?;
        self.record = record;
        Ok(self.next - row)
    }

    pub fn emit(
        &mut self,
        record: &[u8],
        out: &mut BatchBuilder,
        origin: impl FnOnce() -> String,
    ) -> Result<(), ConnectorError> {
        if record.len() > RECORD_BYTES_MAX as usize {
            return self.set_aside(&[], origin(), &format!("its JSON form has more than {RECORD_BYTES_MAX} bytes"));
        }
        self.has_skipped = false;
        out.push(None, None, record);
        Ok(())
    }

    /// Fails, unless the job skips failed records.
    pub fn set_aside(&mut self, json: &[u8], origin: String, reason: &str) -> Result<(), ConnectorError> {
        let error = ConnectorError::Service {
            message: format!("cannot read {origin}: {reason}"),
            remedy: "declare a type that can hold the value, or skip such records (see docs/write/failed-records.md)",
        };
        self.has_skipped = true;
        self.wanted.bad_records.add(json, Some(origin), error)
    }
}
