//! Builds the options of the host's connectors from those of a table.

use std::rc::Rc;

use millrace::graph::{Format, NativeConnector};
use serde_json::{Map, Value as Json};
use sql_scalar::Expr;

use crate::options::Options;
use crate::table::{ChangelogMode, Endpoint, Source, TableError};
use crate::units;

/// How the text of an option is read.
#[derive(Clone, Copy)]
pub enum Kind {
    Text,
    Secret,
    Flag,
    Number,
    Duration,
    Size,
    List,
    Choice(&'static [&'static str]),
}

pub const FAIL_OR_SKIP: Kind = Kind::Choice(&["fail", "skip"]);

/// A table's option, the host's name for it, and its kind.
pub type Mapping<'a> = (&'a str, &'a str, Kind);

#[derive(Clone)]
pub struct Native {
    connector: &'static str,
    options: Json,
}

impl Native {
    pub fn new(connector: &'static str) -> Self {
        Self { connector, options: Json::Object(Map::new()) }
    }

    /// Returns the same options for another connector.
    pub fn renamed(&self, connector: &'static str) -> Self {
        Self { connector, options: self.options.clone() }
    }

    /// Dots in `path` lead into tables.
    fn slot(&mut self, path: &str) -> &mut Json {
        path.split('.').fold(&mut self.options, |table, name| &mut table[name])
    }

    pub fn text(&self, path: &str) -> Option<&str> {
        path.split('.').fold(&self.options, |table, name| &table[name]).as_str()
    }

    pub fn set(&mut self, path: &str, value: impl Into<Json>) {
        *self.slot(path) = value.into();
    }

    /// Sets an entry of a table, whose name may have dots.
    pub fn set_entry(&mut self, table: &str, name: &str, value: &str) {
        self.slot(table)[name] = value.into();
    }

    /// Copies those of the options that are given.
    pub fn copy(&mut self, options: &Options<'_>, mappings: &[Mapping<'_>]) -> Result<(), TableError> {
        for (key, path, kind) in mappings {
            let value = match kind {
                Kind::Text => options.text(key).map(Json::from),
                Kind::Secret => secret(options, key)?.map(Json::from),
                Kind::Flag => options.flag(key)?.map(Json::from),
                Kind::Number => options.number::<u64>(key)?.map(Json::from),
                Kind::Duration => options.duration_ms(key)?.map(Json::from),
                Kind::Size => options.parsed(key, "a size such as '128MB'", units::size_bytes)?.map(Json::from),
                Kind::List => options.list(key).map(Json::from),
                Kind::Choice(words) => options.choice(key, words)?.map(Json::from),
            };
            if let Some(value) = value {
                self.set(path, value);
            }
        }
        Ok(())
    }

    /// Copies all options `TABLE.*`, which the host checks.
    pub fn copy_table(&mut self, options: &Options<'_>, table: &str) {
        for (name, value) in options.below(&format!("{table}.")) {
            self.set_entry(table, name, value);
        }
    }

    pub fn copy_tls(&mut self, options: &Options<'_>, table: &str) -> Result<(), TableError> {
        let names = [
            ("authorities", Kind::Text),
            ("authorities-password", Kind::Secret),
            ("accept-any-name", Kind::Flag),
            ("certificate", Kind::Text),
            ("password", Kind::Secret),
            ("key", Kind::Text),
            ("key-password", Kind::Secret),
        ];
        names.into_iter().try_for_each(|(name, kind)| {
            let key = format!("{table}.{name}");
            self.copy(options, &[(&key, &key, kind)])
        })
    }

    pub fn connector(&self) -> NativeConnector {
        NativeConnector { connector: self.connector.to_owned(), options: self.options.to_string() }
    }

    /// `data` names what is read or written.
    pub fn endpoint(&self, format: Format, mode: ChangelogMode, data: &str) -> Endpoint {
        let is_at_least_once =
            matches!(self.connector, "mqtt" | "nats" | "webhook") || self.text("guarantee") == Some("at-least-once");
        let identity = format!("{} {data}", self.connector);
        Endpoint {
            connector: self.connector(),
            format,
            mode,
            identity,
            is_single: false,
            is_at_least_once,
            is_unchecked: false,
        }
    }
}

impl Source {
    pub(crate) fn projected(
        self,
        native: Native,
        narrow: impl Fn(&mut Native, &[bool], &[Vec<Expr>]) + 'static,
    ) -> Self {
        let projection = move |needed: &[bool], uses: &[Vec<Expr>]| {
            let mut native = native.clone();
            narrow(&mut native, needed, uses);
            native.connector()
        };
        let connector = projection(&[], &[Vec::new()]);
        Self { endpoint: Endpoint { connector, ..self.endpoint }, projection: Some(Rc::new(projection)), ..self }
    }
}

fn secret<'a>(options: &Options<'a>, key: &str) -> Result<Option<&'a str>, TableError> {
    match options.text(key) {
        Some(text) if !(text.starts_with("${secret:") && text.ends_with('}')) => Err(TableError::at(
            key,
            format!(
                "the option '{key}' has to name a secret: write '${{secret:NAME}}', and store the value with \
                 `millrace secret set NAME` or in the cluster's environment variable MILLRACE_SECRET_NAME"
            ),
        )),
        text => Ok(text),
    }
}
