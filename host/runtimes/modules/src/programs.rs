//! The module of the program adapter (`sdk/core/src/programs`), with its import from `sdk/wit/program`.

use std::rc::Rc;

use millrace::{Args, Environment, Result};
use millrace_core::programs::{self, Command, Launcher};

/// A string or a list of bytes, as the component ABI lays it out.
#[repr(C)]
struct List {
    start: *const u8,
    len: usize,
}

#[link(wasm_import_module = "millrace:program/process@0.1.0")]
unsafe extern "C" {
    /// The component ABI passes the record `command` field by field, and each list as a pointer and a length.
    fn run(
        id: u32,
        args: *const List,
        args_len: usize,
        function: *const u8,
        function_len: usize,
        ok_statuses: *const u8,
        ok_statuses_len: usize,
        must_read_all: bool,
        input: *const u8,
        input_len: usize,
        is_last: bool,
        output: *mut List,
    );
}

fn run_on_host(command: &Command, input: &[u8], is_last: bool) -> Vec<u8> {
    let args: Vec<List> = command.args.iter().map(|arg| List { start: arg.as_ptr(), len: arg.len() }).collect();
    let mut output = List { start: std::ptr::null(), len: 0 };

    // SAFETY: all lists outlive the call, and `output` has the layout of `list<u8>`.
    unsafe {
        run(
            command.id,
            args.as_ptr(),
            args.len(),
            command.function.as_ptr(),
            command.function.len(),
            command.ok_statuses.as_ptr(),
            command.ok_statuses.len(),
            command.must_read_all,
            input.as_ptr(),
            input.len(),
            is_last,
            &raw mut output,
        );
    }

    if output.len == 0 {
        return Vec::new();
    }
    // SAFETY: this module's `cabi_realloc` allocated the output with exactly this length, and nothing else owns it.
    unsafe { Vec::from_raw_parts(output.start.cast_mut(), output.len, output.len) }
}

#[millrace::application]
fn build(env: &Environment, args: &Args) -> Result<()> {
    let launcher: Launcher = Rc::new(run_on_host);
    programs::build(&launcher, env, args)
}
