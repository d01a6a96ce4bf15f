//! Compares the control flow of rewritten functions with that of the originals.

#![allow(clippy::unwrap_used, reason = "tests")]
use wasmtime::{Config, Engine, Instance, Module, Store, UpdateDeadline};

use crate::compile::rewrite::module;

/// Runs a function for each argument, first unchanged and then rewritten. Returns the results and the number of epoch
/// checks of each run.
fn run_both(body: &str, arguments: &[i32]) -> [(Vec<i32>, u32); 2] {
    let function = format!(r#"(func (export "run") (param $x i32) (result i32) (local $steps i32) {body})"#);
    let original = wat::parse_str(format!("(module (memory 0) {function})")).unwrap();
    let engine = Engine::new(Config::new().epoch_interruption(true)).unwrap();
    [&original, &module::rewrite(&original).unwrap()].map(|binary| {
        let mut store = Store::new(&engine, 0);
        store.set_epoch_deadline(0);
        store.epoch_deadline_callback(|mut store| {
            *store.data_mut() += 1;
            Ok(UpdateDeadline::Continue(0))
        });
        let instance = Instance::new(&mut store, &Module::new(&engine, binary).unwrap(), &[]).unwrap();
        let run = instance.get_typed_func::<i32, i32>(&mut store, "run").unwrap();
        (arguments.iter().map(|argument| run.call(&mut store, *argument).unwrap()).collect(), *store.data())
    })
}

/// Generates nested blocks, loops and branches. Each statement mixes a number into `$x`, so the result reveals the
/// path.
struct Generator(u32);

impl Generator {
    fn below(&mut self, limit: u32) -> u32 {
        self.0 = self.0.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        (self.0 >> 16) % limit
    }

    fn statements(&mut self, labels: u32) -> String {
        (0..=self.below(3)).map(|_| self.statement(labels)).collect()
    }

    fn statement(&mut self, labels: u32) -> String {
        const CONDITION: &str = "(i32.shr_u (local.get $x) (i32.const 31))";
        const STEP: &str = "(local.tee $steps (i32.add (local.get $steps) (i32.const 1)))";
        let control = match self.below(if labels < 5 { 9 } else { 4 }) {
            0 | 1 => format!("(br_if {} {CONDITION})", self.below(labels)),
            2 => format!("(if {CONDITION} (then (br {})))", self.below(labels + 1)),
            3 => {
                let targets: Vec<_> = (0..=self.below(8)).map(|_| self.below(labels + 1).to_string()).collect();
                format!("(block (br_table {} (i32.shr_u (local.get $x) (i32.const 29))))", targets.join(" "))
            }
            4 => format!("(block {})", self.statements(labels + 1)),
            5 => format!(
                "(if {CONDITION} (then {}) (else {}))",
                self.statements(labels + 1),
                self.statements(labels + 1)
            ),
            _ => {
                let limit = format!("(drop (br_if {} (local.get $x) (i32.gt_u {STEP} (i32.const 99))))", labels + 1);
                format!("(loop {limit} {})", self.statements(labels + 1))
            }
        };
        let mixed = format!("(i32.add (local.get $x) (i32.const {}))", self.below(9999));
        format!("(local.set $x (i32.mul {mixed} (i32.const 0x9e3779b1))) {control}")
    }
}

#[test]
fn random_programs_take_the_same_paths() {
    let mut generator = Generator(1);
    let arguments: Vec<_> = (0..64).collect();
    let mut unrolled = 0;
    for _ in 0..100 {
        let body = format!("(block {}) (local.get $x)", generator.statements(1));
        let [(expected, checks_before), (results, checks)] = run_both(&body, &arguments);
        assert_eq!(results, expected, "{body}");
        unrolled += u32::from(checks < checks_before);
    }
    assert!(unrolled >= 20, "only {unrolled} programs ran an unrolled loop");
}

#[test]
fn a_tiny_loop_checks_the_epoch_in_every_fourth_iteration() {
    let body = "(loop (br_if 0 (local.tee $x (i32.sub (local.get $x) (i32.const 1))))) (local.get $x)";
    // The function's entry has a check, too.
    assert_eq!(run_both(body, &[1000]), [(vec![0], 1001), (vec![0], 251)]);
}

#[test]
fn branches_and_loops_keep_their_values() {
    for body in [
        "(block (result i32) (loop (br_table 1 2 (i32.const 7) (local.get $x))) (i32.const 0)) (i32.const 1) i32.add",
        "(i32.const 5) (loop (result i32) (local.get $x)) i32.add",
        "(block (result f32) (return (local.get $x)) (br_table 1 0 (i32.const 0))) i32.trunc_f32_s",
    ] {
        let [expected, got] = run_both(body, &[0, 1, -1]);
        assert_eq!(got, expected, "{body}");
    }
}
