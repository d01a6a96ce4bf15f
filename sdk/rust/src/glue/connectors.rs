//! The interface `connector`, which calls the one source or sink that the instance has opened.

use std::cell::RefCell;

use super::bindings::exports::millrace::connector::connector::{self, Role};
use super::exports::{Builder, Exports, PROGRAM};
use crate::batch::{BatchReader, BatchWriter, NO_TIMESTAMP};
use crate::custom::ConnectorContext;
use crate::custom::opened::{Reader, Writer};
use crate::error::{Error, Result};
use crate::runtime::PollStatus;

thread_local! {
    static READER: RefCell<Option<Box<Reader>>> = const { RefCell::new(None) };
    static WRITER: RefCell<Option<Box<Writer>>> = const { RefCell::new(None) };
}

fn with<C: ?Sized, T>(opened: &mut Option<Box<C>>, call: impl FnOnce(&mut C) -> Result<T>) -> Result<T, String> {
    let connector = opened.as_deref_mut().ok_or("no such connector was opened in this instance")?;
    call(connector).map_err(|error| error.to_string())
}

fn with_reader<T>(call: impl FnOnce(&mut Reader) -> Result<T>) -> Result<T, String> {
    READER.with_borrow_mut(|reader| with(reader, call))
}

fn with_writer<T>(call: impl FnOnce(&mut Writer) -> Result<T>) -> Result<T, String> {
    WRITER.with_borrow_mut(|writer| with(writer, call))
}

impl<B: Builder> connector::Guest for Exports<B> {
    fn open(context: connector::Context) -> Result<(), String> {
        let connector::Context { role, name, options, subtask, parallelism, attempt, checkpointed } = context;
        let context = ConnectorContext { subtask, parallelism, attempt, checkpointed, options };
        let opened = PROGRAM.with_borrow(|program| {
            let factories = program.as_ref().ok_or_else(|| Error::msg("build has to be called first"))?.connectors();
            match role {
                Role::Writer => factories.open_sink(&name, &context).map(|writer| WRITER.set(Some(writer))),
                _ => factories.open_source(&name, &context).map(|reader| READER.set(Some(reader))),
            }
        });
        opened.map_err(|error| error.to_string())
    }

    fn tick() -> Result<(), String> {
        if WRITER.with_borrow(Option::is_some) { with_writer(Writer::tick) } else { with_reader(Reader::tick) }
    }

    fn splits() -> Result<Vec<String>, String> {
        with_reader(Reader::splits)
    }

    fn poll(split: String, offset: String, max_bytes: u32) -> Result<connector::Polled, String> {
        let polled = with_reader(|reader| reader.poll(&split, &offset, max_bytes as usize))?;
        let mut rows = BatchWriter::new(false, false);
        polled.records.iter().for_each(|row| rows.row(NO_TIMESTAMP, &[], row));
        let status = match polled.status {
            PollStatus::More => connector::PollStatus::More,
            PollStatus::Idle { wait_ms } => connector::PollStatus::Idle(wait_ms),
            PollStatus::Finished => connector::PollStatus::Finished,
        };
        Ok(connector::Polled { rows: rows.finish().to_vec(), offset: polled.offset, status })
    }

    fn checkpointed(split: String, offset: String) -> Result<(), String> {
        with_reader(|reader| reader.checkpointed(&split, &offset))
    }

    fn backlog(split: String, offset: String) -> Result<Option<u64>, String> {
        with_reader(|reader| reader.backlog(&split, &offset))
    }

    fn write(transaction: String, rows: Vec<u8>) -> Result<(), String> {
        with_writer(|writer| {
            writer.write(&transaction, BatchReader::new(&rows)?.rows().map(|row| row.payload.to_vec()).collect())
        })
    }

    fn prepare(transaction: String) -> Result<String, String> {
        with_writer(|writer| writer.prepare(&transaction))
    }

    fn commit(transaction: String, prepared: String) -> Result<(), String> {
        with_writer(|writer| writer.commit(&transaction, &prepared))
    }

    fn recover() -> Result<Vec<String>, String> {
        with_writer(Writer::recover)
    }

    fn abort(transaction: String) -> Result<(), String> {
        with_writer(|writer| writer.abort(&transaction))
    }
}
