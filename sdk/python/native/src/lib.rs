//! The extension module `millrace_native`, which `millrace build` links into the Python runtime.
//!
//! It converts common values to JSON and back, without intermediate objects. Each function takes the general codec
//! of `millrace/values.py` as an argument, and calls it for anything unusual. Both produce the same texts and values.
//! `millrace/layouts.py` describes each class once.

#[cfg(target_family = "wasm")]
mod allocator;
mod copier;
mod ffi;
mod layout;
#[cfg(target_family = "wasm")]
mod local_time;
mod object;
mod reader;
mod strings;
mod syntax;
mod writer;

use std::ffi::{CStr, c_int};
use std::ptr::{dangling, null, null_mut};

use crate::ffi::{PyMethodDef, PyModuleDef, PyObject};
use crate::object::{Kind, Object, Result, Stop};

/// `freeze(layouts, has_lists, general, value)` returns an atom unchanged, and the JSON of other values as `bytes`.
fn freeze([layouts, has_lists, general, value]: &[Object; 4]) -> Result<Object> {
    if matches!(value.kind(), Kind::Str | Kind::Int | Kind::Float | Kind::Bool | Kind::None) {
        return Ok(value.clone());
    }

    match writer::value(value, layouts, has_lists.is_true()) {
        Err(Stop::Unusual) => general.call(value),
        json => Object::from_bytes(&json?),
    }
}

/// `copy(layouts, general, value)` returns what writing and reading the value would.
fn copy([layouts, general, value]: &[Object; 3]) -> Result<Object> {
    match copier::copy(value, layouts) {
        Err(Stop::Unusual) => general.call(value),
        copy => copy,
    }
}

/// `write(general, frozen)` returns the JSON of frozen values as a `str`.
fn write([general, frozen]: &[Object; 2]) -> Result<Object> {
    Object::from_utf8(&writer::frozen(frozen, general)?)
}

/// `write_lines(general, items)` is like `write`, with one line for each item of a list.
fn write_lines([general, items]: &[Object; 2]) -> Result<Object> {
    Object::from_utf8(&writer::frozen_lines(items, general)?)
}

/// `read(classes, thaw, general, json)` parses a `str`, or the `bytes` that `freeze` has returned.
fn read([classes, thaw, general, json]: &[Object; 4]) -> Result<Object> {
    let is_bytes = json.kind() == Kind::Bytes;
    let text = if is_bytes { json.bytes() } else { json.utf8() };

    match text.and_then(|text| reader::read(text, classes, thaw)) {
        Err(Stop::Unusual) if is_bytes => general.call(&Object::from_utf8(json.bytes()?)?),
        Err(Stop::Unusual) => general.call(json),
        value => value,
    }
}

/// `read_head(classes, thaw, json)` returns the results of [`reader::read_head`], or None for an unusual text.
fn read_head([classes, thaw, json]: &[Object; 3]) -> Result<Object> {
    tuple_or_none(reader::read_head(json.utf8()?, classes, thaw))
}

/// `read_part(classes, thaw, json, offset)` returns the results of [`reader::read_part`], or None for an unusual text.
fn read_part([classes, thaw, json, offset]: &[Object; 4]) -> Result<Object> {
    let offset = offset.to_i64().and_then(|offset| usize::try_from(offset).ok()).ok_or(Stop::Unusual)?;
    tuple_or_none(reader::read_part(json.utf8()?, offset, classes, thaw))
}

fn tuple_or_none(results: Result<Vec<Object>>) -> Result<Object> {
    match results {
        Err(Stop::Unusual) => Object::none(),
        results => Object::tuple(results?.drain(..)),
    }
}

/// `fill_gaps()` prepares the heap for the runtime's snapshot.
fn fill_gaps([]: &[Object; 0]) -> Result<Object> {
    #[cfg(target_family = "wasm")]
    allocator::fill_gaps();

    Object::none()
}

/// `set_time_zone(rules)` takes the function that `local_time::set_rules` describes, or None for UTC.
#[cfg(target_family = "wasm")]
fn set_time_zone([rules]: &[Object; 1]) -> Result<Object> {
    local_time::set_rules((rules.kind() != Kind::None).then(|| rules.clone()));
    Object::none()
}

/// Calls a function with the interpreter's arguments.
///
/// # Safety
///
/// `arguments` must point to `count` objects.
unsafe fn enter<const N: usize>(
    function: fn(&[Object; N]) -> Result<Object>,
    arguments: *const *mut PyObject,
    count: isize,
) -> *mut PyObject {
    // The pointer may be null if there are no arguments.
    let arguments = if count == 0 { dangling() } else { arguments };

    let result = if usize::try_from(count) == Ok(N) {
        // SAFETY: `Object` is a transparent pointer, and the caller keeps the arguments alive.
        function(unsafe { &*arguments.cast() })
    } else {
        Err(Stop::Unusual)
    };

    match result {
        Ok(object) => object.into_raw(),
        Err(Stop::Raised) => null_mut(),
        Err(Stop::Unusual) => {
            ffi::PyErr_BadArgument();
            null_mut()
        }
    }
}

macro_rules! method {
    ($name:literal, $function:ident) => {{
        unsafe extern "C" fn entry(_: *mut PyObject, arguments: *const *mut PyObject, count: isize) -> *mut PyObject {
            // SAFETY: this is the calling convention `METH_FASTCALL`.
            unsafe { enter($function, arguments, count) }
        }
        PyMethodDef { name: $name.as_ptr(), function: Some(entry), flags: ffi::METH_FASTCALL, doc: null() }
    }};
}

const NAME: &CStr = c"millrace_native";
const STABLE_ABI: c_int = 3;

/// Creates the module. The interpreter calls this once.
#[unsafe(no_mangle)]
extern "C" fn PyInit_millrace_native() -> *mut PyObject {
    #[cfg(target_family = "wasm")]
    allocator::install();

    let end = PyMethodDef { name: null(), function: None, flags: 0, doc: null() };
    let methods = Box::new([
        method!(c"freeze", freeze),
        method!(c"copy", copy),
        method!(c"write", write),
        method!(c"write_lines", write_lines),
        method!(c"read", read),
        method!(c"read_head", read_head),
        method!(c"read_part", read_part),
        method!(c"fill_gaps", fill_gaps),
        #[cfg(target_family = "wasm")]
        method!(c"set_time_zone", set_time_zone),
        end,
    ]);
    let definition = Box::new(PyModuleDef {
        base: [1, 0, 0, 0, 0],
        name: NAME.as_ptr(),
        doc: null(),
        state_bytes: -1,
        methods: Box::leak(methods).as_ptr(),
        hooks: [0; 4],
    });

    // SAFETY: the definition and its methods are never freed.
    unsafe { ffi::PyModule_Create2(Box::leak(definition), STABLE_ABI) }
}
