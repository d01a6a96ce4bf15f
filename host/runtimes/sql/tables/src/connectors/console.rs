//! The connectors `print` and `blackhole`, which take any change.

use millrace::batch::BatchWriter;
use millrace::graph::Format;
use sql_scalar::{Row, Settings, Type, Value};

use super::access::Access;
use crate::encoder::sink_of;
use crate::native::Native;
use crate::options::Options;
use crate::table::{ChangelogMode, Encoder, Sink, TableError};
use crate::text::cast_to_string;

pub fn blackhole(options: &Options<'_>, _: &Settings) -> Result<Access, TableError> {
    let endpoint = Native::new("discard").endpoint(Format::Raw, ChangelogMode::Retract, "");
    Ok(Access { sink: Ok(Sink { endpoint, encoder: None, warning: None, for_updates: None }), ..Access::none(options) })
}

pub fn print(options: &Options<'_>, settings: &Settings) -> Result<Access, TableError> {
    options.ignore(&["standard-error"]);
    let encoder = Print {
        prefix: options.text("print-identifier").map_or_else(String::new, |name| format!("{name}> ")),
        types: options.table.columns.iter().map(|column| column.ty.clone()).collect(),
        settings: settings.clone(),
    };
    let endpoint = Native::new("print").endpoint(Format::Raw, ChangelogMode::Retract, "");
    Ok(Access { sink: Ok(sink_of(endpoint, encoder)), ..Access::none(options) })
}

#[derive(Clone)]
struct Print {
    prefix: String,
    types: Vec<Type>,
    settings: Settings,
}

impl Encoder for Print {
    fn encode(&mut self, change: [Option<Row<'_>>; 2], out: &mut BatchWriter) -> millrace::Result<()> {
        let kinds = if change.iter().all(Option::is_some) { ["-U", "+U"] } else { ["-D", "+I"] };
        for (kind, row) in kinds.into_iter().zip(change) {
            let Some(row) = row else { continue };
            let texts = row.values().zip(&self.types).map(|(value, ty)| match value {
                Value::Null => "null".to_owned(),
                Value::Bool(truth) => truth.to_string(),
                _ => cast_to_string(&value, ty, &self.settings),
            });
            out.row(0, &[], format!("{}{kind}[{}]", self.prefix, texts.collect::<Vec<_>>().join(", ")).as_bytes());
        }
        Ok(())
    }
}
