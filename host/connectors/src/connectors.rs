//! The list of all connectors, each in a module of its own.
//!
//! To add a connector, write two types and list both here. The first declares the options, and its doc comments become
//! the manual. The second holds the parsed options and implements [`SourceConnector`], [`SinkConnector`] or
//! [`OperatorConnector`]. No other code knows connectors by name.

mod datagen;
mod file;
mod http;
mod http_poll;
mod kafka;
mod rows;
mod stream;

use crate::connector::{OperatorConnector, SinkConnector, SourceConnector};
use crate::entry::Entry;

/// The sources, in the order of the manual.
pub const SOURCES: &[Entry<dyn SourceConnector>] = &[
    Entry::new::<datagen::Options>("datagen", |options| Ok(Box::new(datagen::Datagen::parse(options)?))),
    Entry::new::<file::FileSourceOptions>("file", |options| Ok(Box::new(file::FileSourcePlan::parse(options)?))),
    Entry::new::<http_poll::Options>("http-poll", |options| Ok(Box::new(http_poll::Options::parse(options)?))),
    Entry::new::<kafka::SourceOptions>("kafka", |options| Ok(Box::new(kafka::KafkaSource::parse(options)?))),
    Entry::new::<stream::SourceOptions>("stream", |options| Ok(Box::new(stream::StreamSource::parse(options)?))),
];

pub const OPERATORS: &[Entry<dyn OperatorConnector>] =
    &[Entry::new::<http::Options>("http-lookup", |options| Ok(Box::new(http::HttpLookupPlan::parse(options)?)))];

pub const SINKS: &[Entry<dyn SinkConnector>] = &[
    Entry::new::<rows::CollectOptions>("collect", |options| Ok(Box::new(rows::CollectOptions::parse(options)?))),
    Entry::new::<rows::DiscardOptions>("discard", |options| Ok(Box::new(rows::DiscardOptions::parse(options)?))),
    Entry::new::<file::FileSinkOptions>("file", |options| Ok(Box::new(file::FileSinkPlan::parse(options)?))),
    Entry::new::<kafka::SinkOptions>("kafka", |options| Ok(Box::new(kafka::KafkaSink::parse(options)?))),
    Entry::new::<rows::PrintOptions>("print", |options| Ok(Box::new(rows::PrintOptions::parse(options)?))),
    Entry::new::<stream::SinkOptions>("stream", |options| Ok(Box::new(stream::StreamSink::parse(options)?))),
];
