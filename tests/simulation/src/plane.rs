//! Channels between tasks. A channel is a FIFO queue from a producer attempt to a consumer attempt, and ends when
//! either attempt ends.
//!
//! Items beyond a channel's credit count as not sent yet, so an unaligned barrier overtakes them.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use millrace_protocol::ChannelId;
use millrace_types::{Barrier, Digest, EventTime};

use crate::rows::Row;

/// An item in a channel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Item {
    /// A row, and the code of the task that sent it.
    Row(Row, Digest),
    Watermark(EventTime),
    Idle(bool),
    Barrier(Arc<Barrier>),
    End,
}

#[derive(Debug, Default)]
pub(crate) struct Channel {
    pub(crate) items: VecDeque<Item>,
    /// Barriers in the channel, and whether they have overtaken unsent items.
    pub(crate) announced: VecDeque<(Arc<Barrier>, bool)>,
    has_producer: bool,
    has_consumer: bool,
    /// One end is gone without having finished.
    pub(crate) broken: bool,
    /// The consumer has finished: further items are discarded.
    abandoned: bool,
    ended: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    Producer,
    Consumer,
}

#[derive(Debug, Default)]
pub(crate) struct Plane {
    /// The channels of each gate, by their producing subtask. A task looks at all its channels in each step.
    gates: BTreeMap<ChannelId, Vec<Channel>>,
}

/// Returns the key of a channel's gate.
fn gate_of(id: &ChannelId) -> ChannelId {
    ChannelId { source_subtask: 0, ..*id }
}

impl Plane {
    /// Opens one end.
    pub(crate) fn open(&mut self, id: ChannelId, end: End) {
        let channel = self.get(&id);
        let there = match end {
            End::Producer => &mut channel.has_producer,
            End::Consumer => &mut channel.has_consumer,
        };
        assert!(!std::mem::replace(there, true), "{id:?} has two ends of one kind");
    }

    /// Returns whether both ends were opened, even if the channel is broken now. Tasks notice a break on use.
    pub(crate) fn is_connected(&self, id: &ChannelId) -> bool {
        let channel = self.gates.get(&gate_of(id)).and_then(|gate| gate.get(id.source_subtask as usize));
        channel.is_some_and(|channel| channel.has_producer && channel.has_consumer)
    }

    pub(crate) fn get(&mut self, id: &ChannelId) -> &mut Channel {
        let gate = self.gates.entry(gate_of(id)).or_default();
        let index = id.source_subtask as usize;
        if gate.len() <= index {
            gate.resize_with(index + 1, Channel::default);
        }
        &mut gate[index]
    }

    /// Visits the opened input channels of one task with their positions, and looks each gate up only once.
    pub(crate) fn visit_inputs(&mut self, ids: &[ChannelId], mut visit: impl FnMut(usize, &mut Channel)) {
        let mut position = 0;
        for of_gate in ids.chunk_by(|one, next| one.edge == next.edge && one.source_attempt == next.source_attempt) {
            let gate = self.gates.entry(gate_of(&of_gate[0])).or_default();
            for id in of_gate {
                visit(position, &mut gate[id.source_subtask as usize]);
                position += 1;
            }
        }
    }

    /// Adds an item, if there is a consumer for it. Returns whether the channel is intact.
    pub(crate) fn push(&mut self, id: &ChannelId, item: Item) -> bool {
        let channel = self.get(id);
        if channel.broken {
            return false;
        }
        assert!(!channel.ended, "{item:?} comes after the end of {id:?}");
        channel.ended |= item == Item::End;
        if !channel.abandoned {
            channel.items.push_back(item);
        }
        true
    }

    /// Closes one end. The channel breaks if the producer has not finished or the consumer has failed. Some items in
    /// transit may then be lost.
    pub(crate) fn leave(&mut self, id: &ChannelId, end: End, finished: bool, lost: usize) {
        let channel = self.get(id);
        match end {
            End::Consumer if finished => {
                channel.abandoned = true;
                channel.items.clear();
            }
            End::Consumer => channel.broken = true,
            End::Producer if channel.ended => {}
            End::Producer => {
                channel.broken = true;
                channel.items.truncate(channel.items.len().saturating_sub(lost));
            }
        }
    }
}
