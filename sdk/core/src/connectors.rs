//! Adds the sources, sinks and look-ups of a plan. A test on a cluster replaces sources and sinks by folders.

use std::collections::BTreeMap;

use millrace::{
    CsvFields, Data, Decode, DiscardSink, Encode, Environment, Error, Fields, LongCounter, NativeOperator, NativeSink,
    NativeSource, Raw, Result, SinkHandle, Stream,
};
use millrace_inspect::tags::plain;
use serde_json::Value;

use crate::formats::{Bytes, Csv, JsonText, Text, bytes_of, from_base64, row_of, to_base64};
use crate::json::Json;
use crate::kafka::{self, Whole};
use crate::plan::{Described, Part, Parts, Records};
use crate::settings::{Folders, ROWS_READ, Test};
use crate::test_table::TestTable;

pub const HTTP_LOOKUP: &str = "http-lookup";

/// A connector of the host.
pub struct Connector<'a> {
    pub name: String,
    pub options: BTreeMap<String, Value>,
    pub described: &'a Described,
    pub test: Option<&'a Test>,
}

impl Connector<'_> {
    /// The name that users and tests know it by.
    fn shown(&self) -> &str {
        // All of an application's own connectors would have one name.
        let uid = self.described.uid.as_ref().filter(|_| self.name == millrace::custom::CONNECTOR);
        self.described.name.as_ref().or(uid).unwrap_or(&self.name)
    }

    fn folders(&self) -> Option<&Folders> {
        self.test?.folders.as_ref()
    }

    fn refuse(&self, records: Records) -> Error {
        Error::msg(format_args!("the connector '{}' does not take records of the format {records:?}", self.name))
    }

    pub fn source(mut self, env: &Environment, records: Records) -> Result<Stream<Json>> {
        match records {
            Records::Text => self.read::<Json, Text>(env),
            Records::Json => self.read::<Json, JsonText>(env),
            Records::Bytes => self.read::<Json, Bytes>(env),
            Records::Csv | Records::Fields => {
                let names = self.options.get("columns").and_then(Value::as_array).into_iter().flatten();
                let names: Vec<String> = names.filter_map(|name| name.as_str().map(str::to_owned)).collect();
                Ok(self.read::<Fields, CsvFields>(env)?.map(move |row| row_of(&names, &row)).name("Columns"))
            }
            Records::Kafka(Parts { key, value }) => {
                self.options.insert("fields".to_owned(), kafka::READ[..].into());
                match key {
                    Part::Text => self.read_whole::<Text>(env, value),
                    Part::Json => self.read_whole::<JsonText>(env, value),
                    Part::Bytes => self.read_whole::<Bytes>(env, value),
                }
            }
            Records::Msgpack => Err(self.refuse(records)),
        }
    }

    fn read_whole<K: Decode<Json>>(&self, env: &Environment, value: Part) -> Result<Stream<Json>> {
        match value {
            Part::Text => self.read::<Json, Whole<K, Text>>(env),
            Part::Json => self.read::<Json, Whole<K, JsonText>>(env),
            Part::Bytes => self.read::<Json, Whole<K, Bytes>>(env),
        }
    }

    fn read<T: Data, D: Decode<T>>(&self, env: &Environment) -> Result<Stream<T>> {
        if let Some(folders) = self.folders() {
            return self.read_folder(env, folders, D::decode);
        }
        let source = NativeSource::<T, D>::new(self.name.clone());
        let source = self.options.iter().fold(source, |source, (name, value)| source.option(name, value.clone()));
        Ok(self.described.apply(env.from_source(source, self.shown())))
    }

    fn read_folder<T: Data>(
        &self,
        env: &Environment,
        folders: &Folders,
        decode: fn(&[u8]) -> Result<T, millrace::data::DecodeError>,
    ) -> Result<Stream<T>> {
        let name = self.shown();
        let folder =
            folders.sources.get(name).ok_or_else(|| Error::msg(format_args!("the source '{name}' has no input")))?;
        let mut source = NativeSource::<String, Raw>::new("file").option("paths", vec![folder.clone()]);
        if folders.are_monitored {
            source = source.option("monitor-interval", "20 ms");
        }
        Ok(self.described.apply(env.from_source(source, name)).process(move |line, context| {
            context.accumulator::<LongCounter>(ROWS_READ)?.add(1);
            context.collect(decode(&from_base64(&line)?)?);
            Ok(())
        }))
    }

    pub fn sink(mut self, stream: &Stream<Json>, records: Records) -> Result<()> {
        let has_topic = !self.options.contains_key("topic");
        let row = move |record: &str| match records {
            Records::Kafka(formats) => kafka::row(record, formats, has_topic),
            _ => kafka::row_of_list(record),
        };
        let mut handle = match records {
            // A test gets rows as text.
            Records::Bytes if self.test.is_some() => self.write::<Json, Text>(
                &stream.try_map(|record| bytes_of(&record).map(|bytes| to_base64(&bytes))).keeping_partitions(),
            ),
            Records::Kafka(_) | Records::Fields if self.test.is_some() => {
                let checked = move |record: Json| row(&record).and_then(|_| Ok(plain(&record)?.into_owned()));
                self.write::<String, Raw>(&stream.try_map(checked).keeping_partitions())
            }
            Records::Text | Records::Bytes => self.write::<Json, Text>(stream),
            Records::Json => self.write::<Json, JsonText>(stream),
            Records::Csv => self.write::<Json, Csv>(stream),
            Records::Kafka(_) | Records::Fields => {
                if records != Records::Fields {
                    let fields = &kafka::WRITTEN[..kafka::WRITTEN.len() - usize::from(!has_topic)];
                    self.options.insert("fields".to_owned(), fields.into());
                }
                self.write::<Vec<u8>, kafka::Joined>(
                    &stream.try_map(move |record| row(&record)).name("Fields").keeping_partitions(),
                )
            }
            Records::Msgpack => return Err(self.refuse(records)),
        };
        if let Some(uid) = &self.described.uid {
            handle = handle.uid(uid);
        }
        if let Some(parallelism) = self.described.parallelism {
            handle.set_parallelism(parallelism);
        }
        Ok(())
    }

    fn write<T: Data, E: Encode<T>>(&self, stream: &Stream<T>) -> SinkHandle {
        let name = self.shown();
        if let Some(folders) = self.folders() {
            let lines = in_base64(stream, E::encode);
            let Some(folder) = folders.sinks.get(name) else { return lines.sink_to(DiscardSink::new(), name) };
            return lines.sink_to(NativeSink::<Raw>::new("file").option("path", folder.clone()), name);
        }
        let sink = NativeSink::<E>::new(self.name.clone());
        stream.sink_to(self.options.iter().fold(sink, |sink, (name, value)| sink.option(name, value.clone())), name)
    }

    /// Returns a stream of `{"input", "status", "body"}` for HTTP, and of `{"input", "rows"}` for a table.
    pub fn lookup(mut self, stream: &Stream<Json>, records: Records) -> Result<Stream<Json>> {
        if let Some(rows) = self.test.and_then(|test| test.tables.get(self.shown())) {
            let table = TestTable::new(rows.clone(), &self.options);
            return Ok(self.described.apply(stream.try_map(move |record| table.look_up(&record))));
        }
        match records {
            Records::Text => Ok(self.look_up::<Text>(stream)),
            Records::Json => {
                if self.name == HTTP_LOOKUP {
                    self.options.insert("format".to_owned(), "json".into());
                }
                Ok(self.look_up::<JsonText>(stream))
            }
            _ => Err(self.refuse(records)),
        }
    }

    fn look_up<E: Encode<Json>>(&self, stream: &Stream<Json>) -> Stream<Json> {
        let operator = NativeOperator::<E>::new(self.name.clone());
        let operator =
            self.options.iter().fold(operator, |operator, (name, value)| operator.option(name, value.clone()));
        self.described.apply(operator.add_to::<Json, Json, JsonText>(stream, self.shown()))
    }
}

fn in_base64<T: Data>(stream: &Stream<T>, encode: fn(&T, &mut Vec<u8>) -> Result<()>) -> Stream<String> {
    stream
        .try_map(move |record| {
            let mut row = Vec::new();
            encode(&record, &mut row).map(|()| to_base64(&row))
        })
        .keeping_partitions()
}
