//! Reads the instructions of a function together with their encodings, so that a pass can copy most of them unchanged.

use wasmparser::{BinaryReader, Operator, OperatorsReader};

use super::sections::Parsed;

pub(super) type Instruction<'a> = (Operator<'a>, &'a [u8]);

/// Callers must stop at the first error.
pub(super) fn instructions(code: &[u8]) -> impl Iterator<Item = Parsed<Instruction<'_>>> {
    let mut encodings = BinaryReader::new(code, 0);
    let mut operators = OperatorsReader::new(encodings.clone());
    std::iter::from_fn(move || {
        (!operators.eof()).then(|| {
            let operator = operators.read()?;
            Ok((operator, encodings.read_bytes(operators.original_position() - encodings.original_position())?))
        })
    })
}
