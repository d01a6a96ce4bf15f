//! Makes the loops and branch tables of a function cheaper.
//!
//! wasmtime checks the epoch in each iteration of a loop, and spills registers around that check. This pass unrolls
//! short innermost loops, so that several iterations share one check. The unrolled loop can still be interrupted.
//!
//! LLVM emits a `br_table` even for a `match` with three arms, and Cranelift compiles each table to an indirect jump.
//! This pass replaces small tables by comparisons.

use wasm_encoder::{BlockType as NewBlockType, InstructionSink};
use wasmparser::{BlockType, BrTable, Operator};

use super::instructions::{Instruction, instructions};
use super::sections::Parsed;

/// A branch table becomes comparisons if at most this many of its cases differ from its default.
const COMPARISONS_MAX: usize = 4;

/// Maximum number of instructions in a loop that is unrolled four times, and in one that is unrolled twice.
const TINY_LOOP_MAX: usize = 40;
const SHORT_LOOP_MAX: usize = 400;

/// Number of labels that unrolling adds around a loop's body.
const ADDED_LABELS: u32 = 2;

/// Returns the rewritten code of a function. `scratch` is a spare local.
pub(super) fn rewrite(original: &[u8], scratch: u32, unrolls: bool) -> Parsed<Vec<u8>> {
    let all = instructions(original).collect::<Parsed<Vec<_>>>()?;
    if !all.iter().all(is_understood) {
        return Ok(original.to_vec());
    }
    let mut writer = Writer { code: Vec::new(), scratch, labels: Vec::new(), unrolled_at: None };
    let mut rest = all.as_slice();
    while let Some((first, after)) = rest.split_first() {
        rest = after;
        if unrolls
            && matches!(first.0, Operator::Loop { blockty: BlockType::Empty })
            && let Some((body, after_loop)) = split_short_loop(after)
        {
            writer.unroll(body)?;
            rest = after_loop;
        } else {
            writer.push(first)?;
        }
    }
    Ok(writer.code)
}

/// Accepts the instructions of Wasm 1.0, tail calls, bulk memory and SIMD. Other instructions may define or use labels,
/// which this pass would fail to renumber.
pub(super) fn is_understood((_, bytes): &Instruction<'_>) -> bool {
    matches!(bytes.first(), Some(0x00..=0x05 | 0x0b..=0x13 | 0x1a..=0x1c | 0x20..=0xc4 | 0xfc | 0xfd))
}

/// Splits the instructions after a `loop` into its body and the code after its `end`, if it is worth unrolling.
fn split_short_loop<'a, 'b>(code: &'a [Instruction<'b>]) -> Option<(&'a [Instruction<'b>], &'a [Instruction<'b>])> {
    let mut depth = 0;
    for (at, (operator, _)) in code.iter().enumerate().take(SHORT_LOOP_MAX + 1) {
        match operator {
            Operator::Loop { .. } => return None,
            // A call in every iteration costs more than the check.
            Operator::Call { .. } | Operator::CallIndirect { .. } if depth == 0 => return None,
            Operator::Block { .. } | Operator::If { .. } => depth += 1,
            Operator::End if depth == 0 => return Some((code.get(..at)?, code.get(at + 1..)?)),
            Operator::End => depth -= 1,
            _ => {}
        }
    }
    None
}

struct Writer {
    code: Vec<u8>,
    scratch: u32,
    /// The types of the open blocks of the original code, outermost first.
    labels: Vec<BlockType>,
    /// The position in `labels` of the loop that is being unrolled.
    unrolled_at: Option<usize>,
}

impl Writer {
    fn sink(&mut self) -> InstructionSink<'_> {
        InstructionSink::new(&mut self.code)
    }

    /// Writes each copy of the body in a block that replaces the loop's label. A branch to that label therefore
    /// continues with the next copy. Reaching the end of a copy leaves the loop.
    fn unroll(&mut self, body: &[Instruction<'_>]) -> Parsed<()> {
        let copies = if body.len() <= TINY_LOOP_MAX { 4 } else { 2 };
        self.unrolled_at = Some(self.labels.len());
        self.labels.push(BlockType::Empty);
        self.sink().block(NewBlockType::Empty).loop_(NewBlockType::Empty);
        for _ in 0..copies {
            self.sink().block(NewBlockType::Empty);
            body.iter().try_for_each(|instruction| self.push(instruction))?;
            self.sink().br(ADDED_LABELS).end();
        }
        self.sink().br(0).end().end();
        self.labels.pop();
        self.unrolled_at = None;
        Ok(())
    }

    /// Returns the depth of an original label in the new code.
    fn renumber(&self, depth: u32) -> u32 {
        let leaves_loop = self.unrolled_at.is_some_and(|at| depth as usize >= self.labels.len() - at);
        if leaves_loop { depth.saturating_add(ADDED_LABELS) } else { depth }
    }

    fn push(&mut self, (operator, bytes): &Instruction<'_>) -> Parsed<()> {
        match operator {
            Operator::Br { relative_depth } => {
                let depth = self.renumber(*relative_depth);
                self.sink().br(depth);
            }
            Operator::BrIf { relative_depth } => {
                let depth = self.renumber(*relative_depth);
                self.sink().br_if(depth);
            }
            Operator::BrTable { targets } => self.push_table(targets)?,
            Operator::Block { blockty } | Operator::Loop { blockty } | Operator::If { blockty } => {
                self.labels.push(*blockty);
                self.code.extend_from_slice(bytes);
            }
            Operator::End => {
                self.labels.pop();
                self.code.extend_from_slice(bytes);
            }
            _ => self.code.extend_from_slice(bytes),
        }
        Ok(())
    }

    fn push_table(&mut self, table: &BrTable<'_>) -> Parsed<()> {
        let default = self.renumber(table.default());
        let targets = table.targets().map(|depth| Ok(self.renumber(depth?))).collect::<Parsed<Vec<_>>>()?;
        let cases = (0..).zip(&targets).filter(|(_, depth)| **depth != default);
        // `br_if` checks the types of a label's values more strictly than `br_table`.
        let has_no_values = self.labels.iter().nth_back(table.default() as usize) == Some(&BlockType::Empty);
        let scratch = self.scratch;
        let mut sink = self.sink();
        if has_no_values && cases.clone().count() <= COMPARISONS_MAX {
            sink.local_set(scratch);
            for (case, depth) in cases {
                sink.local_get(scratch).i32_const(case).i32_eq().br_if(*depth);
            }
            sink.br(default);
        } else {
            sink.br_table(targets, default);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
