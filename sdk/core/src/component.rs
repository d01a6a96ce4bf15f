//! The core as a Wasm component. The application is a second component, which exports `millrace:functions/functions`.
#![expect(unsafe_code, reason = "calls of the component ABI")]

mod stored_state;

use std::collections::BTreeMap;
use std::rc::Rc;

use millrace::{Args, Environment, Result};
use wasip2::filesystem::preopens::get_directories;
use wasip2::filesystem::types::{Descriptor, DescriptorFlags, OpenFlags, PathFlags};

use crate::application;
use crate::layer::Layer;
use crate::settings::{self, Settings};

/// The cluster adds this file to uploaded source.
const SOURCE_MARKER: &str = ".millrace/source";

/// The return area for a call's `result<string, string>`.
#[repr(C)]
struct Outcome {
    is_error: u8,
    text: *mut u8,
    len: usize,
}

#[link(wasm_import_module = "millrace:functions/functions@0.1.0")]
unsafe extern "C" {
    #[link_name = "build"]
    fn build_plan(context: *const u8, context_len: usize, outcome: *mut Outcome);
    #[link_name = "call"]
    fn call_function(function: u32, input: *const u8, input_len: usize, outcome: *mut Outcome);
}

/// A string or a list of bytes.
#[repr(C)]
struct Bytes {
    start: *mut u8,
    len: usize,
}

/// A file of the component: its name and its content.
#[repr(C)]
struct File(Bytes, Bytes);

/// A `list<file>`.
#[repr(C)]
struct Files {
    start: *mut File,
    len: usize,
}

#[link(wasm_import_module = "millrace:app/files@0.4.0")]
unsafe extern "C" {
    #[link_name = "all"]
    fn all_files(files: *mut Files);
}

impl Bytes {
    /// Takes ownership of the bytes.
    ///
    /// # Safety
    /// The bytes must belong to a list that a call has just returned, and must be taken only once.
    unsafe fn take(self) -> Vec<u8> {
        if self.len == 0 {
            return Vec::new();
        }
        // SAFETY: a list's bytes are allocated by this component's `cabi_realloc`, for their length.
        unsafe { Vec::from_raw_parts(self.start, self.len, self.len) }
    }
}

/// Makes a call and takes ownership of its result.
fn outcome_of(call: impl FnOnce(*mut Outcome)) -> Result<String, String> {
    let mut outcome = Outcome { is_error: 0, text: std::ptr::null_mut(), len: 0 };
    call(&raw mut outcome);
    let text = if outcome.len == 0 {
        String::new()
    } else {
        // SAFETY: this component's `cabi_realloc` allocated the text with exactly this length, and nothing else owns
        // it. The component model guarantees that strings are valid UTF-8.
        unsafe { String::from_raw_parts(outcome.text, outcome.len, outcome.len) }
    };
    if outcome.is_error == 0 { Ok(text) } else { Err(text) }
}

/// Opens one of the component's files, if it exists.
fn open(path: &str) -> Option<Descriptor> {
    let (root, _) = get_directories().pop()?;
    root.open_at(PathFlags::empty(), path, OpenFlags::empty(), DescriptorFlags::READ).ok()
}

/// The functions of the other component.
struct Imported;

impl Layer for Imported {
    fn build(&self, context: &str) -> Result<String, String> {
        // SAFETY: the text lives as long as the call, and the outcome has the layout of `result<string, string>`.
        outcome_of(|outcome| unsafe { build_plan(context.as_ptr(), context.len(), outcome) })
    }

    fn files(&self) -> BTreeMap<String, String> {
        let mut files = Files { start: std::ptr::null_mut(), len: 0 };
        // SAFETY: `files` has the layout of `list<file>`.
        unsafe { all_files(&raw mut files) };
        if files.len == 0 {
            return BTreeMap::new();
        }
        // SAFETY: as in `Bytes::take`; the files are contiguous in memory.
        let files = unsafe { Vec::from_raw_parts(files.start, files.len, files.len) };
        // SAFETY: each name and each content is taken once.
        let texts = files.into_iter().map(|File(name, content)| unsafe { [name.take(), content.take()] });
        texts.filter_map(|[name, content]| String::from_utf8(name).ok().zip(String::from_utf8(content).ok())).collect()
    }

    fn settings(&self) -> Settings {
        let read = || {
            let file = open(settings::FILE)?;
            serde_json::from_slice(&file.read(file.stat().ok()?.size, 0).ok()?.0).ok()
        };
        let mut settings: Settings = read().unwrap_or_default();

        // Source may come with megabytes of packages, so its runtime reads files on demand. Its settings cannot say so:
        // the cluster recognises unchanged source by a digest that includes them.
        settings.reads_files |= open(SOURCE_MARKER).is_some();
        settings
    }

    fn call(&self, function: u32, input: &str) -> Result<String, String> {
        // SAFETY: as in `build`.
        outcome_of(|outcome| unsafe { call_function(function, input.as_ptr(), input.len(), outcome) })
    }
}

/// Builds the application whose functions the other component has.
pub fn build(env: &Environment, args: &Args) -> Result<()> {
    let layer: Rc<dyn Layer> = Rc::new(Imported);
    application::build(&layer, env, args)
}
