//! Compares copies and fills of a rewritten module with those of the original.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests")]
use wasmtime::{Config, Engine, Instance, Memory, Module, Store, TypedFunc, UpdateDeadline};

use super::functions::PIECE_BYTES;
use super::*;

/// A module that resembles compiler output: it has imported functions, several types and names.
const MODULE: &str = r#"(module $example
  (import "host" "ignored" (func $ignored (param i64)))
  (type $unused (func (param f32) (result f32)))
  (memory (export "memory") 8)
  (func $copy (export "copy") (param i32 i32 i32)
    (memory.copy (local.get 0) (local.get 1) (local.get 2)))
  (func $fill (export "fill") (param i32 i32 i32)
    (call $ignored (i64.const 1))
    (block (br_if 0 (i32.eqz (local.get 2))) (memory.fill (local.get 0) (local.get 1) (local.get 2))))
  (func $constant (export "constant") (param i32 i32 i32)
    (memory.copy (local.get 0) (local.get 1) (i32.const 24))
    (memory.copy (local.get 0) (local.get 1) (i32.const 300))))"#;

type Run = TypedFunc<(i32, i32, i32), ()>;

/// The same module, original and rewritten.
struct Guest {
    store: Store<()>,
    memory: Memory,
    instance: Instance,
}

impl Guest {
    fn new(binary: &[u8]) -> Self {
        let engine = Engine::default();
        let module = Module::new(&engine, binary).unwrap();
        let mut store = Store::new(&engine, ());
        let ignored = wasmtime::Func::wrap(&mut store, |_: i64| {});
        let instance = Instance::new(&mut store, &module, &[ignored.into()]).unwrap();
        let memory = instance.get_memory(&mut store, "memory").unwrap();
        for (at, byte) in memory.data_mut(&mut store).iter_mut().enumerate() {
            *byte = u8::try_from(at * 31 % 251).unwrap();
        }
        Self { store, memory, instance }
    }

    fn run(&mut self, name: &str, arguments: (i32, i32, i32)) -> Result<(), wasmtime::Error> {
        let function: Run = self.instance.get_typed_func(&mut self.store, name).unwrap();
        function.call(&mut self.store, arguments)
    }
}

#[test]
fn a_rewritten_module_moves_the_same_bytes() {
    let original = wat::parse_str(MODULE).unwrap();
    let rewritten = in_module(&original).unwrap();
    assert_ne!(rewritten, original);
    let mut expected = Guest::new(&original);
    let mut got = Guest::new(&rewritten);
    let long = [100, 1_000, PIECE_BYTES - 1, PIECE_BYTES, PIECE_BYTES + 1, 3 * PIECE_BYTES + 17];
    for length in (0..=135).chain(long) {
        for (to, from) in [(1_000, 1_003), (1_003, 1_000), (1_000, 1_000), (0, 262_143), (262_143, 5), (200_000, 1)] {
            for function in ["copy", "fill", "constant"] {
                for guest in [&mut expected, &mut got] {
                    guest.run(function, (to, from, length)).unwrap();
                }
                let same = expected.memory.data(&expected.store) == got.memory.data(&got.store);
                assert!(same, "{function} {length} bytes from {from} to {to}");
            }
        }
    }
}

#[test]
fn copies_of_a_constant_length_move_the_same_bytes_and_trap_alike() {
    const END: i32 = 65_536;
    let lengths = 1..=230;
    // The local and the third parameter must survive the copy.
    let function = |length| {
        format!(
            "(func (export \"{length}\") (param i32 i32 i32) (local i64) (local.set 3 (i64.const {length}))
               (memory.copy (local.get 0) (local.get 1) (i32.const {length})) (i64.store (local.get 2) (local.get 3)))"
        )
    };
    let functions: String = lengths.clone().map(function).collect();
    let module = format!(r#"(module (import "" "" (func (param i64))) (memory (export "memory") 1) {functions})"#);
    let original = wat::parse_str(module).unwrap();
    let mut expected = Guest::new(&original);
    let mut got = Guest::new(&in_module(&original).unwrap());
    for length in lengths {
        let at = 250 * length;
        let last = END - length;
        for (to, from) in [(at, at + 3), (at + 3, at), (last, at), (last + 1, at), (at, last + 1), (-4, at), (at, -4)] {
            let [should_run, ran] =
                [&mut expected, &mut got].map(|guest| guest.run(&length.to_string(), (to, from, 8)).is_ok());
            let same = expected.memory.data(&expected.store) == got.memory.data(&got.store);
            assert!(ran == should_run && same, "{length} bytes from {from} to {to}");
        }
    }
}

#[test]
fn a_run_that_leaves_the_memory_is_a_fault() {
    let rewritten = in_module(&wat::parse_str(MODULE).unwrap()).unwrap();
    let end = 8 * 65_536;
    for length in [1, 3, 5, 9, 17, 33, 65, PIECE_BYTES + 1, i32::MAX, -1] {
        for (function, to, from) in [("copy", end - 1, 0), ("copy", 0, end - 1), ("copy", -1, 0), ("fill", end - 1, 0)]
        {
            let outcome = Guest::new(&rewritten).run(function, (to, from, length));
            let is_inside = length == 1 && to != -1;
            assert_eq!(outcome.is_ok(), is_inside, "{function} {length} bytes from {from} to {to}");
        }
    }
}

#[test]
fn functions_keep_their_names_and_new_ones_have_some() {
    let rewritten = in_module(&wat::parse_str(MODULE).unwrap()).unwrap();
    let (_, sections) = sections(&rewritten).unwrap();
    let mut names = sections.iter().filter(|(id, _)| *id == SectionId::Custom as u8).map(|(_, content)| *content);
    let names = String::from_utf8_lossy(names.next_back().unwrap()).into_owned();
    for name in ["example", "ignored", "constant", "memory.copy", "memory.fill"] {
        assert!(names.contains(name), "{name} in {names}");
    }
}

#[test]
fn modules_inside_of_components_inside_of_components_are_rewritten() {
    let component = wat::parse_str(format!("(component (component {}))", MODULE.replace("(module", "(core module")));
    let component = component.unwrap();
    let rewritten = rewrite(component.clone());
    assert!(rewritten.len() > component.len());
    wasmparser::Validator::new().validate_all(&rewritten).unwrap();
    for broken in [b"no component".to_vec(), component[..component.len() - 1].to_vec()] {
        assert_eq!(rewrite(broken.clone()), broken);
    }
}

#[test]
fn a_long_run_can_be_interrupted_after_each_piece() {
    let pieces = 16;
    let module = format!(
        "(module (memory {pages}) (func (export \"run\") (memory.fill (i32.const 0) (i32.const 1) (i32.const {length}))
            (memory.copy (i32.const 0) (i32.const 1) (i32.const {length}))
            (memory.copy (i32.const 1) (i32.const 0) (i32.const {length}))))",
        length = pieces * PIECE_BYTES,
        pages = pieces + 1,
    );
    let engine = Engine::new(Config::new().epoch_interruption(true)).unwrap();
    let module = Module::new(&engine, in_module(&wat::parse_str(module).unwrap()).unwrap()).unwrap();
    let mut store = Store::new(&engine, 0);
    // The deadline has always passed, so every epoch check runs the callback.
    store.set_epoch_deadline(0);
    store.epoch_deadline_callback(|mut store| {
        *store.data_mut() += 1;
        Ok(UpdateDeadline::Continue(0))
    });
    let instance = Instance::new(&mut store, &module, &[]).unwrap();
    instance.get_typed_func::<(), ()>(&mut store, "run").unwrap().call(&mut store, ()).unwrap();
    assert!(*store.data() >= 3 * pieces, "{} looks at the time", store.data());
}

#[test]
fn a_module_with_an_empty_code_section_stays_valid() {
    // A memory of one page, and a code section without functions.
    let module = b"\0asm\x01\0\0\0\x05\x03\x01\0\x01\x0a\x01\0";
    Module::new(&Engine::default(), in_module(module).unwrap()).unwrap();
}

#[test]
fn only_calls_of_empty_functions_without_parameters_are_removed() {
    let module = r#"(module (import "" "" (func)) (memory 0)
        (func) (func (param i32)) (func return) (func unreachable)
        (func (call 0) (call 1) (call 2 (i32.const 0)) (call 3) (call 4)))"#;
    let rewritten = in_module(&wat::parse_str(module).unwrap()).unwrap();
    wasmparser::Validator::new().validate_all(&rewritten).unwrap();
    let (_, sections) = sections(&rewritten).unwrap();
    let (_, code) = sections.iter().find(|(id, _)| *id == SectionId::Code as u8).unwrap();
    let caller = CodeSectionReader::new(BinaryReader::new(code, 0)).unwrap().into_iter().nth(4).unwrap().unwrap();
    let called = caller.get_operators_reader().unwrap().into_iter().filter_map(|operator| match operator.unwrap() {
        wasmparser::Operator::Call { function_index } => Some(function_index),
        _ => None,
    });
    assert_eq!(called.collect::<Vec<_>>(), [0, 2, 4]);
}
