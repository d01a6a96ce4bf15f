//! Reads the rows of a table, so that they can be compared with their source.

use millrace_connector_api::change_events::tell_from_unavailable;
use millrace_connector_api::{ConnectorError, EachRow};
use millrace_connector_file::file_system::FileSystems;
use millrace_formats::text::label;
use millrace_formats::typed::Field;

use super::catalog::{Catalog, TryError, unusable};
use super::live::{Live, manifests_of, scan};
use super::manifest::DATA;

/// Passes on those of the named fields that the table has. A table that does not exist has no rows.
pub fn read(
    catalog: &mut Catalog,
    systems: &FileSystems,
    name: &str,
    names: &[String],
    mut each: EachRow,
) -> Result<(), ConnectorError> {
    let Some(table) = catalog.retry(name, |catalog| catalog.load(name))? else { return Ok(()) };
    let (schema, _) = table.rows().map_err(|reason| unusable(name, reason))?;
    let fields: Vec<Field> = schema.fields().iter().filter(|field| names.contains(&field.name)).cloned().collect();
    let mapping = table.name_mapping().map_err(|reason| unusable(name, reason))?;
    let labels: Vec<Vec<u8>> = fields.iter().map(|field| label(&field.name)).collect();
    let mut read = || {
        let mut live = Live::default();
        let mut json = Vec::new();
        live.list((name, &table), &manifests_of(name, &table, systems)?, None, systems)?;
        if live.has_equality_deletes() {
            return Err(unusable(name, "it has equality deletes: compact it with another engine").into());
        }
        live.apply_deletes(name, systems)?;
        for file in live.files().filter(|file| file.content == DATA) {
            let deleted = live.deleted(&file.file.path);
            scan(systems, (name, &file.file, &file.format), &fields, &mapping, |first, chunk| {
                for row in (0..chunk.len()).filter(|row| deleted.is_none_or(|it| !it.contains(first + *row as u64))) {
                    json.clear();
                    for (at, (field, label)) in fields.iter().zip(&labels).enumerate() {
                        json.push(if at == 0 { b'{' } else { b',' });
                        json.extend_from_slice(label);
                        let start = json.len();
                        chunk.get(at, row).put_json(&field.of.kind, &mut json);
                        tell_from_unavailable(&mut json, start);
                    }
                    json.push(b'}');
                    each(&json);
                }
            })?;
        }
        Ok(())
    };
    read().map_err(|failure| match failure {
        TryError::Retryable(reason) => catalog.failed(name, &reason),
        TryError::Final(error) => error,
    })
}
