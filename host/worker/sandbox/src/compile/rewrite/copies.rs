//! Replaces the bulk memory instructions of a function, so that no guest can block a thread with one of them.
//!
//! wasmtime runs each `memory.copy`, `memory.fill` and `memory.init` as a host call that cannot be interrupted, whatever
//! its length. Each becomes a call of an added function ([`super::functions`]), unless its length is a small constant.
//!
//! Compilers move structs by copies of a constant length. wasmtime inlines these, but checks the bounds of both ends,
//! which takes as many instructions as the copy. They become plain loads and stores, which guard pages check for free.

use std::ops::RangeInclusive;

use wasm_encoder::{InstructionSink, MemArg};
use wasmparser::Operator;

use super::functions::{Added, Bulk, Memories};
use super::instructions::instructions;
use super::sections::Parsed;

/// wasmtime itself copies up to this many bytes inline if the length is a constant.
const INLINE_COPY_BYTES: u32 = 128;

/// Constant lengths that are copied by loads and stores. The longest copy still fits into the vector registers.
const EXPANDED_BYTES: RangeInclusive<u32> = 8..=224;

/// Returns the new code of a function. `scratch` is the first of two spare locals. Without them, copies are not expanded.
pub(super) fn rewrite(original: &[u8], scratch: Option<u32>, added: &mut Added) -> Parsed<Vec<u8>> {
    let mut code = Vec::with_capacity(original.len());
    let mut constant = None;
    for instruction in instructions(original) {
        let (operator, bytes) = instruction?;
        match (Bulk::of(&operator), constant, scratch) {
            (Some(Bulk::Copy(memories)), Some(length), Some(scratch)) if EXPANDED_BYTES.contains(&length) => {
                expand_copy(&mut InstructionSink::new(&mut code), memories, length, scratch);
            }
            (Some(Bulk::Copy(_)), Some(..=INLINE_COPY_BYTES), _) | (None, ..) => code.extend_from_slice(bytes),
            (Some(bulk), ..) => _ = InstructionSink::new(&mut code).call(added.index_of(bulk)),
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
fn expand_copy(code: &mut InstructionSink<'_>, memories: Memories, length: u32, first_local: u32) {
    let to = first_local;
    let from = first_local + 1;
    code.drop().local_set(from).local_set(to);
    // Pieces do not overlap: a later load of a field is slow if it needs the bytes of two stores.
    let mut pieces = Vec::new();
    let mut offset = 0;
    while offset < length {
        let width = 1 << (length - offset).min(16).ilog2();
        pieces.push((width, u64::from(offset)));
        offset += width;
    }
    for &(width, offset) in &pieces {
        let at = MemArg { offset, align: 0, memory_index: memories.from };
        code.local_get(to).local_get(from);
        match width {
            16 => code.v128_load(at),
            8 => code.i64_load(at),
            4 => code.i32_load(at),
            2 => code.i32_load16_u(at),
            _ => code.i32_load8_u(at),
        };
    }
    for &(width, offset) in pieces.iter().rev() {
        let at = MemArg { offset, align: 0, memory_index: memories.to };
        match width {
            16 => code.v128_store(at),
            8 => code.i64_store(at),
            4 => code.i32_store(at),
            2 => code.i32_store16(at),
            _ => code.i32_store8(at),
        };
    }
}
