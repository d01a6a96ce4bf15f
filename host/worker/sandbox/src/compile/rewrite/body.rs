//! Runs the passes over one function, and declares the spare locals that they need.

use wasm_encoder::{Encode, ValType};
use wasmparser::FunctionBody;

use super::functions::Added;
use super::sections::Parsed;
use super::{control, copies, jumps};

/// Only functions within these limits may grow, so that they stay within the validator's limits.
const BODY_BYTES_MAX: usize = 128 * 1024;
const LOCALS_MAX: u64 = 10_000;

const SCRATCH_LOCALS: u32 = 2;

/// Returns the new body of a function with this many parameters.
pub(super) fn rewrite(body: &FunctionBody<'_>, parameters: usize, added: &mut Added, unrolls: bool) -> Parsed<Vec<u8>> {
    let mut locals = parameters as u64;
    for group in body.get_locals_reader()? {
        locals += u64::from(group?.0);
    }
    let scratch = (locals <= LOCALS_MAX && body.as_bytes().len() <= BODY_BYTES_MAX).then_some(locals as u32);
    let mut reader = body.get_binary_reader();
    let groups = reader.read_var_u32()?;
    let declarations =
        reader.read_bytes(body.get_operators_reader()?.original_position() - reader.original_position())?;
    let mut code = copies::rewrite(reader.read_bytes(reader.bytes_remaining())?, scratch, added)?;

    let mut rewritten = Vec::new();
    (groups + u32::from(scratch.is_some())).encode(&mut rewritten);
    rewritten.extend_from_slice(declarations);
    if let Some(scratch) = scratch {
        SCRATCH_LOCALS.encode(&mut rewritten);
        ValType::I32.encode(&mut rewritten);
        if code.len() <= BODY_BYTES_MAX {
            code = jumps::rewrite(&code)?.unwrap_or(code);
            code = control::rewrite(&code, scratch, unrolls)?;
        }
    }
    rewritten.append(&mut code);
    Ok(rewritten)
}
