//! The interfaces `caches`, `description` and `failures`.

use super::bindings::exports::millrace::diagnostics::{caches, description, failures};
use super::exports::{Builder, Exports, with_instance};
use super::imports::report_panics;
use crate::program::Program;
use crate::runtime::care::{self, Care};

impl<B: Builder> caches::Guest for Exports<B> {
    fn set_limit(bytes: u32) {
        crate::heap::CACHE_LIMIT_BYTES.set(bytes as usize);
    }
}

impl<B: Builder> description::Guest for Exports<B> {
    fn describe(args: Vec<String>) -> Result<String, String> {
        report_panics();
        Program::describe(B::build, &args).map_err(|error| error.to_string())
    }
}

impl<B: Builder> failures::Guest for Exports<B> {
    fn set_care(care: failures::Care) {
        care::set_care(match care {
            failures::Care::None => Care::None,
            failures::Care::Skipping => Care::Skipping,
            failures::Care::Careful => Care::Careful,
            failures::Care::Searching => Care::Searching,
        });
    }

    fn complete_rows(node: u32, port: u32, batch: Vec<u8>) -> Result<(), String> {
        with_instance(|instance| instance.complete_rows(node, port, &batch))
    }

    fn last_cause() -> failures::Cause {
        if care::IS_ROW_TOO_LONG.get() { failures::Cause::RowTooLong } else { failures::Cause::Other }
    }
}
