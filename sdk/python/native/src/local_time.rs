//! Replaces the C library's `localtime_r`, which knows only UTC. Both `datetime` and `time` depend on it.
//!
//! The linker prefers the C library's function, so `millrace build` redirects its callers afterwards. A guest has only
//! one thread, so the statics need no lock.

use std::ffi::{c_char, c_int};
use std::hint::black_box;
use std::ptr::null_mut;

use crate::object::{Object, Result, Stop};

/// WASI's `struct tm`.
#[repr(C)]
struct Tm {
    /// From `tm_sec` to `tm_yday`.
    calendar: [c_int; 8],
    is_dst: c_int,
    offset_seconds: c_int,
    abbreviation: *const c_char,
    nanoseconds: c_int,
}

unsafe extern "C" {
    fn gmtime_r(seconds: &i64, result: *mut Tm) -> *mut Tm;
}

/// The function that knows the time zone. `None` stands for UTC.
static mut RULES: Option<Object> = None;

/// The `bytes` that the latest result points to.
static mut ABBREVIATION: Option<Object> = None;

/// Sets the time zone. `rules` maps seconds since 1970 to `(offset in seconds, is summer time, abbreviation as bytes)`.
pub fn set_rules(rules: Option<Object>) {
    // If a function's address is taken, the linker makes a trampoline for it, which earlier libraries can call.
    black_box(millrace_localtime_r as *const ());

    // SAFETY: there are no references to the static.
    unsafe { RULES = rules };
}

/// # Safety
///
/// As for `localtime_r`. The result's abbreviation is valid until the next call.
#[unsafe(no_mangle)]
unsafe extern "C" fn millrace_localtime_r(seconds: &i64, result: *mut Tm) -> *mut Tm {
    let rules = &raw const RULES;

    // SAFETY: the caller provides room for the result. The clone outlives a change of the rules.
    unsafe {
        let Some(rules) = (*rules).clone() else {
            return gmtime_r(seconds, result);
        };

        convert(&rules, *seconds, result).unwrap_or_else(|_| {
            // The caller raises its own exception.
            crate::ffi::PyErr_Clear();
            null_mut()
        })
    }
}

unsafe fn convert(rules: &Object, seconds: i64, result: *mut Tm) -> Result<*mut Tm> {
    let answer = rules.call(&Object::from_i64(seconds)?)?;
    let mut items = answer.items();
    let mut next = || items.next().ok_or(Stop::Unusual)?;
    let (offset, is_dst, abbreviation) = (next()?, next()?, next()?);

    let offset_seconds = offset.to_i64().and_then(|offset| c_int::try_from(offset).ok()).ok_or(Stop::Unusual)?;
    let local_seconds = seconds.saturating_add(offset_seconds.into());

    // SAFETY: `gmtime_r` returns null, or `result` with all fields set. Python ends all `bytes` with a NUL.
    unsafe {
        if let Some(local) = gmtime_r(&local_seconds, result).as_mut() {
            local.is_dst = is_dst.is_true().into();
            local.offset_seconds = offset_seconds;
            local.abbreviation = abbreviation.bytes()?.as_ptr().cast();
            ABBREVIATION = Some(abbreviation);
            return Ok(result);
        }
    }
    Ok(null_mut())
}
