//! The functions that are added to a module: one for each bulk memory instruction that it uses, with the same operands.
//!
//! A function moves a long range in pieces, between which the guest can be interrupted. Most copies have a few bytes
//! and cost less than the engine's call to the host, so it moves those by loads and stores.
//!
//! Invariant: like the instruction, a function traps before it writes anything. Its first write therefore covers the
//! range's last byte, or follows a read of that byte.

use std::collections::BTreeMap;

use wasm_encoder::{BlockType, Function, Instruction, MemArg};
use wasmparser::Operator;

/// The encoded type of the functions.
pub(super) const TYPE: &[u8] = &[0x60, 3, 0x7f, 0x7f, 0x7f, 0];

/// Maximum number of bytes that one call to the host moves.
pub(super) const PIECE_BYTES: i32 = 64 * 1024;

/// Indices of the parameters. A fill has its byte where the others have their source.
const TO: u32 = 0;
const FROM: u32 = 1;
const BYTE: u32 = 1;
const LENGTH: u32 = 2;

/// The memories of a copy. Two different indices can mean the same memory, if it is imported twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Memories {
    pub(super) to: u32,
    pub(super) from: u32,
}

/// An instruction that writes a range of memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Bulk {
    Copy(Memories),
    Fill { memory: u32 },
    Init { memory: u32, segment: u32 },
}

/// The functions that a module gets, with their indices.
#[derive(Debug)]
pub(super) struct Added {
    first_index: u32,
    in_order: Vec<Bulk>,
    indices: BTreeMap<Bulk, u32>,
}

impl Added {
    pub(super) fn new(first_index: u32) -> Self {
        Self { first_index, in_order: Vec::new(), indices: BTreeMap::new() }
    }

    /// Returns the index of the function that replaces an instruction. Adds the function if it is new.
    pub(super) fn index_of(&mut self, bulk: Bulk) -> u32 {
        *self.indices.entry(bulk).or_insert_with(|| {
            self.in_order.push(bulk);
            self.first_index + self.in_order.len() as u32 - 1
        })
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (u32, Bulk)> {
        (self.first_index..).zip(self.in_order.iter().copied())
    }
}

impl Bulk {
    pub(super) fn of(operator: &Operator<'_>) -> Option<Self> {
        match *operator {
            Operator::MemoryCopy { dst_mem, src_mem } => Some(Self::Copy(Memories { to: dst_mem, from: src_mem })),
            Operator::MemoryFill { mem } => Some(Self::Fill { memory: mem }),
            Operator::MemoryInit { mem, data_index } => Some(Self::Init { memory: mem, segment: data_index }),
            _ => None,
        }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Copy(_) => "memory.copy",
            Self::Fill { .. } => "memory.fill",
            Self::Init { .. } => "memory.init",
        }
    }

    /// Builds the function that replaces the instruction.
    pub(super) fn function(self) -> Function {
        let mut code = Function::new([]);
        if let Self::Copy(memories) = self {
            copy_short(&mut code, memories);
        }
        if_longer(&mut code, PIECE_BYTES, |code| self.move_pieces(code));
        code.instructions().local_get(TO).local_get(FROM).local_get(LENGTH);
        code.instruction(&self.instruction()).instructions().end();
        code
    }

    fn instruction(self) -> Instruction<'static> {
        match self {
            Self::Copy(Memories { to, from }) => Instruction::MemoryCopy { dst_mem: to, src_mem: from },
            Self::Fill { memory } => Instruction::MemoryFill(memory),
            Self::Init { memory, segment } => Instruction::MemoryInit { mem: memory, data_index: segment },
        }
    }

    /// Returns the parameters that hold the start of a range.
    fn ranges(self) -> &'static [u32] {
        if matches!(self, Self::Fill { .. }) { &[TO] } else { &[TO, FROM] }
    }

    /// Emits code that moves whole pieces until at most one is left. The parameters then describe that rest.
    fn move_pieces(self, code: &mut Function) {
        code.instructions().block(BlockType::Empty);
        // A range whose last address overflows is left to the instruction, which traps at once.
        for range in self.ranges() {
            Place::End(1).push(code, *range);
            code.instructions().local_get(*range).i32_lt_u().br_if(0);
        }
        // A copy to a lower address runs forwards, since source and destination may overlap.
        if let Self::Copy(memories) = self {
            code.instructions().local_get(TO).local_get(FROM).i32_lt_u().if_(BlockType::Empty);
            for (range, memory) in [(TO, memories.to), (FROM, memories.from)] {
                Place::End(1).push(code, range);
                code.instructions().i32_load8_u(anywhere_in(memory)).drop();
            }
            for_each_piece(code, |code| {
                code.instructions().local_get(TO).local_get(FROM).i32_const(PIECE_BYTES);
                code.instruction(&self.instruction());
                for range in self.ranges() {
                    code.instructions().local_get(*range).i32_const(PIECE_BYTES).i32_add().local_set(*range);
                }
            });
            code.instructions().br(1).end();
        }
        for_each_piece(code, |code| {
            for range in self.ranges() {
                Place::End(PIECE_BYTES).push(code, *range);
            }
            if matches!(self, Self::Fill { .. }) {
                code.instructions().local_get(BYTE);
            }
            code.instructions().i32_const(PIECE_BYTES);
            code.instruction(&self.instruction());
        });
        code.instructions().end();
    }
}

/// Emits a loop that runs `piece` and shortens the length by a piece, while more than one piece is left.
fn for_each_piece(code: &mut Function, piece: impl FnOnce(&mut Function)) {
    code.instructions().loop_(BlockType::Empty);
    piece(code);
    code.instructions().local_get(LENGTH).i32_const(PIECE_BYTES).i32_sub().local_tee(LENGTH);
    code.instructions().i32_const(PIECE_BYTES).i32_gt_u().br_if(0).end();
}

/// An instruction that reads or writes memory.
type Access = fn(MemArg) -> Instruction<'static>;

/// Emits code that copies 1 to 128 bytes and returns. It reads all bytes before it writes any, since the ranges may
/// overlap. It skips ranges that start above 2 GiB, so that no address overflows.
fn copy_short(code: &mut Function, memories: Memories) {
    use Instruction::{I32Load, I32Load8U, I32Store, I32Store8, I64Load, I64Store, V128Load, V128Store};
    use Place::{End, Middle, Start};

    let copy = |code: &mut Function, places: &[Place], load: Access, store: Access| {
        for place in places {
            place.push(code, TO);
            place.push(code, FROM);
            code.instruction(&load(anywhere_in(memories.from)));
        }
        for _ in places {
            code.instruction(&store(anywhere_in(memories.to)));
        }
        code.instructions().return_();
    };
    code.instructions().block(BlockType::Empty);
    code.instructions().local_get(TO).local_get(FROM).i32_or().i32_const(0).i32_lt_s().br_if(0);
    if_longer(code, 16, |code| {
        code.instructions().local_get(LENGTH).i32_const(128).i32_gt_u().br_if(1);
        let places = [[0, 16, 32, 48].map(Start), [64, 48, 32, 16].map(End)].concat();
        if_longer(code, 64, |code| copy(code, &places, V128Load, V128Store));
        if_longer(code, 32, |code| copy(code, &[Start(0), Start(16), End(32), End(16)], V128Load, V128Store));
        copy(code, &[Start(0), End(16)], V128Load, V128Store);
    });
    if_longer(code, 7, |code| copy(code, &[Start(0), End(8)], I64Load, I64Store));
    if_longer(code, 3, |code| copy(code, &[Start(0), End(4)], I32Load, I32Store));
    if_longer(code, 0, |code| copy(code, &[Start(0), Middle, End(1)], I32Load8U, I32Store8));
    code.instructions().end();
}

fn anywhere_in(memory_index: u32) -> MemArg {
    MemArg { offset: 0, align: 0, memory_index }
}

/// Emits code that runs only if the length is greater than `bytes`.
fn if_longer(code: &mut Function, bytes: i32, then: impl FnOnce(&mut Function)) {
    code.instructions().local_get(LENGTH).i32_const(bytes).i32_gt_u().if_(BlockType::Empty);
    then(code);
    code.instructions().end();
}

/// A position in a range.
#[derive(Debug, Clone, Copy)]
enum Place {
    /// This many bytes after its start.
    Start(i32),
    Middle,
    /// This many bytes before its end.
    End(i32),
}

impl Place {
    /// Pushes the address of this place onto the stack. The parameter with index `range` holds the range's start.
    fn push(self, code: &mut Function, range: u32) {
        code.instructions().local_get(range);
        match self {
            Self::Start(0) => {}
            Self::Start(after) => _ = code.instructions().i32_const(after).i32_add(),
            Self::Middle => _ = code.instructions().local_get(LENGTH).i32_const(1).i32_shr_u().i32_add(),
            Self::End(before) => _ = code.instructions().local_get(LENGTH).i32_add().i32_const(before).i32_sub(),
        }
    }
}
