//! What a connection keeps between its messages.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use millrace_postgres_calls::settings::{ISOLATION, REPORTED, STATEMENT_TIMEOUT, Settings};
use millrace_postgres_calls::{Answer, Arguments, Error, Request, Snapshot, SnapshotStep, read_reply};
use millrace_tls::Stream;
use tokio::io::{AsyncWriteExt, BufStream, Interest};
use tokio::sync::Notify;

use crate::cluster::Login;
use crate::incoming::Fault;
use crate::outgoing;
use crate::transaction::{Status, Transaction};

/// Maximum number of a session's prepared statements and portals, and the size of their texts and arguments.
const OBJECTS_MAX: usize = 2_048;
const OBJECTS_BYTES_MAX: usize = 4 * 1024 * 1024;
/// How often a running statement checks whether its client is still connected.
const HANG_UP_CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// How long a session waits for the release of its snapshot. The leader also drops it by itself, though much later.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) struct Prepared {
    pub text: String,
    pub answer: Answer,
    pub time_zone: String,
}

/// A statement with its arguments. A cursor is one, too.
pub(crate) struct Portal {
    pub statement: Arc<Prepared>,
    pub arguments: Arguments,
    /// The rows that are left once it has run, and the time zone in which they were computed.
    pub rows: Option<(Bytes, String)>,
    /// Whether it outlasts its transaction.
    pub is_held: bool,
    /// The number of savepoints before it, until its transaction commits.
    pub depth: Option<usize>,
}

pub(crate) struct Session {
    pub stream: BufStream<Stream>,
    pub login: Arc<dyn Login>,
    pub cancelled: Arc<Notify>,
    pub state: State,
}

#[derive(Default)]
pub(crate) struct State {
    pub user: String,
    pub database: String,
    pub process_id: u32,
    /// The snapshot that the leader holds for this session.
    snapshot: Option<Snapshot>,
    /// Whether a message is partly written, so that no other can follow it.
    pub is_sending: bool,
    pub transaction: Transaction,
    /// What `RESET` goes back to.
    pub initial: Settings,
    pub reported: Option<Settings>,
    pub statements: BTreeMap<String, Arc<Prepared>>,
    pub portals: BTreeMap<String, Portal>,
}

impl Prepared {
    fn bytes(&self) -> usize {
        let Answer { parameter_types, columns, .. } = &self.answer;
        self.text.len() + size_of_val(&**parameter_types) + size_of_val(&**columns)
    }
}

impl State {
    pub fn check_room(&self) -> Result<(), Error> {
        let statements = self.statements.iter().map(|(name, statement)| name.len() + statement.bytes());
        let portals = self.portals.iter().map(|(name, Portal { statement, arguments, .. })| {
            let values = arguments.values.iter().flatten().map(Vec::len).sum::<usize>();
            let formats = arguments.formats.0.len() + arguments.result_formats.0.len();
            name.len() + statement.bytes() + size_of_val(&*arguments.values) + values + formats
        });
        if statements.len() + portals.len() < OBJECTS_MAX
            && statements.chain(portals).sum::<usize>() < OBJECTS_BYTES_MAX
        {
            return Ok(());
        }
        let limits = format!("{OBJECTS_MAX} prepared statements and cursors, with {OBJECTS_BYTES_MAX} bytes in total");
        Err(Error::new("54000", format!("a session is limited to {limits}; release some with DEALLOCATE or CLOSE")))
    }

    pub fn statement(&self, name: &str) -> Result<Arc<Prepared>, Error> {
        let missing = || Error::new("26000", format!("prepared statement \"{name}\" does not exist"));
        self.statements.get(name).cloned().ok_or_else(missing)
    }

    pub fn portal(&mut self, name: &str) -> Result<&mut Portal, Error> {
        self.portals.get_mut(name).ok_or_else(|| Error::new("34000", format!("cursor \"{name}\" does not exist")))
    }

    pub fn add_portal(&mut self, name: String, portal: Portal) -> Result<(), Error> {
        if self.portals.contains_key(&name) && !name.is_empty() {
            return Err(Error::new("42P03", format!("cursor \"{name}\" already exists")));
        }
        if !name.is_empty() {
            self.check_room()?;
        }
        self.portals.insert(name, portal);
        Ok(())
    }

    pub fn end_transaction(&mut self, commits: bool) {
        self.transaction.end(commits);
        self.portals.retain(|_, portal| portal.is_held && (portal.depth.take().is_none() || commits));
    }

    /// Returns the snapshot for the next statement. Until the first query has run, each statement takes a new one.
    fn next_snapshot(&mut self) -> Option<Snapshot> {
        if !self.transaction.is_repeatable() {
            return None;
        }

        self.snapshot = Some(match self.snapshot {
            Some(held) if self.transaction.has_queried => Snapshot { step: SnapshotStep::Reuse, ..held },
            Some(held) => Snapshot { number: held.number + 1, step: SnapshotStep::Take, ..held },
            None => Snapshot { session: rand::random(), number: 0, step: SnapshotStep::Take },
        });
        self.snapshot
    }

    pub fn time_zone(&self) -> String {
        self.transaction.settings.effective.time_zone().to_owned()
    }
}

fn now_us() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().ok().and_then(|since| since.as_micros().try_into().ok()).unwrap_or_default()
}

/// Waits until the client has closed the connection. Unread messages keep the socket readable, so this has to poll.
async fn hangs_up(stream: &Stream) {
    loop {
        tokio::time::sleep(HANG_UP_CHECK_INTERVAL).await;
        match stream.tcp().ready(Interest::READABLE).await {
            Ok(ready) if !ready.is_read_closed() => {}
            _ => return,
        }
    }
}

async fn times_out(timeout_ms: Option<u64>) {
    match timeout_ms {
        Some(timeout_ms) => tokio::time::sleep(Duration::from_millis(timeout_ms)).await,
        None => std::future::pending().await,
    }
}

impl Session {
    pub async fn send(&mut self, messages: &[u8]) -> Result<(), Fault> {
        self.state.is_sending = true;
        self.stream.write_all(messages).await?;
        self.state.is_sending = false;
        Ok(())
    }

    /// Asks the cluster about the statement that begins at an offset of a text. Also returns its rows.
    pub async fn call(
        &mut self,
        (text, start): (&str, usize),
        types: &[u32],
        arguments: Option<Arguments>,
        prepared_in_zone: Option<String>,
    ) -> Result<(Answer, Bytes), Fault> {
        let runs = arguments.is_some();
        let snapshot = if runs { self.state.next_snapshot() } else { None };
        let State { transaction, user, database, process_id, .. } = &mut self.state;
        let mut settings = transaction.settings.effective.clone();
        if let Some(level) = &transaction.isolation {
            settings.0.insert(ISOLATION.to_owned(), level.clone());
        }

        let request = Request {
            text: text.get(start..).unwrap_or_default().to_owned(),
            is_whole: start == 0,
            parameter_types: types.to_vec(),
            arguments,
            settings,
            prepared_in_zone,
            now_us: *transaction.began_at_us.get_or_insert_with(now_us),
            is_aborted: transaction.status == Status::Aborted,
            user: user.clone(),
            database: database.clone(),
            process_id: *process_id,
            snapshot,
        };

        let cancelled = |why| Err(Error::new("57014", format!("canceling statement due to {why}")));
        let reply = tokio::select! {
            biased;
            reply = self.login.call(&request) => reply,
            () = self.cancelled.notified() => cancelled("user request"),
            () = times_out(request.settings.timeout_ms(STATEMENT_TIMEOUT)) => cancelled("statement timeout"),
            () = hangs_up(self.stream.get_ref()) => return Err(Fault::Disconnected),
        }?;
        let in_characters = |offset: usize| Some(text.get(..start.checked_add(offset)?)?.chars().count());
        let (mut answer, rows) =
            read_reply(&reply).map_err(|error| Error { offset: error.offset.and_then(in_characters), ..error })?;

        if runs && answer.command.is_query() {
            self.after_query(&request, &mut answer).await?;
        }
        Ok((answer, reply.slice(rows..)))
    }

    /// Handles the parts of a query's answer other than its rows.
    async fn after_query(&mut self, request: &Request, answer: &mut Answer) -> Result<(), Fault> {
        if request.snapshot.is_some() && !answer.used_snapshot {
            return Err(Error::lost_snapshot().into());
        }
        self.state.transaction.has_queried = true;

        if let Some(command) = answer.side_effect.take() {
            self.state.apply(Answer { command, ..Answer::default() }, &mut Bytes::new())?;
        }
        for notice in std::mem::take(&mut answer.notices) {
            if !matches!(request.settings.get("client_min_messages"), Some("warning" | "error")) {
                self.send(&outgoing::notice(notice)).await?;
            }
        }
        Ok(())
    }

    /// Lets the leader drop the checkpoints that it holds for this session.
    pub async fn release_snapshot(&mut self) {
        if let Some(held) = self.state.snapshot.take() {
            let request =
                Request { snapshot: Some(Snapshot { step: SnapshotStep::Release, ..held }), ..Request::default() };
            let _ = tokio::time::timeout(RELEASE_TIMEOUT, self.login.call(&request)).await;
        }
    }

    /// Ends an implicit transaction, and tells the client that it is its turn.
    pub async fn report_ready(&mut self) -> Result<(), Fault> {
        let status = self.state.transaction.status;
        if status == Status::Idle {
            self.state.end_transaction(true);
            self.release_snapshot().await;
        }
        if self.state.reported.as_ref() != Some(&self.state.transaction.settings.effective) {
            let settings = self.state.transaction.settings.effective.clone();
            let earlier = self.state.reported.replace(settings.clone());
            for (name, _) in REPORTED {
                if earlier.as_ref().is_none_or(|earlier| earlier.get(name) != settings.get(name)) {
                    self.send(&outgoing::parameter_status(name, settings.get(name).unwrap_or_default())).await?;
                }
            }
        }
        self.send(&outgoing::ready(status as u8)).await?;
        Ok(self.stream.flush().await?)
    }

    /// Fails the transaction, and sends an `ErrorResponse` message.
    pub async fn report_error(&mut self, response: &[u8]) -> Result<(), Fault> {
        match self.state.transaction.status {
            Status::Idle => self.state.end_transaction(false),
            Status::Open | Status::Aborted => self.state.transaction.abort(),
        }
        self.send(response).await?;
        Ok(self.stream.flush().await?)
    }
}
