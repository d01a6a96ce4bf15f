//! The services as a Wasm component, which exports `millrace:functions/services`.
#![expect(unsafe_code, reason = "calls of the component ABI")]

mod bytes;
mod compression;
mod crypto;
mod files;
mod http;
mod platform;
mod variables;
mod zones;

use std::cell::RefCell;

use millrace::glue::bindings::millrace::app::host;
use millrace::glue::bindings::millrace::connector::outside;
use millrace::{Error, Result};
use millrace_services::connections::Connections;
use millrace_services::states;

struct Host;

impl states::Store for Host {
    fn get(&self, state: u32, keys: &[u8]) -> Vec<u8> {
        host::get(state, keys)
    }

    fn scan(&self, state: u32, prefix: &[u8], after: Option<&[u8]>, bytes_max: u32) -> Vec<u8> {
        host::scan(state, prefix, after, bytes_max)
    }

    fn put(&self, state: u32, changes: &[u8]) {
        host::put(state, changes);
    }

    fn now_ms(&self) -> i64 {
        host::now_ms()
    }
}

fn answer(request: &str) -> Result<String> {
    if let Ok(request) = serde_json::from_str(request) {
        return states::answer(&Host, request);
    }
    let secret = |name: &str| outside::secret(name).map_err(Error::msg);
    let answer = match serde_json::from_str(request) {
        Ok(request) => CONNECTIONS.with_borrow_mut(|connections| connections.answer(request, secret)),
        Err(_) => platform::answer(serde_json::from_str(request)?),
    };
    Ok(answer?.to_string())
}

/// A `result<string, string>`.
#[repr(C)]
struct Outcome {
    is_error: u8,
    text: *const u8,
    len: usize,
}

thread_local! {
    static CONNECTIONS: RefCell<Connections> = RefCell::default();
    /// The last answer, which the caller reads after the call.
    static LAST: RefCell<(Outcome, String)> =
        const { RefCell::new((Outcome { is_error: 0, text: std::ptr::null(), len: 0 }, String::new())) };
}

/// # Safety
/// The text must have been allocated by this component's `cabi_realloc`, for its length.
#[unsafe(export_name = "millrace:functions/services@0.1.0#request")]
unsafe extern "C" fn request(text: *mut u8, len: usize) -> *const Outcome {
    // SAFETY: the canonical ABI hands over such a text, in valid UTF-8.
    let request = if len == 0 { String::new() } else { unsafe { String::from_raw_parts(text, len, len) } };
    let answer = answer(&request);
    let is_error = u8::from(answer.is_err());
    let text = answer.unwrap_or_else(|error| error.to_string());
    LAST.with_borrow_mut(|last| {
        *last = (Outcome { is_error, text: text.as_ptr(), len: text.len() }, text);
        &raw const last.0
    })
}
