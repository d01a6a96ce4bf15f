//! Runs modules as they are and rewritten, and compares them.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests")]

mod bulk;
mod components;
mod generated;
mod jumps;

use std::sync::LazyLock;

use wasmtime::{Engine, Extern, Instance, Memory, Module, Store, Trap, UpdateDeadline};

use super::module;
use crate::engine::compile_engine;
use crate::validate::validate;

/// The configuration that guests are compiled with.
static ENGINE: LazyLock<Engine> = LazyLock::new(|| compile_engine().unwrap());

/// The epoch checks that a guest has passed, and the number at which it is interrupted.
struct Checks {
    passed: u32,
    max: u32,
}

/// Returns a store that counts each epoch check.
fn store(checks_max: u32) -> Store<Checks> {
    let mut store = Store::new(&ENGINE, Checks { passed: 0, max: checks_max });
    // The deadline has always passed, so every check runs the callback.
    store.set_epoch_deadline(0);
    store.epoch_deadline_callback(|mut store| {
        let checks = store.data_mut();
        checks.passed += 1;
        Ok(if checks.passed < checks.max { UpdateDeadline::Continue(0) } else { UpdateDeadline::Interrupt })
    });
    store
}

/// Compiles a module as it is, and rewritten.
fn compile_both(original: &[u8]) -> [Module; 2] {
    validate(original).unwrap();
    [original, &module::rewrite(original).unwrap()].map(|binary| Module::new(&ENGINE, binary).unwrap())
}

fn trap_of(error: &wasmtime::Error) -> Trap {
    *error.downcast_ref::<Trap>().unwrap_or_else(|| panic!("not a trap: {error:#}"))
}

/// An instance, with the memories that it exports.
struct Guest {
    store: Store<Checks>,
    instance: Instance,
    memories: Vec<Memory>,
}

impl Guest {
    fn start(mut store: Store<Checks>, module: &Module, imports: &[Extern]) -> wasmtime::Result<Self> {
        let instance = Instance::new(&mut store, module, imports)?;
        let memories = instance.exports(&mut store).filter_map(|export| export.into_memory()).collect();
        Ok(Self { store, instance, memories })
    }

    /// Writes a pattern that does not repeat with the size of a piece, so that misplaced bytes show.
    fn paint(&mut self) {
        static PATTERN: LazyLock<Vec<u8>> = LazyLock::new(|| (0..=250).collect::<Vec<u8>>().repeat(256));
        for (at, memory) in self.memories.iter().enumerate() {
            for part in memory.data_mut(&mut self.store).chunks_mut(251 * 255) {
                part.copy_from_slice(&PATTERN[at..][..part.len()]);
            }
        }
    }

    fn has_same_memories(&self, other: &Self) -> bool {
        self.memories
            .iter()
            .zip(&other.memories)
            .all(|(own, others)| own.data(&self.store) == others.data(&other.store))
    }
}
