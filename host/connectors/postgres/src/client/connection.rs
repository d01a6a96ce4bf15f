//! Runs statements on one connection.
//!
//! Invariant: behind a pooler, nothing outlives a transaction, because the session may then go to another client. Each
//! transaction applies the settings again, and closes its prepared statements.

use std::collections::BTreeSet;
use std::io;
use std::str::FromStr;

use bytes::{Bytes, BytesMut};
use postgres_protocol::IsNull;
use postgres_protocol::escape::escape_literal;
use postgres_protocol::message::frontend;

use super::messages::{Input, Message, Output, fields};
use crate::error::{Error, Result, ServerError};

/// Maximum size of a result that is collected in memory, in bytes. Such results come from the catalog.
const RESULT_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The rows of a `COPY` are sent in messages of about this size, so that neither side needs a large buffer for one.
const COPY_MESSAGE_BYTES: usize = 32 * 1024;

/// The transaction status in `ReadyForQuery` when no transaction is open.
const IDLE: &[u8] = b"I";

/// How parameters and results are encoded.
#[derive(Debug, Clone, Copy)]
pub enum Encoding {
    Text = 0,
    Binary = 1,
}

/// A row of a result, as text.
#[derive(Debug, Clone)]
pub struct Row(Vec<Option<String>>);

impl Row {
    pub fn optional<T: FromStr>(&self, column: usize) -> Result<Option<T>> {
        let text = self.0.get(column).ok_or(Error::Protocol("a result lacks a column"))?;
        text.as_deref().map(str::parse).transpose().map_err(|_| Error::Protocol("a value has an unexpected type"))
    }

    pub fn get<T: FromStr>(&self, column: usize) -> Result<T> {
        self.optional(column)?.ok_or(Error::Protocol("a value is null"))
    }

    /// Returns whether a boolean is true.
    pub fn is(&self, column: usize) -> bool {
        self.0.get(column).is_some_and(|text| text.as_deref() == Some("t"))
    }
}

/// Returns the text of an array parameter.
pub fn number_array(numbers: impl IntoIterator<Item = impl Into<i64>>) -> String {
    let texts: Vec<String> = numbers.into_iter().map(|number| number.into().to_string()).collect();
    format!("{{{}}}", texts.join(","))
}

/// Statements that are sent together, without waiting for each answer.
#[derive(Default)]
pub struct Pipeline {
    messages: BytesMut,
    /// The names of the statements that it prepares.
    prepared: Vec<String>,
}

impl Pipeline {
    /// Prepares a statement, in place of any other with this name.
    pub fn prepare(&mut self, name: &str, sql: &str) -> io::Result<()> {
        if !name.is_empty() {
            self.prepared.push(name.to_owned());
        }
        frontend::close(b'S', name, &mut self.messages)?;
        frontend::parse(name, sql, [], &mut self.messages)
    }

    /// Has the server parse the values as the statement's parameters.
    pub fn bind<V: AsRef<[u8]>>(&mut self, name: &str, values: &[Option<V>], encoding: Encoding) -> io::Result<()> {
        let write = |value: &Option<V>, out: &mut BytesMut| {
            value.iter().for_each(|value| out.extend_from_slice(value.as_ref()));
            Ok(if value.is_some() { IsNull::No } else { IsNull::Yes })
        };
        let encodings = [encoding as i16];
        frontend::bind("", name, encodings, values, write, encodings, &mut self.messages)
            .map_err(|_| io::Error::other("a statement has too many parameters"))
    }

    /// Runs the statement that was bound last.
    pub fn execute(&mut self) -> io::Result<()> {
        frontend::execute("", 0, &mut self.messages)
    }

    /// Runs a statement without parameters.
    fn command(&mut self, sql: &str) -> io::Result<()> {
        self.prepare("", sql)?;
        self.bind::<&str>("", &[], Encoding::Text)?;
        self.execute()
    }

    /// Runs a `COPY … FROM STDIN` in the text format.
    pub fn copy<'a>(&mut self, sql: &str, rows: impl Iterator<Item = &'a [Option<&'a str>]>) -> io::Result<()> {
        self.command(sql)?;
        let mut lines = Vec::new();
        for row in rows {
            if lines.len() >= COPY_MESSAGE_BYTES {
                frontend::CopyData::new(&lines[..])?.write(&mut self.messages);
                lines.clear();
            }
            for value in row {
                match value {
                    Some(text) => escape(text, &mut lines),
                    None => lines.extend_from_slice(b"\\N"),
                }
                lines.push(b'\t');
            }
            lines.pop();
            lines.push(b'\n');
        }
        frontend::CopyData::new(&lines[..])?.write(&mut self.messages);
        frontend::copy_done(&mut self.messages);
        Ok(())
    }

    /// Has the server send its answers so far.
    pub fn flush(&mut self) {
        frontend::flush(&mut self.messages);
    }
}

fn escape(text: &str, out: &mut Vec<u8>) {
    // Without an early exit, the compiler vectorizes this.
    if !text.bytes().fold(false, |found, byte| found | (byte < b' ') | (byte == b'\\')) {
        return out.extend_from_slice(text.as_bytes());
    }
    for byte in text.bytes() {
        match byte {
            b'\\' => out.extend_from_slice(b"\\\\"),
            b'\t' => out.extend_from_slice(b"\\t"),
            b'\n' => out.extend_from_slice(b"\\n"),
            b'\r' => out.extend_from_slice(b"\\r"),
            _ => out.push(byte),
        }
    }
}

/// How far a pipeline has come.
#[derive(Debug, Default)]
pub struct Outcome {
    /// The number of statements that the server has prepared.
    pub parsed: usize,
    /// The number of bindings that the server has accepted.
    pub bound: usize,
    /// The number of rows that each completed statement has changed.
    pub changed: Vec<u64>,
    /// Why the server has left out the rest.
    pub error: Option<ServerError>,
}

/// How a session spells the type `money`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Money {
    /// The digits after the point.
    pub digits: u8,
    pub point: char,
}

impl Money {
    pub const CENTS: Self = Self { digits: 2, point: '.' };
}

/// Identifies the server process that works for a connection.
pub struct Backend {
    /// A condition on `pg_stat_activity`.
    pub condition: String,
}

pub struct Connection {
    input: Input,
    output: Output,
    /// Whether the server has yet to say that it is ready for the next request.
    is_busy: bool,
    is_in_transaction: bool,
    /// Whether the last request has got a transaction that its caller does not know of.
    is_wrapped: bool,
    /// Whether each transaction may run in another session.
    pub(super) is_pooled: bool,
    /// Behind a pooler, the statements with which each transaction begins.
    local_settings: String,
    /// Behind a pooler, the statements that the transaction has prepared.
    prepared: BTreeSet<String>,
    /// From `BackendKeyData`.
    pub(super) announced_process_id: Option<i32>,
    /// The process that has answered the first query, and the time of that query in seconds since 1970.
    pub(super) process_id: i32,
    pub(super) logged_in_at: String,
    /// The server's major version.
    pub version: u32,
    /// The server's `server_version_num`.
    pub exact_version: u32,
    pub money: Money,
    /// Whether the database can store every character.
    pub is_utf8: bool,
    pub is_linux: bool,
}

impl Connection {
    /// Takes over a connection on which the login has succeeded.
    pub(super) fn new(input: Input, output: Output) -> Self {
        Self {
            input,
            output,
            is_busy: true,
            is_in_transaction: false,
            is_wrapped: false,
            is_pooled: false,
            local_settings: String::new(),
            prepared: BTreeSet::new(),
            announced_process_id: None,
            process_id: 0,
            logged_in_at: String::new(),
            version: 0,
            exact_version: 0,
            money: Money::CENTS,
            is_utf8: false,
            is_linux: false,
        }
    }

    /// Applies settings, each `NAME = VALUE`, to all later statements. A plain `SET` could reach a pooler's other clients.
    pub async fn set(&mut self, settings: &[&str]) -> Result<()> {
        let command = if self.is_pooled { "SET LOCAL" } else { "SET" };
        let statements: String = settings.iter().map(|setting| format!("{command} {setting}; ")).collect();
        self.execute(&statements).await?;

        if self.is_pooled && !self.local_settings.ends_with(&statements) {
            self.local_settings += &statements;
        }
        Ok(())
    }

    /// Returns how another connection finds the process that runs this one's transactions.
    pub async fn backend(&mut self) -> Result<Backend> {
        if !self.is_pooled {
            // The time rules out another session that has got the same process id since.
            let time = escape_literal(&self.logged_in_at);
            let condition = format!("pid = {} AND extract(epoch FROM backend_start) <= {time}", self.process_id);
            return Ok(Backend { condition });
        }

        let unique_name = format!("millrace {} {}", self.process_id, self.logged_in_at);
        let condition = format!("application_name = {}", escape_literal(&unique_name));
        self.set(&[condition.as_str()]).await?;
        Ok(Backend { condition })
    }

    /// Must precede the end of a transaction that has prepared statements.
    pub async fn close_statements(&mut self) -> Result<()> {
        if self.prepared.is_empty() {
            return Ok(());
        }

        let mut pipeline = Pipeline::default();
        for name in std::mem::take(&mut self.prepared) {
            frontend::close(b'S', &name, &mut pipeline.messages)?;
        }
        self.run(pipeline).await?.error.map_or(Ok(()), |error| Err(Error::Server(error)))
    }

    /// Runs statements without parameters. This is all that a replication connection can do.
    pub async fn execute(&mut self, sql: &str) -> Result<Vec<Row>> {
        self.finish_request().await?;
        if self.needs_settings() {
            // The statements of one message share a transaction, which a `BEGIN` among them keeps open.
            let statements = format!("{}{sql}", self.local_settings);
            self.send_simple(&statements).await?;
        } else {
            self.send_simple(sql).await?;
        }
        self.collect().await
    }

    /// Runs a statement whose result is small.
    pub async fn query(&mut self, sql: &str, parameters: &[&str]) -> Result<Vec<Row>> {
        self.start(sql, &parameters.iter().map(Some).collect::<Vec<_>>(), Encoding::Text).await?;
        self.collect().await
    }

    /// Runs a statement whose result has one row.
    pub async fn query_one(&mut self, sql: &str, parameters: &[&str]) -> Result<Row> {
        self.query(sql, parameters).await?.pop().ok_or(Error::Protocol("a result has no row"))
    }

    /// Starts a statement. Its rows come from [`Self::next_row`], as fast as they are taken.
    pub async fn start<V: AsRef<[u8]>>(&mut self, sql: &str, values: &[Option<V>], encoding: Encoding) -> Result<()> {
        let mut pipeline = Pipeline::default();
        pipeline.prepare("", sql)?;
        pipeline.bind("", values, encoding)?;
        pipeline.execute()?;

        self.finish_request().await?;
        if self.needs_settings() {
            Box::pin(self.begin_wrapped()).await?;
            pipeline.command("COMMIT")?;
        }

        frontend::sync(&mut pipeline.messages);
        self.is_busy = true;
        self.output.send(&pipeline.messages).await
    }

    /// Returns the next row for [`fields`], or `None` once the statement has succeeded.
    pub async fn next_row(&mut self) -> Result<Option<Bytes>> {
        let row = self.read_row().await;
        if self.is_wrapped && matches!(row, Err(Error::Server(_))) {
            // The failed transaction would keep its session from the pool until the next request.
            let _first_error_counts = Box::pin(self.finish_request()).await;
        }
        row
    }

    /// Sends a pipeline within the caller's transaction, and reads the answers meanwhile: the server stops reading when
    /// its own buffer is full.
    pub async fn run(&mut self, Pipeline { mut messages, prepared }: Pipeline) -> Result<Outcome> {
        self.finish_request().await?;
        debug_assert!(self.is_in_transaction, "a pooler could run the pipeline in any session");
        if self.is_pooled {
            self.prepared.extend(prepared);
        }

        frontend::sync(&mut messages);
        self.is_busy = true;
        let ((), outcome) = tokio::try_join!(self.output.send_patiently(&messages), read_outcome(&mut self.input))?;
        self.is_busy = false;
        Ok(outcome)
    }

    /// Runs `START_REPLICATION`. If that succeeds, only [`Self::into_parts`] may follow.
    pub async fn start_replication(&mut self, command: &str) -> Result<()> {
        self.finish_request().await?;
        self.send_simple(command).await?;
        match self.input.next().await?.tag {
            b'W' => Ok(()),
            _ => Err(Error::Protocol("the replication has not started")),
        }
    }

    pub fn into_parts(self) -> (Input, Output) {
        (self.input, self.output)
    }

    async fn send_simple(&mut self, sql: &str) -> Result<()> {
        let mut message = BytesMut::new();
        frontend::query(sql, &mut message)?;
        self.is_busy = true;
        self.output.send(&message).await
    }

    fn needs_settings(&self) -> bool {
        self.is_pooled && !self.is_in_transaction
    }

    /// Begins a transaction for a single statement.
    async fn begin_wrapped(&mut self) -> Result<()> {
        let begin = format!("BEGIN; {}", self.local_settings);
        self.is_wrapped = true;
        self.send_simple(&begin).await?;
        self.read_row().await.map(drop)
    }

    /// Skips what is left of an earlier answer, such as the end of one that was an error.
    async fn finish_request(&mut self) -> Result<()> {
        while self.read_row().await?.is_some() {}

        if self.is_wrapped && self.is_in_transaction {
            self.send_simple("ROLLBACK").await?;
            self.read_row().await?;
        }
        self.is_wrapped = false;
        Ok(())
    }

    async fn read_row(&mut self) -> Result<Option<Bytes>> {
        while self.is_busy {
            let Message { tag, body } = self.input.next().await?;
            match tag {
                b'D' => return Ok(Some(body)),
                b'K' => self.announced_process_id = body.first_chunk::<4>().copied().map(i32::from_be_bytes),
                b'Z' => {
                    self.is_busy = false;
                    self.is_in_transaction = body != IDLE;
                }
                _ => {}
            }
        }
        Ok(None)
    }

    async fn collect(&mut self) -> Result<Vec<Row>> {
        let (mut rows, mut bytes) = (Vec::new(), 0);
        while let Some(row) = self.next_row().await? {
            bytes += row.len() + size_of::<Row>();
            if bytes > RESULT_BYTES_MAX {
                return Err(Error::Protocol("a result from the catalog is too large"));
            }
            let text = |field: &[u8]| String::from_utf8_lossy(field).into_owned();
            rows.push(Row(fields(&row)?.into_iter().map(|field| field.map(text)).collect()));
        }
        Ok(rows)
    }
}

async fn read_outcome(input: &mut Input) -> Result<Outcome> {
    let mut outcome = Outcome::default();
    loop {
        match input.next().await {
            Ok(Message { tag: b'Z', .. }) => return Ok(outcome),
            Ok(Message { tag: b'1', .. }) => outcome.parsed += 1,
            Ok(Message { tag: b'2', .. }) => outcome.bound += 1,
            Ok(Message { tag: b'C', body }) => {
                let tag = String::from_utf8_lossy(&body);
                let count = tag.trim_end_matches('\0').rsplit(' ').next().and_then(|count| count.parse().ok());
                outcome.changed.push(count.unwrap_or(0));
            }
            Ok(_) => {}
            Err(Error::Server(error)) => outcome.error = Some(error),
            // The server says why before it closes a connection.
            Err(error) => return Err(outcome.error.map_or(error, Error::Server)),
        }
    }
}
