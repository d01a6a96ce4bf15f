//! Makes the forward jumps of Go's compiler direct.
//!
//! A goroutine can resume in the middle of a function, so Go starts each function with a table of its basic blocks:
//!
//! ```wat
//! (loop $dispatch
//!   (block $second
//!     (block $first (br_table $first $second (local.get $pc)))
//!     (local.set $pc (i32.const 1))
//!     (br $dispatch)))
//! ```
//!
//! Every jump goes through that table, and so costs an epoch check and an indirect branch. This pass looks the constant
//! up, and writes `br $second` if that block encloses the jump. Backward jumps keep their epoch check.

use wasm_encoder::InstructionSink;
use wasmparser::{BlockType, Operator};

use super::control::is_understood;
use super::instructions::{Instruction, instructions};
use super::sections::Parsed;

/// The local that holds the number of the next basic block.
const PC: u32 = 0;

/// `global.get 0` and `local.set 1`, with which a Go function loads its stack pointer.
const PROLOGUE: [u8; 4] = [0x23, 0, 0x21, 1];

/// The loop may be inside one block, through which a goroutine is suspended.
const OUTER_LABELS_MAX: usize = 1;

const BLOCK_OPCODE: u8 = 0x02;

/// Returns the rewritten code of a function, or `None` if it does not have the shape above.
pub(super) fn rewrite(original: &[u8]) -> Parsed<Option<Vec<u8>>> {
    let Some(body) = original.strip_prefix(&PROLOGUE) else { return Ok(None) };
    let all = instructions(body).collect::<Parsed<Vec<_>>>()?;
    if !all.iter().all(is_understood) {
        return Ok(None);
    }

    let mut code = PROLOGUE.to_vec();
    let mut labels = Vec::new();
    let mut rest = all.as_slice();
    while let Some(((operator, bytes), after)) = rest.split_first() {
        match operator {
            Operator::Block { blockty: BlockType::Empty } => labels.push(Label::Case),
            Operator::Loop { blockty: BlockType::Empty } if labels.len() <= OUTER_LABELS_MAX => {
                labels.fill(Label::Other);
                labels.push(Label::Dispatch { offset: code.len(), is_used: false });
            }
            _ => break,
        }
        code.extend_from_slice(bytes);
        rest = after;
    }

    let [(Operator::LocalGet { local_index: PC }, _), (Operator::BrTable { targets }, _), ..] = rest else {
        return Ok(None);
    };
    let mut depths = targets.targets().collect::<Parsed<Vec<_>>>()?;
    depths.push(targets.default());
    if depths.first() != Some(&0) || labels.last() != Some(&Label::Case) {
        return Ok(None);
    }

    // Nearly every call starts at the first block.
    InstructionSink::new(&mut code).local_get(PC).i32_eqz().br_if(0);

    let table = depths.iter().map(|depth| position_of(&labels, *depth)).collect();
    let mut writer = Writer { code, labels, table };
    writer.push_all(rest)?;
    Ok(Some(writer.code))
}

#[derive(Clone, Copy, PartialEq)]
enum Label {
    /// The loop around the table, which starts at this offset of the new code.
    Dispatch {
        offset: usize,
        is_used: bool,
    },
    /// A block between that loop and the table.
    Case,
    Other,
}

/// Returns the index of the label at a relative depth, or `None` for the function's own label.
fn position_of(labels: &[Label], depth: u32) -> Option<usize> {
    labels.len().checked_sub(depth as usize + 1)
}

struct Writer {
    code: Vec<u8>,
    /// The open labels, outermost first.
    labels: Vec<Label>,
    /// The position in `labels` of each target of the table. The last one is the default.
    table: Vec<Option<usize>>,
}

impl Writer {
    fn push_all(&mut self, mut rest: &[Instruction<'_>]) -> Parsed<()> {
        while let Some((first, after)) = rest.split_first() {
            rest = after;
            self.push(first)?;

            if let Operator::I32Const { value } = first.0
                && let [set, branch, after_jump @ ..] = after
                && matches!(set.0, Operator::LocalSet { local_index: PC })
                && let Operator::Br { relative_depth } = branch.0
                && let Some(depth) = self.direct_depth(value as u32, relative_depth)
            {
                InstructionSink::new(&mut self.code).local_set(PC).br(depth);
                rest = after_jump;
            }
        }
        Ok(())
    }

    /// Returns the depth of the block that a branch reaches through the table, if that block is still open.
    fn direct_depth(&self, pc: u32, depth: u32) -> Option<u32> {
        let label = self.labels.get(position_of(&self.labels, depth)?)?;
        if !matches!(label, Label::Dispatch { .. }) {
            return None;
        }

        let position = (*self.table.get(pc as usize).or(self.table.last())?)?;
        if self.labels.get(position) != Some(&Label::Case) {
            return None;
        }
        Some((self.labels.len() - 1 - position) as u32)
    }

    fn push(&mut self, (operator, bytes): &Instruction<'_>) -> Parsed<()> {
        match operator {
            Operator::Block { .. } | Operator::Loop { .. } | Operator::If { .. } => self.labels.push(Label::Other),
            Operator::End => self.close_label(),
            Operator::Br { relative_depth } | Operator::BrIf { relative_depth } => self.note_branch(*relative_depth),
            Operator::BrTable { targets } => {
                self.note_branch(targets.default());
                for depth in targets.targets() {
                    self.note_branch(depth?);
                }
            }
            _ => {}
        }
        self.code.extend_from_slice(bytes);
        Ok(())
    }

    fn note_branch(&mut self, depth: u32) {
        if let Some(Label::Dispatch { is_used, .. }) = self.labels.iter_mut().nth_back(depth as usize) {
            *is_used = true;
        }
    }

    /// A loop that never repeats would still check the epoch, so it becomes a block.
    fn close_label(&mut self) {
        if let Some(Label::Dispatch { offset, is_used: false }) = self.labels.pop()
            && let Some(opcode) = self.code.get_mut(offset)
        {
            *opcode = BLOCK_OPCODE;
        }
    }
}
