//! The two functions that are added to a module: `copy(to, from, length)` and `fill(to, byte, length)`.

use wasm_encoder::{BlockType, Function, Instruction, MemArg, ValType};

/// The encoded type of both functions.
pub(super) const TYPE: &[u8] = &[0x60, 3, 0x7f, 0x7f, 0x7f, 0];

/// Maximum number of bytes that one call to the host moves. The guest can be interrupted between two calls.
pub(super) const PIECE_BYTES: i32 = 64 * 1024;

/// Indices of the parameters.
const TO: u32 = 0;
const FROM: u32 = 1;
const BYTE: u32 = 1;
const LENGTH: u32 = 2;

const ANYWHERE: MemArg = MemArg { offset: 0, align: 0, memory_index: 0 };

/// An instruction that reads or writes memory.
type Access = fn(MemArg) -> Instruction<'static>;

/// Builds the copy function. Source and destination may overlap. A short copy reads all bytes before it writes any. A
/// long copy runs forwards or backwards, whichever is safe.
pub(super) fn copy() -> Function {
    let mut code = Function::new([]);
    if_longer(&mut code, 16, |code| {
        if_longer(code, 128, |code| {
            if_longer(code, PIECE_BYTES, copy_pieces);
            code.instructions().local_get(TO).local_get(FROM).local_get(LENGTH).memory_copy(0, 0).return_();
        });
        if_longer(code, 64, |code| {
            let starts = [0, 16, 32, 48].map(Place::Start);
            let places = [&starts[..], &[64, 48, 32, 16].map(Place::End)].concat();
            copy_places(code, &places, Instruction::V128Load, Instruction::V128Store);
        });
        if_longer(code, 32, |code| {
            let places = [Place::Start(0), Place::Start(16), Place::End(32), Place::End(16)];
            copy_places(code, &places, Instruction::V128Load, Instruction::V128Store);
        });
        copy_places(code, &[Place::Start(0), Place::End(16)], Instruction::V128Load, Instruction::V128Store);
    });
    if_longer(&mut code, 7, |code| {
        copy_places(code, &[Place::Start(0), Place::End(8)], Instruction::I64Load, Instruction::I64Store);
    });
    if_longer(&mut code, 3, |code| {
        copy_places(code, &[Place::Start(0), Place::End(4)], Instruction::I32Load, Instruction::I32Store);
    });
    if_longer(&mut code, 0, |code| {
        let places = [Place::Start(0), Place::Middle, Place::End(1)];
        copy_places(code, &places, Instruction::I32Load8U, Instruction::I32Store8);
    });
    code.instructions().end();
    code
}

pub(super) fn fill() -> Function {
    let mut code = Function::new([(1, ValType::I64)]);
    if_longer(&mut code, 16, |code| {
        code.instructions().loop_(BlockType::Empty);
        if_longer(code, PIECE_BYTES, |code| {
            code.instructions().local_get(TO).local_get(BYTE).i32_const(PIECE_BYTES).memory_fill(0);
            code.instructions().local_get(TO).i32_const(PIECE_BYTES).i32_add().local_set(TO);
            code.instructions().local_get(LENGTH).i32_const(PIECE_BYTES).i32_sub().local_set(LENGTH);
            code.instructions().br(1);
        });
        code.instructions().end();
        code.instructions().local_get(TO).local_get(BYTE).local_get(LENGTH).memory_fill(0).return_();
    });
    const EIGHT: u32 = 3;
    code.instructions()
        .local_get(BYTE)
        .i32_const(0xff)
        .i32_and()
        .i64_extend_i32_u()
        .i64_const(0x0101_0101_0101_0101)
        .i64_mul();
    code.instructions().local_set(EIGHT);
    let mut fill_places = |longer, places: &[Place], store: Access| {
        if_longer(&mut code, longer, |code| {
            for place in places {
                place.push(code, TO);
                code.instructions().local_get(EIGHT);
                code.instruction(&store(ANYWHERE));
            }
            code.instructions().return_();
        });
    };
    fill_places(7, &[Place::Start(0), Place::End(8)], Instruction::I64Store);
    fill_places(3, &[Place::Start(0), Place::End(4)], Instruction::I64Store32);
    fill_places(0, &[Place::Start(0), Place::Middle, Place::End(1)], Instruction::I64Store8);
    code.instructions().end();
    code
}

/// Emits code that runs only if the length is greater than `bytes`.
fn if_longer(code: &mut Function, bytes: i32, then: impl FnOnce(&mut Function)) {
    code.instructions().local_get(LENGTH).i32_const(bytes).i32_gt_u().if_(BlockType::Empty);
    then(code);
    code.instructions().end();
}

/// A position in a byte range (a run).
#[derive(Debug, Clone, Copy)]
enum Place {
    /// This many bytes after its start.
    Start(i32),
    Middle,
    /// This many bytes before its end.
    End(i32),
}

impl Place {
    /// Pushes the address of this place onto the stack. The Wasm parameter with index `run` holds the run's start.
    fn push(self, code: &mut Function, run: u32) {
        code.instructions().local_get(run);
        match self {
            Self::Start(0) => {}
            Self::Start(after) => drop(code.instructions().i32_const(after).i32_add()),
            Self::Middle => drop(code.instructions().local_get(LENGTH).i32_const(1).i32_shr_u().i32_add()),
            Self::End(before) => drop(code.instructions().local_get(LENGTH).i32_add().i32_const(before).i32_sub()),
        }
    }
}

/// Emits code that reads a run at these places, which may overlap, then writes them, and returns.
fn copy_places(code: &mut Function, places: &[Place], load: Access, store: Access) {
    for place in places {
        place.push(code, TO);
        place.push(code, FROM);
        code.instruction(&load(ANYWHERE));
    }
    for _ in places {
        code.instruction(&store(ANYWHERE));
    }
    code.instructions().return_();
}

/// Emits code that copies piece by piece, and returns.
fn copy_pieces(code: &mut Function) {
    let copy_rest = |code: &mut Function| {
        code.instructions().local_get(LENGTH).i32_const(PIECE_BYTES).i32_le_u().if_(BlockType::Empty);
        code.instructions().local_get(TO).local_get(FROM).local_get(LENGTH).memory_copy(0, 0).return_();
        code.instructions().end();
    };
    code.instructions().local_get(TO).local_get(FROM).i32_gt_u().if_(BlockType::Empty).loop_(BlockType::Empty);
    copy_rest(code);
    code.instructions().local_get(LENGTH).i32_const(PIECE_BYTES).i32_sub().local_set(LENGTH);
    Place::End(0).push(code, TO);
    Place::End(0).push(code, FROM);
    code.instructions().i32_const(PIECE_BYTES).memory_copy(0, 0).br(0).end().end();
    code.instructions().loop_(BlockType::Empty);
    copy_rest(code);
    code.instructions().local_get(TO).local_get(FROM).i32_const(PIECE_BYTES).memory_copy(0, 0);
    for run in [TO, FROM] {
        code.instructions().local_get(run).i32_const(PIECE_BYTES).i32_add().local_set(run);
    }
    code.instructions().local_get(LENGTH).i32_const(PIECE_BYTES).i32_sub().local_set(LENGTH);
    code.instructions().br(0).end();
}
