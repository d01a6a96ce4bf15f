//! The connectors `http-poll`, `http` for look-ups, and `webhook`.

use millrace::graph::Format;
use sql_scalar::Settings;

use super::access::{Access, message_payload, plain_sink, source_mode};
use super::lookup::{Service, remote};
use crate::decoder;
use crate::layout::Layout;
use crate::metadata::{self, Direction, INSTANT, Origin};
use crate::native::{FAIL_OR_SKIP, Kind, Mapping, Native};
use crate::options::{Options, did_you_mean};
use crate::payload::{Codec, Payload, json_dialect};
use crate::table::{Endpoint, Table, TableError};

const POLL: &[Mapping<'_>] = &[("interval", "interval", Kind::Duration), ("body-max", "body-max", Kind::Size)];

const LOOKUP: &[Mapping<'_>] = &[
    ("lookup.capacity", "capacity", Kind::Number),
    ("lookup.timeout", "timeout-ms", Kind::Duration),
    ("lookup.max-retries", "retries", Kind::Number),
    ("body-max", "body-max", Kind::Size),
];

const WEBHOOK: &[Mapping<'_>] = &[
    ("sink.batch", "batch", Kind::Number),
    ("sink.id-field", "id-field", Kind::Text),
    ("sink.rejected", "rejected", FAIL_OR_SKIP),
];

fn service(connector: &'static str, options: &Options<'_>, mappings: &[Mapping<'_>]) -> Result<Native, TableError> {
    let mut native = Native::new(connector);
    native.set("url", options.required("url")?);
    native.copy_table(options, "headers");
    native.copy(options, mappings)?;
    Ok(native)
}

pub fn poll(options: &Options<'_>, settings: &Settings) -> Result<Access, TableError> {
    let table = options.table;
    let mut native = service("http-poll", options, POLL)?;
    native.copy_tls(options, "tls")?;
    options.choice("format", &["json", "raw"])?;
    let payload = message_payload(options)?;
    let endpoint = Endpoint {
        is_single: true,
        ..native.endpoint(Format::Raw, source_mode(options, &payload.codec)?, &table.name)
    };
    let metadata = metadata::resolve(table, &[("timestamp", INSTANT, Origin::Timestamp)], Direction::Read, settings)?;
    let source = decoder::source(table, endpoint, false, Layout { metadata, ..Layout::plain(payload) });
    Ok(Access { source, ..Access::none(options) })
}

pub fn webhook(options: &Options<'_>, _: &Settings) -> Result<Access, TableError> {
    let native = service("webhook", options, WEBHOOK)?;
    let sink = plain_sink(options.table, &native, &options.table.name, message_payload(options)?);
    Ok(Access { sink, ..Access::none(options) })
}

pub fn lookup(options: &Options<'_>, _: &Settings) -> Result<Access, TableError> {
    metadata::refuse_all(options.table, Direction::Read)?;
    let mut native = service("http-lookup", options, LOOKUP)?;
    native.copy_tls(options, "tls")?;
    native.set("format", "json");
    options.choice("format", &["json"])?;
    options.choice("lookup-method", &["GET"])?;
    let dialect = json_dialect(options, "json.")?;
    let payload = Payload::without(options.table, Codec::Json(dialect), &[])?;
    let mut url = options.required("url")?.to_owned();
    let mut in_url = placeholders(&url, &payload.names())?;
    let lookup = move |table: &Table, keys: &[usize], needed: &[usize]| {
        if let Some(unknown) = in_url.iter().find(|at| !keys.contains(at)) {
            let name = &table.columns[*unknown].name;
            return Err(TableError::at(
                "url",
                format!("the URL contains {{{name}}}, so the lookup join needs an equality condition on `{name}`"),
            ));
        }
        if in_url.is_empty() {
            for name in keys.iter().map(|at| &table.columns[*at].name) {
                url = format!("{url}{}{name}={{{name}}}", if url.contains('?') { '&' } else { '?' });
            }
            native.set("url", url);
            in_url = keys.to_vec();
        }
        Ok(remote(table, keys, needed, payload, &native, Service::Http { dialect, in_url }))
    };
    let refusal = TableError::at(
        "connector",
        "an 'http' table supports only lookup joins (JOIN … FOR SYSTEM_TIME AS OF); read a URL with the connector \
         'http-poll', and write to one with 'webhook'",
    );
    Ok(Access { source: Err(refusal.clone()), sink: Err(refusal), lookup: Some(Box::new(lookup)) })
}

/// Returns the columns that a URL names in braces.
fn placeholders(url: &str, columns: &[&str]) -> Result<Vec<usize>, TableError> {
    if url.contains("${secret:") {
        return Err(TableError::at(
            "url",
            "the URL of a lookup table cannot contain a secret; send the secret in a 'headers.*' option",
        ));
    }
    let position = |rest: &str| {
        let name = rest.split('}').next().unwrap_or_default();
        columns.iter().position(|column| *column == name).ok_or_else(|| {
            TableError::at(
                "url",
                format!("the URL has {{{name}}}, which is not a column{}", did_you_mean(name, columns)),
            )
        })
    };
    url.split('{').skip(1).map(position).collect()
}
