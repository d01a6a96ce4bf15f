//! One connected TaskManager, from the JobManager's side.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use millrace_protocol::{Answer, LogRequest, LogWanted, Question, ToTaskManager};
use millrace_types::VersionRange;
use tokio::sync::{mpsc, oneshot, watch};

use crate::control::error::LinkClosed;
use crate::control::messages::FromJobManager;
use crate::control::questions::Questions;

/// Maximum number of messages queued for one TaskManager.
pub(crate) const OUTGOING_MAX: usize = 1024;

/// Maximum number of pending log requests to one TaskManager.
const LOG_REQUESTS_MAX: usize = 64;

/// Timeout of a log request.
const LOG_TIMEOUT: Duration = Duration::from_secs(10);

/// Pending log requests, by number.
type LogWaiters = BTreeMap<u64, oneshot::Sender<Result<String, String>>>;

/// A connected TaskManager. Cheap to clone; all clones share one connection.
#[derive(Debug, Clone)]
pub struct TaskManagerLink {
    outgoing: mpsc::Sender<FromJobManager>,
    closing: Arc<watch::Sender<Option<String>>>,
    logs: Arc<Mutex<LogWaiters>>,
    log_requests: Arc<AtomicU64>,
    questions: Questions,
    versions: VersionRange,
}

impl TaskManagerLink {
    pub(crate) fn new(outgoing: mpsc::Sender<FromJobManager>, versions: VersionRange) -> Self {
        let closing = Arc::new(watch::Sender::new(None));
        let questions = Questions::default();
        Self { outgoing, closing, logs: Arc::default(), log_requests: Arc::default(), questions, versions }
    }

    /// Returns the versions that the TaskManager can speak.
    pub fn versions(&self) -> VersionRange {
        self.versions
    }

    /// Sends a message, in order. Waits while the queue to the TaskManager is full.
    ///
    /// # Errors
    /// If the connection is gone.
    pub async fn send(&self, message: ToTaskManager) -> Result<(), LinkClosed> {
        self.push(FromJobManager::Message(Box::new(message))).await
    }

    /// Fetches the newest log lines of a job's tasks.
    ///
    /// # Errors
    /// The reason why the log is unavailable.
    pub async fn task_log(&self, log: &LogRequest) -> Result<String, String> {
        self.fetch_log(LogWanted::Tasks(log.clone())).await
    }

    /// Fetches the newest lines of the process's log, about `bytes_max` bytes.
    ///
    /// # Errors
    /// The reason why the log is unavailable.
    pub async fn process_log(&self, bytes_max: u64) -> Result<String, String> {
        self.fetch_log(LogWanted::Process { bytes_max }).await
    }

    async fn fetch_log(&self, log: LogWanted) -> Result<String, String> {
        let request = self.log_requests.fetch_add(1, Ordering::Relaxed);
        let (answer, answered) = oneshot::channel();
        {
            let mut waiters = self.waiters();
            waiters.retain(|_, waiter| !waiter.is_closed());
            if waiters.len() >= LOG_REQUESTS_MAX {
                return Err(format!("{LOG_REQUESTS_MAX} requests for its logs are in progress: try again later"));
            }
            waiters.insert(request, answer);
        }
        let asked = FromJobManager::FetchLog { request, log };
        self.push(asked).await.map_err(|error| error.to_string())?;
        match tokio::time::timeout(LOG_TIMEOUT, answered).await {
            Ok(Ok(text)) => text,
            Ok(Err(_)) => Err(LinkClosed.to_string()),
            Err(_) => Err(format!("it did not send its logs within {} s", LOG_TIMEOUT.as_secs())),
        }
    }

    /// Asks a question and waits at most `wait` for the answer. The answer is informational: no decision may depend on
    /// it.
    ///
    /// # Errors
    /// A text that says why there is no answer.
    pub async fn ask(&self, question: &Question, wait: Duration) -> Result<Answer, String> {
        let (request, answered) = self.questions.add()?;
        let asked = FromJobManager::Ask { request, question: Box::new(question.clone()) };
        let answer = async {
            self.push(asked).await?;
            answered.await.map_err(|_| LinkClosed)
        };
        match tokio::time::timeout(wait, answer).await {
            Ok(answer) => answer.map_err(|error| error.to_string()),
            Err(_) => Err(format!("it did not answer within {} ms", wait.as_millis())),
        }
    }

    /// Closes the connection and sends the TaskManager the reason.
    pub fn close(&self, reason: &str) {
        self.closing.send_if_modified(|present| {
            let is_first = present.is_none();
            present.get_or_insert_with(|| reason.to_owned());
            is_first
        });
    }

    /// Waits until the connection should end, and returns the reason. Cancel-safe.
    pub(crate) async fn closed(&self) -> String {
        let mut closing = self.closing.subscribe();
        let reason = closing.wait_for(Option::is_some).await;
        // The wait cannot fail, since `self` holds the sender.
        reason.ok().and_then(|reason| reason.clone()).unwrap_or_default()
    }

    pub(crate) async fn push(&self, message: FromJobManager) -> Result<(), LinkClosed> {
        tokio::select! {
            sent = self.outgoing.send(message) => sent.map_err(|_| LinkClosed),
            _ = self.closed() => Err(LinkClosed),
        }
    }

    /// Sends a message unless the queue is full, and returns whether it did. Use this for messages that recur soon.
    pub(crate) fn try_push(&self, message: FromJobManager) -> bool {
        self.outgoing.try_send(message).is_ok()
    }

    /// Delivers an answer to a log request. Returns whether a caller was waiting for it.
    pub(crate) fn log_answered(&self, request: u64, text: Result<String, String>) -> bool {
        self.waiters().remove(&request).is_some_and(|waiter| waiter.send(text).is_ok())
    }

    /// Delivers an answer to [`Self::ask`]. Returns whether a caller was waiting for it.
    pub(crate) fn answered(&self, request: u64, answer: Answer) -> bool {
        self.questions.answered(request, answer)
    }

    /// Closes the link and fails all pending requests.
    pub(crate) fn abandon(&self) {
        self.close("its connection has ended");
        self.waiters().clear();
        self.questions.clear();
    }

    fn waiters(&self) -> MutexGuard<'_, LogWaiters> {
        self.logs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
