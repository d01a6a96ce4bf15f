//! `millrace-smith FIRST END` writes a Wasm module for each seed from FIRST up to END to standard output. Each module
//! follows its length, which has 32 bits and is little-endian.

use std::error::Error;
use std::io::Write;

use arbitrary::Unstructured;
use wasm_smith::{Config, InstructionKind, InstructionKinds, Module};

/// Number of random bytes that a module is made from.
const INPUT_BYTES: usize = 16 * 1024;
/// Number of inputs that are tried for a seed. wasm-smith rejects a few.
const INPUTS_MAX: usize = 10;

fn main() -> Result<(), Box<dyn Error>> {
    let seeds = std::env::args().skip(1).map(|seed| seed.parse()).collect::<Result<Vec<u64>, _>>()?;
    let [first, end] = seeds[..] else { return Err("usage: millrace-smith FIRST END".into()) };
    let mut output = std::io::stdout().lock();
    for seed in first..end {
        let module = generate(seed).ok_or_else(|| format!("wasm-smith rejects every input of seed {seed}"))?;
        output.write_all(&u32::try_from(module.len())?.to_le_bytes())?;
        output.write_all(&module)?;
    }
    Ok(output.flush()?)
}

fn generate(seed: u64) -> Option<Vec<u8>> {
    let mut random = fastrand::Rng::with_seed(seed);
    let mut input = vec![0; INPUT_BYTES];
    (0..INPUTS_MAX).find_map(|_| {
        random.fill(&mut input);
        Some(Module::new(config(seed), &mut Unstructured::new(&input)).ok()?.to_bytes())
    })
}

/// Allows the features that guests may use, in modules that are small enough to compare after every call.
fn config(seed: u64) -> Config {
    use InstructionKind::{Control, MemoryInt, NumericInt, Parametric, Variable};

    // With fewer kinds of instructions, more of them are loops and branches.
    let few_kinds = InstructionKinds::new(&[Control, MemoryInt, NumericInt, Parametric, Variable]);
    Config {
        allowed_instructions: if seed.is_multiple_of(3) { InstructionKinds::all() } else { few_kinds },
        // Without traps of its own a function runs further.
        disallow_traps: seed.is_multiple_of(2),
        // Otherwise the bits of a NaN may depend on how the compiler orders operands.
        canonicalize_nans: true,
        export_everything: true,
        generate_custom_sections: true,
        exceptions_enabled: false,
        gc_enabled: false,
        memory64_enabled: false,
        threads_enabled: false,
        min_types: 1,
        max_types: 8,
        min_funcs: 4,
        max_funcs: 10,
        max_imports: 3,
        max_globals: 8,
        max_instructions: 300,
        min_memories: 1,
        max_memories: 3,
        max_memory32_bytes: 4 * 65_536,
        memory_max_size_required: true,
        max_data_segments: 4,
        max_tables: 2,
        max_table_elements: 1_000,
        table_max_size_required: true,
        max_element_segments: 4,
        max_elements: 10,
        ..Config::default()
    }
}
