//! Rewrites the memory copies and fills in a component's modules, so that no guest can block a thread with one of them.
//!
//! wasmtime runs each `memory.copy` and `memory.fill` as a host call that cannot be interrupted, whatever its length. A
//! fill of 16 MB delayed all other guests while the kernel provided the memory. Also, most copies are a few bytes and
//! cost less than the call. So each module gets two replacement functions. They handle short byte ranges inline, and
//! long ones piece by piece.
//!
//! Compilers move structs by copies of a constant length. wasmtime inlines these, but checks the bounds of both ends,
//! which takes as many instructions as the copy. They become plain loads and stores, which guard pages check for free.

use std::ops::RangeInclusive;

use wasm_encoder::{InstructionSink, MemArg};
use wasmparser::Operator;

use super::Parsed;
use super::instructions::instructions;

/// wasmtime itself copies up to this many bytes inline if the length is a constant.
const INLINE_COPY_BYTES: u32 = 128;

/// Constant lengths that are copied by loads and stores. The longest copy still fits into the vector registers.
const EXPANDED_BYTES: RangeInclusive<u32> = 8..=224;

/// Indices of the added functions in the module.
#[derive(Debug, Clone, Copy)]
pub(super) struct Added {
    pub(super) copy: u32,
    pub(super) fill: u32,
}

/// Rewrites the copies and fills of a function. `scratch` is the first of two spare locals. Without them, copies are
/// not expanded.
pub(super) fn rewrite(original: &[u8], scratch: Option<u32>, added: Added) -> Parsed<Vec<u8>> {
    let mut code = Vec::with_capacity(original.len());
    let mut constant = None;
    for instruction in instructions(original) {
        let (operator, bytes) = instruction?;
        match operator {
            Operator::MemoryCopy { dst_mem: 0, src_mem: 0 } => match (constant, scratch) {
                (Some(length), Some(scratch)) if EXPANDED_BYTES.contains(&length) => {
                    expand_copy(&mut InstructionSink::new(&mut code), length, scratch);
                }
                (Some(..=INLINE_COPY_BYTES), _) => code.extend_from_slice(bytes),
                _ => _ = InstructionSink::new(&mut code).call(added.copy),
            },
            Operator::MemoryFill { mem: 0 } => _ = InstructionSink::new(&mut code).call(added.fill),
            _ => code.extend_from_slice(bytes),
        }
        constant = if let Operator::I32Const { value } = operator { Some(value.cast_unsigned()) } else { None };
    }
    Ok(code)
}

/// Emits a copy whose three operands are on the stack. The locals `first_local` and `first_local + 1` hold the
/// addresses.
///
/// All bytes are read before any is written, so source and destination may overlap. The last bytes are written first,
/// so a copy that traps has changed nothing.
fn expand_copy(code: &mut InstructionSink<'_>, length: u32, first_local: u32) {
    let to = first_local;
    let from = first_local + 1;
    code.drop().local_set(from).local_set(to);
    // Pieces do not overlap: a later load of a field is slow if it needs the bytes of two stores.
    let mut pieces = Vec::new();
    let mut offset = 0;
    while offset < length {
        let width = 1 << (length - offset).min(16).ilog2();
        pieces.push((width, MemArg { offset: offset.into(), align: 0, memory_index: 0 }));
        offset += width;
    }
    for &(width, at) in &pieces {
        code.local_get(to).local_get(from);
        match width {
            16 => code.v128_load(at),
            8 => code.i64_load(at),
            4 => code.i32_load(at),
            2 => code.i32_load16_u(at),
            _ => code.i32_load8_u(at),
        };
    }
    for &(width, at) in pieces.iter().rev() {
        match width {
            16 => code.v128_store(at),
            8 => code.i64_store(at),
            4 => code.i32_store(at),
            2 => code.i32_store16(at),
            _ => code.i32_store8(at),
        };
    }
}
