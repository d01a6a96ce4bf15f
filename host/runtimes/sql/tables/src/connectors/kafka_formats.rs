//! The formats of Kafka's keys and values. The host converts those with schemas to and from JSON.

use crate::avro_schema;
use crate::dialect::Dialect;
use crate::metadata::Direction;
use crate::native::{Kind, Native};
use crate::options::Options;
use crate::payload::{Codec, Payload};
use crate::table::TableError;

/// A key or a value.
#[derive(Clone)]
pub struct Part {
    /// What stands before the format's name in its options.
    pub scope: &'static str,
    pub format: &'static str,
    pub payload: Payload,
}

impl Part {
    pub fn codec(options: &Options<'_>, scope: &str, format: &str) -> Result<Codec, TableError> {
        if format != "avro" {
            return Codec::from_options(options, scope, format);
        }
        options.choice(&format!("{scope}avro.encoding"), &["binary"])?;
        // The two mappings differ only in the names of the logical types.
        options.flag(&format!("{scope}avro.timestamp_mapping.legacy"))?;
        Ok(Codec::Json(Dialect::TYPED))
    }

    /// Returns whether the host decodes or encodes it. Only the host can pass an event on to another topic.
    pub fn is_for_host(&self, options: &Options<'_>) -> bool {
        match self.format {
            "debezium-json" => options.text("scan.dead-letter-topic").is_some(),
            format => !matches!(format, "json" | "csv" | "raw"),
        }
    }

    /// Declares the types from or to which the host converts the values of a schema. `further` are more fields.
    pub fn declare(&self, needed: &[bool], further: &str, native: &mut Native) {
        let prefix = if self.scope == "key." { "key-" } else { "" };
        let format = native.text(&format!("{prefix}format")).unwrap_or_default();
        let has_types = format.contains("avro") || format == "debezium-json";
        if let Some(fields) = self.payload.row_type(needed).filter(|_| has_types) {
            native.set(&format!("{prefix}row-type"), fields + further);
        }
    }

    pub fn configure(
        &self,
        options: &Options<'_>,
        direction: Direction,
        native: &mut Native,
    ) -> Result<(), TableError> {
        if !self.is_for_host(options) {
            return Ok(());
        }
        let is_key = self.scope == "key.";
        let own = |name: &str| format!("{}{}.{name}", self.scope, self.format);
        let host = |name: &str| format!("{}{name}", if is_key { "key-" } else { "" });
        let is_written = direction == Direction::Write;
        if !is_written {
            native.set(&host("format"), self.format);
            if !is_key {
                native.set("decimal-strings", self.format != "json-confluent");
            }
        } else if self.format != "debezium-json" {
            native.set(&host("format"), self.format.trim_start_matches("debezium-"));
        }
        if self.format == "avro" {
            native.set(
                &host("schema"),
                options.text(&own("schema")).map_or_else(|| self.exact_schema(options), |text| Ok(text.to_owned()))?,
            );
        }
        if !self.format.ends_with("-confluent") {
            return Ok(());
        }
        let url = options.text(&own("schema-registry.url")).map_or_else(|| options.required(&own("url")), Ok)?;
        if native.text("schema-registry.url").is_some_and(|other| other != url) {
            return Err(TableError::at(
                &own("url"),
                "keys and values must use the same schema registry; set both 'url' options to the same value",
            ));
        }
        native.set("schema-registry.url", url);
        for group in ["basic-auth.", "bearer-auth.", "ssl.", "properties."] {
            for (name, value) in options.below(&own(group)) {
                native.set_entry(
                    "schema-registry",
                    &format!("{}{name}", group.trim_start_matches("properties.")),
                    value,
                );
            }
        }
        if is_written {
            native.copy(
                options,
                &[(&own("subject"), &host("subject"), Kind::Text), (&own("message"), &host("message"), Kind::Text)],
            )?;
            // Without a schema, the sink still works if the subject has one.
            let derived =
                || avro_schema::derive(options.table, &self.payload).ok().filter(|_| self.format.contains("avro"));
            if let Some(schema) = options.text(&own("schema")).map(str::to_owned).or_else(derived) {
                native.set(&host("schema"), schema);
            }
        }
        Ok(())
    }

    /// Values of the format `avro` do not name their schema, so it has to be exactly the writer's.
    fn exact_schema(&self, options: &Options<'_>) -> Result<String, TableError> {
        let table = options.table;
        let derived = match self.payload.positions.iter().find(|at| table.with_required_parts.contains(at)) {
            Some(at) => Err(format!("the column `{}` has nested types that are NOT NULL", table.columns[*at].name)),
            None => avro_schema::derive(table, &self.payload),
        };
        derived.map_err(|reason| {
            let scope = self.scope;
            TableError::at(
                &format!("{scope}format"),
                format!("{reason}; specify the schema in the WITH option '{scope}avro.schema'"),
            )
        })
    }
}
