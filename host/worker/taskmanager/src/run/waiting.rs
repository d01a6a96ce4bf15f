//! Lets the threads that work on a task's state wait for asynchronous work and for the tenant's turn, until the task ends.

use std::cell::Cell;
use std::io;
use std::sync::Arc;

use millrace_connector_api::thread_processor_ns;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::run::shared::TaskShared;
use crate::run::stop::StopSignal;

thread_local! {
    /// During [`Waiter::charged`]: the thread's processor time up to which the task was charged, in nanoseconds.
    static CHARGED_NS: Cell<Option<u64>> = const { Cell::new(None) };
}

#[derive(Debug, Clone)]
pub(crate) struct Waiter {
    pub runtime: Handle,
    pub shared: Arc<TaskShared>,
    /// Closes when the task ends.
    pub alive: watch::Receiver<()>,
    /// A task cannot end while its own thread waits.
    pub stop: StopSignal,
}

fn ended() -> io::Error {
    io::Error::other("the task has ended")
}

impl Waiter {
    pub fn check(&self) -> io::Result<()> {
        self.alive.has_changed().map(drop).map_err(|_| ended())
    }

    /// Runs long work on this thread, and counts its processor time for the tenant.
    pub fn charged<T>(&self, work: impl FnOnce() -> T) -> T {
        CHARGED_NS.set(Some(thread_processor_ns()));
        let result = work();
        self.charge();
        CHARGED_NS.set(None);
        result
    }

    /// Charges the time since the last call. Returns false if this thread's work is not charged.
    fn charge(&self) -> bool {
        let Some(charged_ns) = CHARGED_NS.get() else { return false };
        let ns = thread_processor_ns().saturating_sub(charged_ns);
        CHARGED_NS.set(Some(charged_ns + ns));
        self.shared.charge_processor(0, ns);
        true
    }

    /// Pauses charged work while the tenant is beyond its processor time. Fails once the task has ended.
    pub fn pace(&self) -> io::Result<()> {
        if self.charge()
            && let Some(until) = self.shared.allowance.pause_until()
        {
            return self.wait(async move {
                tokio::time::sleep_until(until).await;
                Ok(())
            });
        }
        self.check()
    }

    /// Starts work on the runtime. If a merge's thread polled it, the threads that it starts would inherit the low
    /// priority, and keep it for other work.
    pub fn spawn<T: Send + 'static>(
        &self,
        work: impl Future<Output = io::Result<T>> + Send + 'static,
    ) -> JoinHandle<io::Result<T>> {
        let mut alive = self.alive.clone();
        let mut stop = self.stop.clone();
        self.runtime.spawn(async move {
            tokio::select! {
                biased;
                _ = alive.changed() => Err(ended()),
                _ = stop.stopped() => Err(ended()),
                result = work => result,
            }
        })
    }

    pub fn join<T>(&self, spawned: JoinHandle<io::Result<T>>) -> io::Result<T> {
        // A task's own thread gets here only if a block has left the cache during its call.
        tokio::task::block_in_place(|| self.runtime.block_on(spawned))?
    }

    pub fn wait<T: Send + 'static>(&self, work: impl Future<Output = io::Result<T>> + Send + 'static) -> io::Result<T> {
        self.join(self.spawn(work))
    }
}
