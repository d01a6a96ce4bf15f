//! The small connectors: generated rows, HTTP, the cluster's own streams and tables, and sinks for the client.

mod datagen;
mod http;
mod http_poll;
mod rows;
mod stream;
mod table;

use millrace_connector_api::{Connectors, Entry};

/// The connectors of this crate.
pub const CONNECTORS: Connectors = Connectors {
    sources: &[
        Entry::new::<datagen::Options>("datagen", |options| Ok(Box::new(datagen::Datagen::parse(options)?))),
        Entry::new::<http_poll::Options>("http-poll", |options| Ok(Box::new(http_poll::Options::parse(options)?))),
        Entry::new::<stream::SourceOptions>("stream", |options| Ok(Box::new(stream::StreamSource::parse(options)?))),
    ],
    operators: &[Entry::new::<http::Options>("http-lookup", |options| {
        Ok(Box::new(http::HttpLookupPlan::parse(options)?))
    })],
    sinks: &[
        Entry::new::<rows::CollectOptions>("collect", |text| rows::parse::<rows::CollectOptions>("collect", text)),
        Entry::new::<rows::DiscardOptions>("discard", |text| rows::parse::<rows::DiscardOptions>("discard", text)),
        Entry::new::<rows::PrintOptions>("print", |text| rows::parse::<rows::PrintOptions>("print", text)),
        Entry::new::<stream::SinkOptions>("stream", |options| Ok(Box::new(stream::StreamSink::parse(options)?))),
        Entry::new::<table::Options>("table", |options| Ok(Box::new(table::TableSink::parse(options)?))),
    ],
};
