//! Rewrites the copies and fills of one function.

use std::ops::RangeInclusive;

use wasm_encoder::{Encode, InstructionSink, MemArg, ValType};
use wasmparser::{BinaryReaderError, FunctionBody, Operator};

/// wasmtime itself copies up to this many bytes inline if the length is a constant.
const INLINE_COPY_BYTES: u32 = 128;

/// Constant lengths that are copied by loads and stores. The longest copy still fits into the vector registers.
const EXPANDED_BYTES: RangeInclusive<u32> = 8..=224;

/// Copies are expanded only in functions within these limits, so that the result stays within the validator's limits.
const EXPANDED_BODY_BYTES_MAX: usize = 128 * 1024;
const EXPANDED_LOCALS_MAX: u64 = 10_000;

/// Indices of the added functions in the module.
#[derive(Debug, Clone, Copy)]
pub(super) struct Added {
    pub(super) copy: u32,
    pub(super) fill: u32,
}

/// Returns the new body of a function with this many parameters.
pub(super) fn rewrite(body: &FunctionBody<'_>, parameters: usize, added: Added) -> Result<Vec<u8>, BinaryReaderError> {
    let mut locals = parameters as u64;
    for group in body.get_locals_reader()? {
        locals += u64::from(group?.0);
    }
    let may_expand = locals <= EXPANDED_LOCALS_MAX && body.as_bytes().len() <= EXPANDED_BODY_BYTES_MAX;
    let mut operators = body.get_operators_reader()?;
    let mut original = body.get_binary_reader();
    let groups = original.read_var_u32()?;
    let declarations = original.read_bytes(operators.original_position() - original.original_position())?;

    let mut code = Vec::with_capacity(body.as_bytes().len());
    let mut constant = None;
    let mut is_expanded = false;
    while !operators.eof() {
        let operator = operators.read()?;
        let bytes = original.read_bytes(operators.original_position() - original.original_position())?;
        match operator {
            Operator::MemoryCopy { dst_mem: 0, src_mem: 0 } => match constant {
                Some(length) if may_expand && EXPANDED_BYTES.contains(&length) => {
                    expand_copy(&mut InstructionSink::new(&mut code), length, locals as u32);
                    is_expanded = true;
                }
                Some(..=INLINE_COPY_BYTES) => code.extend_from_slice(bytes),
                _ => _ = InstructionSink::new(&mut code).call(added.copy),
            },
            Operator::MemoryFill { mem: 0 } => _ = InstructionSink::new(&mut code).call(added.fill),
            _ => code.extend_from_slice(bytes),
        }
        constant = if let Operator::I32Const { value } = operator { Some(value.cast_unsigned()) } else { None };
    }

    let mut rewritten = Vec::new();
    (groups + u32::from(is_expanded)).encode(&mut rewritten);
    rewritten.extend_from_slice(declarations);
    if is_expanded {
        2_u32.encode(&mut rewritten);
        ValType::I32.encode(&mut rewritten);
    }
    rewritten.append(&mut code);
    Ok(rewritten)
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
