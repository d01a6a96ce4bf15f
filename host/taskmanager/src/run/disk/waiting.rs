//! Lets the disk backend's threads wait for asynchronous work, until their task ends.

use std::io;

use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;

#[derive(Debug, Clone)]
pub(super) struct Waiter {
    pub runtime: Handle,
    /// Closes when the task ends.
    pub alive: watch::Receiver<()>,
}

fn ended() -> io::Error {
    io::Error::other("the task has ended")
}

impl Waiter {
    pub fn check(&self) -> io::Result<()> {
        self.alive.has_changed().map(drop).map_err(|_| ended())
    }

    /// Starts work on the runtime. If a merge's thread polled it, the threads that it starts would inherit the low
    /// priority, and keep it for other work.
    pub fn spawn<T: Send + 'static>(
        &self,
        work: impl Future<Output = io::Result<T>> + Send + 'static,
    ) -> JoinHandle<io::Result<T>> {
        let mut alive = self.alive.clone();
        self.runtime.spawn(async move {
            tokio::select! {
                biased;
                _ = alive.changed() => Err(ended()),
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
