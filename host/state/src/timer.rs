//! Timers as segments store them. The task keeps them in memory; their changes are sealed with those of the state.

use millrace_types::{Timer, TimerClock, TimerUpdate, key_group_for_key};

use crate::store::arena::Arena;

/// Appends an encoded timer. The bytes have the same order as the timers.
fn encode(timer: &Timer, bytes: &mut Vec<u8>) {
    bytes.push(u8::from(timer.clock() == TimerClock::ProcessingTime));
    bytes.extend_from_slice(&(timer.timestamp() ^ i64::MIN).to_be_bytes());
    bytes.extend_from_slice(&(timer.key().len() as u32).to_le_bytes());
    bytes.extend_from_slice(timer.key());
    bytes.extend_from_slice(timer.namespace());
}

/// Decodes a timer written by [`encode`]. Returns `None` if the bytes are malformed.
pub(crate) fn decode(bytes: &[u8]) -> Option<Timer> {
    let (clock, rest) = bytes.split_first()?;
    let clock = match clock {
        0 => TimerClock::EventTime,
        1 => TimerClock::ProcessingTime,
        _ => return None,
    };
    let (timestamp, rest) = rest.split_first_chunk::<8>()?;
    let (len, rest) = rest.split_first_chunk::<4>()?;
    let (key, namespace) = rest.split_at_checked(u32::from_le_bytes(*len) as usize)?;
    let timestamp = i64::from_be_bytes(*timestamp) ^ i64::MIN;
    Some(Timer::new(clock, timestamp, key, namespace))
}

/// Returns encoded timers by key group, in the order in which they were changed. Timers that are set have empty values,
/// deleted ones have none.
pub(crate) fn by_key_group(updates: &[TimerUpdate], max_parallelism: u32) -> impl Iterator<Item = (u16, Arena)> {
    let mut groups: Vec<Arena> = Vec::new();
    let mut encoded = Vec::new();
    for TimerUpdate { timer, set } in updates {
        encoded.clear();
        encode(timer, &mut encoded);
        let group = usize::from(key_group_for_key(timer.key(), max_parallelism).0);
        if groups.len() <= group {
            groups.resize_with(group + 1, Arena::default);
        }
        groups[group].push(&encoded, set.then_some(&[]));
    }
    (0..).zip(groups).filter(|(_, timers)| !timers.is_empty())
}
