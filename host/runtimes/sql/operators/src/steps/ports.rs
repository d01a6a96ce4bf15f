//! The steps that write changes to the ports of a node.

use std::rc::Rc;

use millrace::batch::BatchWriter;
use millrace::host::Host;
use millrace::{Error, Result, raw};
use sql_scalar::{Column, Row};
use sql_tables::Encoder;

use super::changes::{Changes, End, Receiver, Rows, are_equal};
use crate::aggregates::Combiner;
use crate::codec::{encode_change, encode_keyed_inserts, encode_row};
use crate::remote::Messages;
use crate::skipping::Skipper;

pub(super) enum Encoding {
    Keyed(Option<Box<Combiner>>),
    /// Without keys. With `marks_end`, an empty record follows the last change.
    Plain {
        marks_end: bool,
    },
    Sink {
        encoder: Option<Box<dyn Encoder>>,
        required: Vec<(usize, String)>,
    },
    Request {
        messages: Messages,
        is_lookup: bool,
    },
}

pub(super) struct Port {
    pub host: Rc<dyn Host>,
    pub node: u32,
    pub port: u32,
    /// An update that changes one of these columns becomes a delete and an insert.
    pub key: Vec<usize>,
    pub encoding: Encoding,
    pub passes_unchanged: bool,
    pub skipper: Skipper,
    pub writer: BatchWriter,
    pub batch_bytes: usize,
}

impl Port {
    #[inline(always)]
    fn write(&mut self, columns: &[Column], key: &[Column], mut rows: Rows) -> Result<()> {
        let row = rows[1].or(rows[0]).unwrap_or_default();
        match &mut self.encoding {
            Encoding::Keyed(_) => {
                self.writer.key(|out| encode_row(key, row, out));
                encode_change(columns, rows, self.writer.payload());
            }
            Encoding::Plain { .. } => encode_change(columns, rows, self.writer.payload()),
            Encoding::Sink { encoder, required } => {
                // A delete may have only its key.
                let is_checked = |column: &usize| rows[1].is_some() || self.key.contains(column);
                let is_missing = |(column, _): &&(usize, String)| is_checked(column) && columns[*column].is_null(row);
                if let Some((_, name)) = required.iter().find(is_missing) {
                    self.skipper.leave_out(Error::msg(format_args!(
                        "the column {name} is NOT NULL or in the primary key, but a row has NULL; filter such rows, or SET \
                         'table.exec.sink.not-null-enforcer' = 'DROP'"
                    )))?;

                    // An update still deletes its old row, unless the key is what is missing.
                    let has_key = |old: usize| !self.key.iter().any(|column| columns[*column].is_null(old));
                    match rows {
                        [Some(old), Some(_)] if has_key(old) => rows[1] = None,
                        _ => return Ok(()),
                    }
                }
                if let Some(encoder) = encoder {
                    return encoder.encode(rows.map(|row| Some(Row { columns, position: row? })), &mut self.writer);
                }
            }
            Encoding::Request { messages, is_lookup } => {
                messages.request(*is_lookup, columns, rows, self.writer.payload())?
            }
        }
        self.writer.end_row();
        Ok(())
    }

    fn send_partials(&mut self) {
        let Encoding::Keyed(Some(combiner)) = &mut self.encoding else { return };
        combiner.drain(&mut self.writer, &mut |writer| {
            if writer.size_bytes() >= self.batch_bytes {
                self.host.emit(self.node, self.port, writer.finish());
                writer.clear();
            }
        });
    }

    fn emit(&mut self) {
        if let Encoding::Sink { encoder: Some(encoder), .. } = &mut self.encoding {
            encoder.flush(&mut self.writer);
        }
        if !self.writer.is_empty() {
            self.host.emit(self.node, self.port, self.writer.finish());
            self.writer.clear();
        }
    }
}

impl Receiver for Port {
    fn receive(&mut self, changes: Changes<'_>) -> Result<()> {
        let columns = changes.chunk.columns;
        let key: Vec<_> = self.key.iter().map(|column| columns[*column].clone()).collect();
        if let Encoding::Keyed(Some(combiner)) = &mut self.encoding
            && combiner.takes(changes.chunk)
        {
            if combiner.add(&key, changes.chunk)? {
                self.send_partials();
            }
            return Ok(());
        }
        self.send_partials();

        if matches!(self.encoding, Encoding::Keyed(_)) && changes.has_only_inserts() {
            let mut rows = changes.chunk.rows;
            while !rows.is_empty() {
                rows = encode_keyed_inserts(&key, columns, rows, &mut self.writer, self.batch_bytes);
                if self.writer.size_bytes() >= self.batch_bytes {
                    self.emit();
                }
            }
            return Ok(());
        }

        // The host skips a whole request on which a function fails, so each row of an update needs its own.
        let splits_updates =
            matches!(self.encoding, Encoding::Request { is_lookup: false, .. }) && raw::may_skip_records();
        for mut rows in changes.iter() {
            if let [Some(before), Some(after)] = rows {
                let keeps_key = are_equal(&key, before, after);
                if keeps_key && !self.passes_unchanged && are_equal(columns, before, after) {
                    continue;
                }
                let has_other_arguments =
                    || columns.last().is_some_and(|arguments| !arguments.are_equal(before, after));
                if !keeps_key || (splits_updates && has_other_arguments()) {
                    self.write(columns, &key, [rows[0].take(), None])?;
                }
            }
            self.write(columns, &key, rows)?;
            if self.writer.size_bytes() >= self.batch_bytes {
                self.emit();
            }
        }
        Ok(())
    }

    fn end(&mut self, end: End) {
        if end == End::OfInput && matches!(self.encoding, Encoding::Plain { marks_end: true }) {
            self.writer.row(0, &[], &[]);
        }
        self.send_partials();
        self.emit();
    }
}
