//! An instance that its task and a ticker share, so that a connector is also called while the task waits.
//!
//! Invariant: a failure of the ticker's call ends the task, and is the result of any call that the task still makes.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use async_trait::async_trait;
use millrace_connector_api::{BLOCKING_NS, ConnectorError, TaskLog};
use millrace_sandbox::ConnectorInstance;
use millrace_types::Failure;
use tokio::sync::{Mutex, MutexGuard, mpsc};
use tokio::time::{Instant, timeout, timeout_at};

use crate::code::failed;

const TICK: Duration = Duration::from_secs(1);

/// How long the ticker may go on after the task has ended, to deliver a last notice.
const LAST_CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// A connector with the calls that its ticker makes.
#[async_trait]
pub(crate) trait Ticked: Send + 'static {
    fn instance(&self) -> &ConnectorInstance;

    /// Called at each tick.
    async fn tick(&mut self) -> Result<(), ConnectorError>;

    /// Called after [`Shared::wake`].
    async fn woken(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}

pub(crate) struct Guarded<T> {
    pub connector: T,
    failure: Option<Failure>,
}

/// The task's handle. The ticker ends when it is dropped.
pub(crate) struct Shared<T> {
    guarded: Arc<Mutex<Guarded<T>>>,
    wakes: mpsc::Sender<()>,
    _ends: mpsc::Sender<()>,
}

impl<T: Ticked> Shared<T> {
    pub fn start(connector: T, log: Arc<dyn TaskLog>) -> Self {
        let guarded = Arc::new(Mutex::new(Guarded { connector, failure: None }));
        let ((wakes, woken), (ends, mut ended)) = (mpsc::channel(1), mpsc::channel(1));
        let ticking = tick(Arc::clone(&guarded), woken, log);
        let account = BLOCKING_NS.try_with(Arc::clone).unwrap_or_default();
        tokio::spawn(BLOCKING_NS.scope(account, async move {
            let mut ticking = std::pin::pin!(ticking);
            tokio::select! {
                () = &mut ticking => {}
                _ = ended.recv() => drop(timeout(LAST_CALL_TIMEOUT, ticking).await),
            }
        }));
        Self { guarded, wakes, _ends: ends }
    }

    /// Waits until the ticker's call has ended.
    pub async fn lock(&self) -> Result<MutexGuard<'_, Guarded<T>>, ConnectorError> {
        let guarded = self.guarded.lock().await;
        match &guarded.failure {
            Some(failure) => Err(failed(failure.clone())),
            None => Ok(guarded),
        }
    }

    pub fn wake(&self) {
        // If the channel is full, a wake is on its way.
        let _ = self.wakes.try_send(());
    }
}

async fn tick<T: Ticked>(guarded: Arc<Mutex<Guarded<T>>>, mut woken: mpsc::Receiver<()>, log: Arc<dyn TaskLog>) {
    let mut due = Instant::now() + TICK;
    loop {
        let is_woken = match timeout_at(due, woken.recv()).await {
            Ok(None) => return,
            woken => woken.is_ok(),
        };
        let Guarded { connector, failure } = &mut *guarded.lock().await;
        if !connector.instance().is_alive() {
            return;
        }
        let before = connector.instance().cpu_time();
        let mut called = if is_woken { connector.woken().await } else { Ok(()) };
        if called.is_ok() && Instant::now() >= due {
            called = connector.tick().await;
            due = Instant::now() + TICK;
        }
        // The tenant pays for this time, too.
        let ns = u64::try_from(connector.instance().cpu_time().saturating_sub(before).as_nanos()).unwrap_or(u64::MAX);
        BLOCKING_NS.with(|account| account.fetch_add(ns, Ordering::Relaxed));
        if let Err(error) = called {
            log.fail(failure.insert(error.into()).clone());
            return;
        }
    }
}
