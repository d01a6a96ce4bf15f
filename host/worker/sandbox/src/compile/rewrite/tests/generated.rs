//! Modules from wasm-smith (`tests/oracles/smith`), called with random arguments. `MILLRACE_SEED=N` runs one module, and
//! `MILLRACE_SEEDS` sets their number.

use std::convert::Infallible;
use std::ops::Range;
use std::process::Command;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use wasm_encoder::reencode::{Error, Reencode, utils};
use wasm_encoder::{AbstractHeapType, CodeSection, Function, MemoryType};
use wasmparser::{BinaryReader, FunctionBody, Parser};
use wasmtime::{Extern, Module, Trap, Val, ValType};

use super::{Guest, compile_both, store, trap_of};
use crate::compile::rewrite::functions::PIECE_BYTES;

const SEEDS: u64 = 150;
const ACCEPTANCE_SEEDS: u64 = 5_000;
/// Number of modules that one run of the generator writes.
const SEEDS_AT_ONCE: u64 = 500;

/// A call of the original is given up after this many epoch checks. The rewritten module has more checks per instruction.
const CHECKS_MAX: [u32; 2] = [1_000, 1_000_000];
const CALLS_PER_FUNCTION: usize = 3;

/// Runs the generator, and returns a module for each seed.
fn generate(seeds: &Range<u64>) -> Vec<Vec<u8>> {
    let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../../..");
    let mut command = Command::new(env!("CARGO"));
    command.current_dir(root).args(["run", "--quiet", "--locked", "--manifest-path", "tests/oracles/smith/Cargo.toml"]);
    command.args(["--target-dir", "target/smith", "--", &seeds.start.to_string(), &seeds.end.to_string()]);
    let output = command.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let mut reader = BinaryReader::new(&output.stdout, 0);
    let module = |_| {
        let length = reader.read_u32().unwrap();
        reader.read_bytes(length as usize).unwrap().to_vec()
    };
    seeds.clone().map(module).collect()
}

/// Adapts a generated module. wasm-smith emits few bulk instructions, and nearly all of them trap, so this adds more.
struct Adapter<'a> {
    random: &'a mut StdRng,
    /// The initial size of each memory, in bytes.
    memories: Vec<i32>,
    segments: u32,
}

impl Adapter<'_> {
    /// Returns the start of a range. Most ranges fit into the memory, some just so, and a few do not.
    fn start(&mut self, memory: u32, length: i32) -> i32 {
        let last = self.memories[memory as usize] - length;
        match self.random.random_range(0..60) {
            0 => last + 1,
            1 => -self.random.random_range(1..=length + 1),
            2..10 => last,
            10..40 => self.random.random_range(0..=last.min(200)),
            _ => self.random.random_range(0..=last),
        }
    }

    /// Emits a bulk instruction with its operands, which leaves the stack as it is.
    fn add_bulk(&mut self, code: &mut Function) {
        let [to, from] = [(); 2].map(|()| self.random.random_range(0..self.memories.len() as u32));
        let fitting = self.memories[to as usize].min(self.memories[from as usize]);
        let longest = *[4, 20, 140, 240, 3 * PIECE_BYTES].choose(self.random).unwrap();
        let kind = self.random.random_range(0..40);
        let is_init = kind == 0 && self.segments > 0;
        let length = self.random.random_range(0..=fitting.min(if is_init { 2 } else { longest }));
        let source = if is_init { 0 } else { self.start(from, length) };
        let mut code = code.instructions();
        code.i32_const(self.start(to, length)).i32_const(source).i32_const(length);
        // The rewriter takes a length for a constant only if the instruction follows it at once.
        if self.random.random() {
            code.nop();
        }
        match kind {
            _ if is_init => code.memory_init(to, self.random.random_range(0..self.segments)),
            ..12 => code.memory_fill(to),
            _ => code.memory_copy(to, from),
        };
    }
}

impl Reencode for Adapter<'_> {
    type Error = Infallible;

    /// Leaves one kind of reference, so that arguments and results are simple to compare.
    fn abstract_heap_type(&mut self, _: wasmparser::AbstractHeapType) -> Result<AbstractHeapType, Error> {
        Ok(AbstractHeapType::Func)
    }

    fn memory_type(&mut self, memory: wasmparser::MemoryType) -> Result<MemoryType, Error> {
        self.memories.push(memory.initial as i32 * 65_536);
        Ok(utils::memory_type(self, memory))
    }

    fn data_count(&mut self, count: u32) -> Result<u32, Error> {
        self.segments = count;
        Ok(count)
    }

    fn parse_function_body(&mut self, section: &mut CodeSection, body: FunctionBody<'_>) -> Result<(), Error> {
        let mut code = self.new_function_with_parsed_locals(&body)?;
        let mut reader = body.get_operators_reader()?;
        while !reader.eof() {
            if !self.memories.is_empty() && self.random.random_ratio(1, 20) {
                self.add_bulk(&mut code);
            }
            code.instruction(&self.parse_instruction(&mut reader)?);
        }
        section.function(&code);
        Ok(())
    }
}

fn argument(ty: &ValType, random: &mut StdRng) -> Val {
    let number = if random.random() { random.random_range(-1..5) } else { random.random::<i64>() };
    match ty {
        ValType::I32 => Val::I32(number as i32),
        ValType::I64 => Val::I64(number),
        ValType::F32 => Val::from(number as f32),
        ValType::F64 => Val::from(number as f64),
        ValType::V128 => Val::V128(random.random::<u128>().into()),
        ValType::Ref(_) => Val::FuncRef(None),
    }
}

/// Returns a value in a form that can be compared between two stores.
fn comparable(value: &Val) -> String {
    match value {
        Val::FuncRef(function) => function.is_some().to_string(),
        // Floats are shown as their bits.
        number => format!("{number:?}"),
    }
}

impl Guest {
    fn with_default_imports(module: &Module, checks_max: u32) -> Result<Self, Trap> {
        let mut store = store(checks_max);
        let imports: Vec<_> = module.imports().map(|import| import.ty().default_value(&mut store).unwrap()).collect();
        Self::start(store, module, &imports).map_err(|error| trap_of(&error))
    }

    fn call(&mut self, name: &str, arguments: &[Val]) -> Result<Vec<String>, Trap> {
        self.store.data_mut().passed = 0;
        let function = self.instance.get_func(&mut self.store, name).unwrap();
        let mut results = vec![Val::I32(0); function.ty(&self.store).results().len()];
        function.call(&mut self.store, arguments, &mut results).map_err(|error| trap_of(&error))?;
        Ok(results.iter().map(comparable).collect())
    }

    /// Returns the values of the globals and the sizes of the tables.
    fn state(&mut self) -> Vec<String> {
        let exports: Vec<_> = self.instance.exports(&mut self.store).map(|export| export.into_extern()).collect();
        let value = |export| match export {
            Extern::Global(global) => Some(comparable(&global.get(&mut self.store))),
            Extern::Table(table) => Some(table.size(&self.store).to_string()),
            _ => None,
        };
        exports.into_iter().filter_map(value).collect()
    }
}

/// Numbers of compared calls.
#[derive(Debug, Default)]
struct Compared {
    returned: u64,
    trapped: u64,
}

/// Returns whether the original ran out of time or stack, which the rewritten module does at another point.
fn is_given_up(trap: Option<&Trap>) -> bool {
    matches!(trap, Some(Trap::Interrupt | Trap::StackOverflow))
}

fn compare(seed: u64, generated: &[u8], compared: &mut Compared) {
    let mut random = StdRng::seed_from_u64(seed);
    let mut module = wasm_encoder::Module::new();
    let mut adapter = Adapter { random: &mut random, memories: Vec::new(), segments: 0 };
    adapter.parse_core_module(&mut module, Parser::new(0), generated).unwrap();
    let modules = compile_both(module.as_slice());
    let start = |at: usize| Guest::with_default_imports(&modules[at], CHECKS_MAX[at]);
    let mut guests = match start(0) {
        Ok(original) => [original, start(1).unwrap()],
        Err(trap) if is_given_up(Some(&trap)) => return,
        Err(trap) => return assert_eq!(start(1).err(), Some(trap), "the start"),
    };
    assert!(guests[0].has_same_memories(&guests[1]), "the start");
    guests.iter_mut().for_each(Guest::paint);
    for export in modules[0].exports() {
        let (name, ty) = (export.name(), export.ty());
        let Some(function) = ty.func() else { continue };
        for _ in 0..CALLS_PER_FUNCTION {
            let arguments: Vec<_> = function.params().map(|ty| argument(&ty, &mut random)).collect();
            let [original, rewritten] = &mut guests;
            let expected = original.call(name, &arguments);
            if is_given_up(expected.as_ref().err()) {
                guests = [0, 1].map(|at| start(at).unwrap());
                guests.iter_mut().for_each(Guest::paint);
                break;
            }
            assert_eq!(rewritten.call(name, &arguments), expected, "{name:?} {arguments:?}");
            assert_eq!(rewritten.state(), original.state(), "{name:?} {arguments:?}");
            assert!(original.has_same_memories(rewritten), "the memories after {name:?} {arguments:?}");
            *if expected.is_ok() { &mut compared.returned } else { &mut compared.trapped } += 1;
        }
    }
}

#[test]
fn generated_modules_have_the_same_results_traps_and_memories() {
    let is_acceptance = std::env::var_os("MILLRACE_ACCEPTANCE").is_some();
    let number = |name| std::env::var(name).ok().map(|number| number.parse::<u64>().unwrap());
    let count = number("MILLRACE_SEEDS").unwrap_or(if is_acceptance { ACCEPTANCE_SEEDS } else { SEEDS });
    let replayed = number("MILLRACE_SEED");
    let all = replayed.map_or(0..count, |seed| seed..seed + 1);
    let mut compared = Compared::default();
    for first in all.clone().step_by(SEEDS_AT_ONCE as usize) {
        let seeds = first..all.end.min(first + SEEDS_AT_ONCE);
        for (module, seed) in generate(&seeds).iter().zip(seeds) {
            let run = std::panic::AssertUnwindSafe(|| compare(seed, module, &mut compared));
            assert!(std::panic::catch_unwind(run).is_ok(), "replay with MILLRACE_SEED={seed}");
        }
    }
    println!("seeds {all:?}: {compared:?}");
    assert!(replayed.is_some() || compared.returned.min(compared.trapped) >= all.end, "too few calls: {compared:?}");
}
