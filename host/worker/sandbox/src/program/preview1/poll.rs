//! Sleeping, and waiting for descriptors. Only stdin can be unready, and only between the batches of a resident program.

use std::time::Duration;

use wasmtime::Linker;

use super::abi::{Errno, Memory, WASI_UNSTABLE, WasiResult, item_addresses};
use super::data::{Descriptor, Guest, ModuleData, memory_and_data, serve};
use super::system::now_ns;

const SUBSCRIPTION_BYTES: u64 = 48;
const EVENT_BYTES: u64 = 32;
const EVENT_CLOCK: u8 = 0;
const EVENT_READ: u8 = 1;
const TIMEOUT_IS_ABSOLUTE: u8 = 1;
const FLAG_HANGUP: u64 = 1;

/// In `wasi_unstable`, a subscription to a clock begins with an identifier that has no meaning.
const UNSTABLE_CLOCK_PADDING: u64 = 8;

pub(super) fn link(linker: &mut Linker<ModuleData>, version: &str) -> wasmtime::Result<()> {
    let clock_padding = if version == WASI_UNSTABLE { UNSTABLE_CLOCK_PADDING } else { 0 };

    linker.func_wrap_async(version, "poll_oneoff", move |guest: Guest<'_>, (input, output, count, result)| {
        Box::new(poll(guest, input, output, count, result, clock_padding))
    })?;
    Ok(())
}

/// When a subscription is due. A poll reports those that come first in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Due {
    Now,
    /// This precedes any timeout, or a program that polls in a loop would never end its batch.
    NextBatch,
    AfterNs(u64),
}

struct Subscription {
    user_data: u64,
    event_type: u8,
    errno: Errno,
    reads_stdin: bool,
    due: Due,
}

fn read_subscription(
    memory: &mut Memory<'_>,
    data: &mut ModuleData,
    address: u64,
    clock_padding: u64,
) -> WasiResult<Subscription> {
    let user_data = u64::from_le_bytes(memory.read(address)?);
    let [event_type] = memory.read(address + 8)?;
    let details = if event_type == EVENT_CLOCK { address + 16 + clock_padding } else { address + 16 };
    let clock_or_descriptor = u32::from_le_bytes(memory.read(details)?);
    let ready = Subscription { user_data, event_type, errno: Errno::Success, reads_stdin: false, due: Due::Now };

    if event_type == EVENT_CLOCK {
        let mut wait_ns = u64::from_le_bytes(memory.read(details + 8)?);
        let [flags] = memory.read(details + 24)?;
        if flags & TIMEOUT_IS_ABSOLUTE != 0 {
            wait_ns = wait_ns.saturating_sub(now_ns(data, clock_or_descriptor)?);
        }
        let due = if wait_ns == 0 { Due::Now } else { Due::AfterNs(wait_ns) };
        return Ok(Subscription { due, ..ready });
    }

    Ok(match data.descriptor(clock_or_descriptor) {
        Ok(Descriptor::Stdin) if event_type == EVENT_READ => {
            let due = if data.pipes.available_bytes().is_some() { Due::Now } else { Due::NextBatch };
            Subscription { reads_stdin: true, due, ..ready }
        }
        Ok(_) => ready,
        Err(errno) => Subscription { errno, ..ready },
    })
}

/// Waits until the first subscriptions are due, and reports them. The adapter's call limits the total time asleep.
async fn poll(
    mut guest: Guest<'_>,
    input: u32,
    output: u32,
    count: u32,
    result: u32,
    clock_padding: u64,
) -> wasmtime::Result<i32> {
    let (mut memory, data) = memory_and_data(&mut guest)?;
    let subscriptions: WasiResult<Vec<Subscription>> = item_addresses(input, count, SUBSCRIPTION_BYTES + clock_padding)
        .and_then(|addresses| {
            addresses.map(|address| read_subscription(&mut memory, data, address, clock_padding)).collect()
        });
    let mut subscriptions = match subscriptions {
        Ok(subscriptions) => subscriptions,
        Err(errno) => return Ok(errno as i32),
    };

    let pipes = data.pipes.clone();
    let first = subscriptions.iter().map(|subscription| subscription.due).min();
    match first {
        None => return Ok(Errno::Invalid as i32),
        Some(Due::Now) => {}
        Some(Due::NextBatch) => pipes.readable().await,
        Some(Due::AfterNs(wait_ns)) => tokio::time::sleep(Duration::from_nanos(wait_ns)).await,
    }
    subscriptions.retain(|subscription| Some(subscription.due) == first);

    let stdin_bytes = pipes.available_bytes().unwrap_or(0) as u64;
    serve(guest, |memory, _| {
        for (address, subscription) in item_addresses(output, count, EVENT_BYTES)?.zip(&subscriptions) {
            // The event's type follows an error number of 16 bits.
            let error_and_type = subscription.errno as u64 | u64::from(subscription.event_type) << 16;
            let available_bytes = if subscription.reads_stdin { stdin_bytes } else { 1 };
            let flags = if available_bytes == 0 { FLAG_HANGUP } else { 0 };
            memory.write_words(address, &[subscription.user_data, error_and_type, available_bytes, flags])?;
        }
        memory.write_size(result, subscriptions.len())
    })
}
