//! The connectors whose records are messages: `stream`, `mqtt`, `nats`, and a bundle's own.

use std::rc::Rc;

use millrace::graph::Format;
use serde_json::Value as Json;
use sql_scalar::{Settings, Type};

use super::access::{Access, message_payload, plain_sink, source_mode};
use crate::decoder;
use crate::layout::{Envelope, Layout};
use crate::metadata::{self, Direction, INSTANT, Offer, Origin};
use crate::native::{FAIL_OR_SKIP, Kind, Mapping, Native};
use crate::options::Options;
use crate::table::{Endpoint, TableError};

const LOST: Mapping<'_> = ("scan.lost-messages", "lost-messages", FAIL_OR_SKIP);

/// A connector with one split.
struct Channel<'a> {
    source: Native,
    sink: Native,
    data: &'a str,
    is_bounded: bool,
    offers: &'a [Offer],
}

impl Channel<'_> {
    fn access(mut self, options: &Options<'_>, settings: &Settings) -> Result<Access, TableError> {
        let table = options.table;
        let payload = message_payload(options)?;
        let metadata = metadata::resolve(table, self.offers, Direction::Read, settings)?;
        let mut layout = Layout { metadata, ..Layout::plain(payload.clone()) };
        let mut edge = Format::Raw;
        if layout.metadata.iter().any(|column| matches!(column.origin, Origin::Envelope(_))) {
            self.source.set("envelope", true);
            layout.envelope = Envelope::Json("payload");
            edge = Format::Json;
        }
        let endpoint = Endpoint {
            is_single: true,
            ..self.source.endpoint(edge, source_mode(options, &payload.codec)?, self.data)
        };
        let source = decoder::source(table, endpoint, self.is_bounded, layout);
        Ok(Access { source, sink: plain_sink(table, &self.sink, self.data, payload), lookup: None })
    }
}

/// Copies Kafka's options for the start and the end. Returns whether the source ends.
fn copy_range(options: &Options<'_>, source: &mut Native) -> Result<bool, TableError> {
    if let Some(mode) = options.choice("scan.startup.mode", &["earliest-offset", "latest-offset"])? {
        source.set("start", mode.trim_end_matches("-offset"));
    }
    let is_bounded = options.choice("scan.bounded.mode", &["unbounded", "latest-offset"])? == Some("latest-offset");
    source.set("bounded", is_bounded);
    Ok(is_bounded)
}

fn broker(connector: &'static str, options: &Options<'_>) -> Result<Native, TableError> {
    let mut native = Native::new(connector);
    native.set("url", options.required("url")?);
    native.copy(options, &[("username", "user", Kind::Text), ("password", "password", Kind::Secret)])?;
    native.copy_tls(options, "tls")?;
    Ok(native)
}

fn member(name: &'static str, ty: Type) -> Offer {
    (name, ty, Origin::Envelope(name.to_owned()))
}

pub fn stream(options: &Options<'_>, settings: &Settings) -> Result<Access, TableError> {
    let data = options.required("stream")?;
    let mut sink = Native::new("stream");
    sink.set("name", data);
    let mut source = sink.clone();
    let is_bounded = copy_range(options, &mut source)?;
    source.copy(options, &[LOST])?;
    if let Some(offset) = options.number::<u64>("scan.startup.offset")? {
        options.refuse("scan.startup.mode", "contradicts 'scan.startup.offset'; remove one of them")?;
        source.set("start", offset);
    }
    Channel { source, sink, data, is_bounded, offers: &[("timestamp", INSTANT, Origin::Timestamp)] }
        .access(options, settings)
}

pub fn mqtt(options: &Options<'_>, settings: &Settings) -> Result<Access, TableError> {
    let data = options.required("topic")?;
    let mut sink = broker("mqtt", options)?;
    sink.copy(
        options,
        &[("client-id", "client-id", Kind::Text), ("version", "version", Kind::Choice(&["5", "3.1.1"]))],
    )?;
    let mut source = sink.clone();
    source.copy(
        options,
        &[
            ("topic", "topics", Kind::List),
            ("scan.session-expiry", "session-expiry", Kind::Duration),
            ("scan.other-topics", "other-topics", Kind::Flag),
            LOST,
        ],
    )?;
    sink.copy(options, &[("topic", "topic", Kind::Text), ("sink.retain", "retain", Kind::Flag)])?;
    let offers = &[member("topic", Type::STRING), member("retain", Type::Boolean)];
    let mut access = Channel { source, sink, data, is_bounded: false, offers }.access(options, settings)?;
    access.source = options.required("client-id").and(access.source);
    if data.contains([';', '+', '#']) {
        access.sink = Err(options.invalid("topic", "one topic without wildcards if the table is written"));
    }
    Ok(access)
}

pub fn nats(options: &Options<'_>, settings: &Settings) -> Result<Access, TableError> {
    let mut sink = broker("nats", options)?;
    sink.copy(options, &[("subject", "subject", Kind::Text)])?;
    let mut source = sink.clone();
    source.copy(options, &[("stream", "stream", Kind::Text), LOST])?;
    sink.copy(options, &[("sink.id-field", "id-field", Kind::Text)])?;
    let is_bounded = copy_range(options, &mut source)?;
    let data = &["stream", "subject"].map(|key| options.text(key).unwrap_or_default()).join(" ");
    let offers = &[
        member("subject", Type::STRING),
        member("sequence", Type::BigInt),
        member("timestamp", INSTANT),
        member("headers", Type::Map(Rc::new(Type::STRING), Rc::new(Type::STRING))),
    ];
    let Access { source, sink, lookup } =
        Channel { source, sink, data, is_bounded, offers }.access(options, settings)?;
    Ok(Access { source: options.required("stream").and(source), sink: options.required("subject").and(sink), lookup })
}

pub fn guest(options: &Options<'_>, _: &Settings) -> Result<Access, TableError> {
    let table = options.table;
    metadata::refuse_all(table, Direction::Read)?;
    let data = format!("{}.{} {}", options.required("component")?, options.required("name")?, table.name);
    let mut sink = Native::new("guest");
    sink.copy(
        options,
        &[("component", "component", Kind::Text), ("name", "name", Kind::Text), ("secrets", "secrets", Kind::List)],
    )?;
    let parse = |text| serde_json::from_str(text).ok().filter(Json::is_object);
    if let Some(object) = options.parsed("options", "a JSON object", parse)? {
        sink.set("options", object);
    }
    sink.copy_table(options, "options");
    let mut source = sink.clone();
    source.copy(
        options,
        &[("scan.bounded", "bounded", Kind::Flag), ("scan.discovery-interval", "discovery-interval", Kind::Duration)],
    )?;
    let payload = message_payload(options)?;
    let endpoint = source.endpoint(payload.codec.edge_format(), source_mode(options, &payload.codec)?, &data);
    let source = decoder::source(table, endpoint, options.is_on("scan.bounded")?, Layout::plain(payload.clone()));
    Ok(Access { source, sink: plain_sink(table, &sink, &data, payload), lookup: None })
}
