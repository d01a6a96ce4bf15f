//! Arguments, environment, clocks, random numbers and exits.

use ring::rand::{SecureRandom, SystemRandom};
use wasmtime::Linker;
use wasmtime_wasi::I32Exit;

use super::abi::{Errno, Memory, WASI, WasiResult};
use super::data::{Guest, ModuleData, memory_and_data, serve};
use crate::capability::filesystem::inode::since_1970;

/// Maximum number of random bytes per call.
const RANDOM_BYTES_MAX: u32 = 1024 * 1024;

/// How much of the message and of the file name of an abort is shown, in bytes of UTF-16.
const ABORT_TEXT_BYTES_MAX: u32 = 1024;

/// The status of a Unix process that has aborted.
const ABORT_STATUS: i32 = 134;

const CLOCK_REALTIME: u32 = 0;
const CLOCK_LAST: u32 = 3;
const CLOCK_RESOLUTION_NS: u64 = 1000;

type Strings = fn(&ModuleData) -> &[String];

pub(super) fn link(linker: &mut Linker<ModuleData>) -> wasmtime::Result<()> {
    link_strings(linker, "args", |data| &data.args)?;
    link_strings(linker, "environ", |data| &data.environment)?;

    linker.func_wrap(WASI, "clock_res_get", |guest: Guest<'_>, clock: u32, result: u32| {
        serve(guest, |memory, data| {
            now_ns(data, clock).and_then(|_| memory.write_words(result, &[CLOCK_RESOLUTION_NS]))
        })
    })?;

    linker.func_wrap(WASI, "clock_time_get", |guest: Guest<'_>, clock: u32, _: u64, result: u32| {
        serve(guest, |memory, data| memory.write_words(result, &[now_ns(data, clock)?]))
    })?;

    linker.func_wrap(WASI, "random_get", |guest: Guest<'_>, buffer: u32, length: u32| {
        serve(guest, |memory, _| {
            if length > RANDOM_BYTES_MAX {
                return Err(Errno::Invalid);
            }
            SystemRandom::new().fill(memory.bytes(buffer, length as usize)?).map_err(|_| Errno::Io)
        })
    })?;

    linker.func_wrap(WASI, "proc_exit", |status: i32| -> wasmtime::Result<()> { Err(I32Exit(status).into()) })?;

    // AssemblyScript imports these two unless it is compiled with a WASI shim.
    linker.func_wrap("env", "abort", abort)?;
    linker.func_wrap("env", "seed", || since_1970().as_secs_f64())?;

    // This tells a JavaScript host to renew its views of the memory.
    linker.func_wrap("env", "emscripten_notify_memory_growth", |_memory: u32| {})?;
    Ok(())
}

/// Links `NAME_sizes_get` and `NAME_get`, which pass a list of C strings.
fn link_strings(linker: &mut Linker<ModuleData>, name: &str, strings: Strings) -> wasmtime::Result<()> {
    linker.func_wrap(WASI, &format!("{name}_sizes_get"), move |guest: Guest<'_>, count: u32, size: u32| {
        serve(guest, |memory, data| {
            memory.write_size(count, strings(data).len())?;
            memory.write_size(size, strings(data).iter().map(|text| text.len() + 1).sum())
        })
    })?;

    linker.func_wrap(WASI, &format!("{name}_get"), move |guest: Guest<'_>, pointers: u32, buffer: u32| {
        serve(guest, |memory, data| {
            let mut texts = Vec::new();
            for (pointer, text) in (u64::from(pointers)..).step_by(size_of::<u32>()).zip(strings(data)) {
                memory.write_size(pointer, buffer as usize + texts.len())?;
                texts.extend_from_slice(text.as_bytes());
                texts.push(0);
            }
            memory.write(buffer, &texts)
        })
    })?;
    Ok(())
}

/// The monotonic clock and the CPU clocks all count from the start of the process.
pub(super) fn now_ns(data: &ModuleData, clock: u32) -> WasiResult<u64> {
    if clock > CLOCK_LAST {
        return Err(Errno::Invalid);
    }
    let time = if clock == CLOCK_REALTIME { since_1970() } else { data.started.elapsed() };
    u64::try_from(time.as_nanos()).map_err(|_| Errno::Invalid)
}

fn abort(mut guest: Guest<'_>, message: u32, file: u32, line: u32, column: u32) -> wasmtime::Result<()> {
    let (mut memory, data) = memory_and_data(&mut guest)?;
    let message = assemblyscript_string(&mut memory, message).unwrap_or_default();
    let file = assemblyscript_string(&mut memory, file).unwrap_or_default();

    data.pipes.write_stderr(format!("abort: {message} at {file}:{line}:{column}\n").as_bytes());
    Err(I32Exit(ABORT_STATUS).into())
}

/// Reads a string in UTF-16, which its length in bytes precedes.
fn assemblyscript_string(memory: &mut Memory<'_>, address: u32) -> WasiResult<String> {
    let length = u32::from_le_bytes(memory.read(address.checked_sub(4).ok_or(Errno::BadAddress)?)?);
    let (units, _) = memory.bytes(address, length.min(ABORT_TEXT_BYTES_MAX) as usize)?.as_chunks();

    let units: Vec<u16> = units.iter().copied().map(u16::from_le_bytes).collect();
    Ok(String::from_utf16_lossy(&units))
}
