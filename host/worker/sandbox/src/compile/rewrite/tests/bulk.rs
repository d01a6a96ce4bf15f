//! Bulk instructions at the edges of their cases: every memory, every short length, the ends of memories.

use wasmtime::{Extern, Memory, MemoryType, Trap};

use super::{Guest, compile_both, store, trap_of};
use crate::compile::rewrite::functions::PIECE_BYTES;

const PAGE: i32 = 65_536;
const SEGMENT_BYTES: i32 = 4 * PIECE_BYTES;

/// The instructions under test. Memories 0 and 1 are one memory that is imported twice, and memory 2 is smaller.
const INSTRUCTIONS: [&str; 11] = [
    "memory.copy 0 0",
    "memory.copy 0 1",
    "memory.copy 0 2",
    "memory.copy 2 0",
    "memory.copy 2 2",
    "memory.fill 0",
    "memory.fill 2",
    "memory.init 0 $long",
    "memory.init 2 $long",
    "memory.init 2 $short",
    "memory.init 2 $active",
];

/// Starts a module with these functions as it is, and rewritten. The imported memory has `pages`, the other one four.
fn start_both(pages: u32, functions: &str) -> [Guest; 2] {
    let long: String = ('a'..='w').cycle().take(SEGMENT_BYTES as usize).collect();
    let module = format!(
        r#"(module (import "" "" (func)) (import "" "" (memory 1)) (import "" "" (memory 1)) (memory 4)
             (export "imported" (memory 0)) (export "own" (memory 2)) (table 1000 funcref) (elem $elements func 0)
             (data $short "0123456789") (data $long "{long}") (data $active (memory 2) (i32.const 0) "abc") {functions})"#
    );
    compile_both(&wat::parse_str(module).unwrap()).map(|module| {
        let mut store = store(u32::MAX);
        let function = wasmtime::Func::wrap(&mut store, || {});
        let memory = Extern::from(Memory::new(&mut store, MemoryType::new(pages, None)).unwrap());
        Guest::start(store, &module, &[function.into(), memory.clone(), memory]).unwrap()
    })
}

/// Returns a function for each instruction, which is exported under the instruction's text.
fn functions(instructions: &[&str]) -> String {
    let function = |text| format!(r#"(func (export "{text}") (param i32 i32 i32) {OPERANDS} {text})"#);
    instructions.iter().map(function).collect()
}

const OPERANDS: &str = "local.get 0 local.get 1 local.get 2";

impl Guest {
    /// Calls a function, and returns the number of its epoch checks.
    fn run(&mut self, name: &str, operands: (i32, i32, i32)) -> Result<u32, Trap> {
        self.store.data_mut().passed = 0;
        let function = self.instance.get_typed_func::<(i32, i32, i32), ()>(&mut self.store, name).unwrap();
        function.call(&mut self.store, operands).map_err(|error| trap_of(&error))?;
        Ok(self.store.data().passed)
    }
}

/// Calls a function of both guests on freshly painted memories, and compares traps and memories.
fn compare([original, rewritten]: &mut [Guest; 2], name: &str, operands: (i32, i32, i32)) {
    let [expected, got] = [&mut *original, &mut *rewritten].map(|guest| {
        guest.paint();
        guest.run(name, operands).err()
    });
    assert_eq!(got, expected, "{name} {operands:?}");
    assert!(original.has_same_memories(rewritten), "{name} {operands:?}");
}

/// Returns pairs of destination and source: overlapping, apart, at the ends of the memories, and overflowing.
fn places(length: i32) -> Vec<(i32, i32)> {
    let mut places = vec![(1_000, 1_003), (1_003, 1_000), (1_000, 1_000), (0, PAGE + 1), (PAGE + 1, 0)];
    for end in [4 * PAGE, 5 * PAGE] {
        let last = end.wrapping_sub(length);
        places.extend([last, last.wrapping_add(1)].into_iter().flat_map(|at| [(at, 2), (2, at)]));
    }
    places.extend([(-2, 2), (2, -2)]);
    places
}

#[test]
fn ranges_of_any_length_have_the_same_bytes_and_traps() {
    let mut guests = start_both(5, &functions(&INSTRUCTIONS));
    let short = [0, 1, 2, 3, 4, 7, 8, 9, 16, 17, 32, 33, 64, 65, 127, 128, 129];
    let long = [PIECE_BYTES, PIECE_BYTES + 1, 2 * PIECE_BYTES, 3 * PIECE_BYTES - 17, i32::MAX, -PIECE_BYTES, -1];
    for length in short.into_iter().chain(long) {
        for (to, from) in places(length) {
            INSTRUCTIONS.iter().for_each(|name| compare(&mut guests, name, (to, from, length)));
        }
    }
    for length in 0..=130 {
        for name in ["memory.copy 0 2", "memory.fill 2"] {
            compare(&mut guests, name, (1_003, 1_000, length));
        }
    }
}

#[test]
fn copies_of_a_constant_length_have_the_same_bytes_and_traps() {
    let lengths = (0..=40).chain([127, 128, 129, 223, 224, 225, PIECE_BYTES + 1]);
    let cases: Vec<_> = lengths.flat_map(|length| ["0 1", "2 0"].map(|memories| (length, memories))).collect();
    // The local and the third parameter must survive the copy.
    let function = |(length, memories): &(i32, &str)| {
        format!(
            r#"(func (export "{length} {memories}") (param i32 i32 i32) (local i64) (local.set 3 (i64.const {length}))
                 (memory.copy {memories} (local.get 0) (local.get 1) (i32.const {length}))
                 (i64.store (local.get 2) (local.get 3)))"#
        )
    };
    let mut guests = start_both(5, &cases.iter().map(function).collect::<String>());
    for (length, memories) in cases {
        for (to, from) in places(length) {
            compare(&mut guests, &format!("{length} {memories}"), (to, from, 8));
        }
    }
}

#[test]
fn a_long_range_can_be_interrupted_after_each_piece() {
    let [mut original, mut rewritten] = start_both(5, &functions(&INSTRUCTIONS));
    for name in INSTRUCTIONS.iter().filter(|name| !name.contains("$short") && !name.contains("$active")) {
        for (to, from) in [(0, 1), (1, 0)] {
            let added_checks = |guest: &mut Guest| {
                let [two, four] = [2, 4].map(|pieces| guest.run(name, (to, from, pieces * PIECE_BYTES - 1)).unwrap());
                four - two
            };
            assert_eq!(added_checks(&mut original), 0, "the engine interrupts {name} by itself");
            assert!(added_checks(&mut rewritten) >= 2, "{name} from {from} to {to}");
        }
    }
}

#[test]
fn ranges_do_not_wrap_around_in_a_memory_of_four_gibibytes() {
    for name in ["memory.copy 0 0", "memory.fill 0", "memory.init 0 $long"] {
        let [mut original, mut rewritten] = start_both(65_536, &functions(&[name]));
        for length in [1, 2, 5, 16, 20, 64, 128, 3 * PIECE_BYTES] {
            for at in [-length, 1 - length, -length / 2, -1] {
                for operands in [(at, 7, length), (7, at, length)] {
                    let [expected, got] = [&mut original, &mut rewritten].map(|guest| {
                        let trap = guest.run(name, operands).err();
                        let memory = guest.memories[0].data(&guest.store);
                        let ends = [&memory[..4 * PAGE as usize], &memory[memory.len() - 4 * PAGE as usize..]];
                        (trap, ends.concat())
                    });
                    assert!(got == expected, "{name} {operands:?}");
                }
            }
        }
        // A range that ends with the last byte is still moved in pieces.
        let [two, four] = [2, 4].map(|pieces| rewritten.run(name, (-pieces * PIECE_BYTES, 0, pieces * PIECE_BYTES)));
        assert!(four.unwrap() >= two.unwrap() + 2, "{name}");
    }
}

/// The rewriter relies on this.
#[test]
fn the_engine_checks_the_epoch_before_each_bulk_instruction_on_a_table() {
    for (text, length) in [
        (format!("{OPERANDS} table.copy"), 1000),
        (format!("{OPERANDS} table.init $elements"), 1),
        ("(table.fill (local.get 0) (ref.null func) (local.get 2))".to_owned(), 1000),
        ("(drop (table.grow (ref.null func) (local.get 2)))".to_owned(), 1000),
    ] {
        let function = format!(r#"(func (export "run") (param i32 i32 i32) {})"#, format!("{text} ").repeat(10));
        let [_, mut rewritten] = start_both(1, &function);
        assert!(rewritten.run("run", (0, 0, length)).unwrap() > 10, "{text}");
    }
}
