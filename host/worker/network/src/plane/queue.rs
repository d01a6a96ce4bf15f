//! The queue of frames for a connection's writer.
//!
//! Invariant: queueing a frame never waits, yet the queue is bounded. Each batch or watermark holds a [`Credit`] of its
//! channel, and a channel has few other frames at any time. The connection's reader limits the answers that pile up for
//! a peer that does not read them.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use millrace_wire::Frame;
use tokio::sync::Notify;

use crate::credit::Credit;

/// Maximum number of frames that are written at once.
const ROUND_FRAMES_MAX: usize = 64;

/// Target size of one round of writes, in bytes of batches. Short rounds free their buffers sooner.
const ROUND_BYTES: usize = 512 * 1024;

/// A frame, and the credit that covers its memory until it is written.
#[derive(Debug)]
pub(crate) struct Outbound {
    pub frame: Frame,
    _credit: Option<Credit>,
}

#[derive(Debug, Default)]
pub(crate) struct FrameQueue {
    state: Mutex<State>,
    ready: Notify,
}

#[derive(Debug, Default)]
struct State {
    frames: VecDeque<Outbound>,
    closed: bool,
}

impl FrameQueue {
    /// Queues a frame, or drops it if the queue is closed.
    pub(crate) fn push(&self, frame: Frame, credit: Option<Credit>) {
        {
            let mut state = self.lock();
            if state.closed {
                return;
            }
            state.frames.push_back(Outbound { frame, _credit: credit });
        }
        self.ready.notify_one();
    }

    pub(crate) fn len(&self) -> usize {
        self.lock().frames.len()
    }

    /// Closes the queue; frames that are in it are still written.
    pub(crate) fn close(&self) {
        self.lock().closed = true;
        self.ready.notify_one();
    }

    /// Closes the queue and drops the frames in it.
    pub(crate) fn abandon(&self) {
        let frames = {
            let mut state = self.lock();
            state.closed = true;
            std::mem::take(&mut state.frames)
        };
        drop(frames);
        self.ready.notify_one();
    }

    /// Waits for frames and moves the next round of writes into `round`. Returns `false` once the queue is closed and
    /// empty.
    pub(crate) async fn next_round(&self, round: &mut Vec<Outbound>) -> bool {
        loop {
            {
                let mut state = self.lock();
                let mut bytes = 0;
                while round.len() < ROUND_FRAMES_MAX && bytes < ROUND_BYTES {
                    let Some(outbound) = state.frames.pop_front() else { break };
                    if let Frame::Batch { batch, .. } = &outbound.frame {
                        bytes += batch.len();
                    }
                    round.push(outbound);
                }
                if !round.is_empty() {
                    return true;
                }
                if state.closed {
                    return false;
                }
            }
            self.ready.notified().await;
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // Poisoning is harmless: nothing can panic halfway through a change.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
