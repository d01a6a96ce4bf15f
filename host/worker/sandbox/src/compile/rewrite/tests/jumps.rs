//! Functions in the shape that Go's compiler gives them.

use super::{Guest, compile_both, store};

/// Runs a function of these basic blocks from each start. Returns the results and the number of epoch checks, first
/// for the original and then for the rewritten function.
fn run_both(blocks: &[String], starts: &[i32]) -> [(Vec<i32>, u32); 2] {
    let opening = "block ".repeat(blocks.len());
    // As in Go, several values of `$pc` lead to one block.
    let table: String = (0..blocks.len()).map(|depth| format!("{depth} {depth} ")).collect();
    let blocks = blocks.join(" end ");
    let module = format!(
        r#"(module (global (mut i32) (i32.const 1))
            (func (export "run") (param $pc i32) (result i32) (local $path i32) (local $steps i32)
                (local.set $path (global.get 0))
                block $exit loop $dispatch {opening} (br_table {table} (local.get $pc)) end {blocks} end end
                (i32.add (local.get $path) (local.get $pc))))"#
    );

    compile_both(&wat::parse_str(module).unwrap()).map(|module| {
        let mut guest = Guest::start(store(100_000), &module, &[]).unwrap();
        let run = guest.instance.get_typed_func::<i32, i32>(&mut guest.store, "run").unwrap();
        let results = starts.iter().map(|start| run.call(&mut guest.store, *start).unwrap()).collect();
        (results, guest.store.data().passed)
    })
}

fn jump(pc: i32) -> String {
    format!("(local.set $pc (i32.const {pc})) (br $dispatch)")
}

/// Returns a basic block that mixes a number into `$path`, and may then branch.
fn random_block(seed: &mut u32) -> String {
    const CONDITION: &str = "(i32.shr_u (local.get $path) (i32.const 31))";
    *seed = seed.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);

    // Some targets are outside the table.
    let pc = (*seed >> 24) as i32 % 11 - 1;
    let set = format!("(local.set $pc (i32.const {pc}))");
    let branch = match (*seed >> 16) % 9 {
        0 => format!("{set} (br_if $dispatch {CONDITION})"),
        1 => format!("{set} (block (br_table $dispatch 0 {CONDITION}))"),
        2 => format!("{set} (block (br_table 0 $dispatch {CONDITION}))"),
        3 => format!("(block {set} (br 0))"),
        4 => jump(pc),
        _ => format!("(block (block (if {CONDITION} (then {}))))", jump(pc)),
    };
    format!(
        "(local.set $path (i32.mul (i32.add (local.get $path) (i32.const {seed})) (i32.const 0x9e3779b1)))
         (br_if $exit (i32.gt_u (local.tee $steps (i32.add (local.get $steps) (i32.const 1))) (i32.const 30)))
         {branch}"
    )
}

#[test]
fn random_jumps_take_the_same_paths() {
    let mut seed = 1;
    let starts: Vec<_> = (-1..10).collect();
    for round in 0..60 {
        let blocks: Vec<_> = (0..=round % 5).map(|_| random_block(&mut seed)).collect();
        let [(expected, _), (results, _)] = run_both(&blocks, &starts);
        assert_eq!(results, expected, "{blocks:#?}");
    }
}

#[test]
fn forward_jumps_do_not_check_the_epoch() {
    let blocks = [jump(2), jump(6), "unreachable".to_owned(), String::new()];
    // The function's entry keeps its check.
    assert_eq!(run_both(&blocks, &[0]), [(vec![7], 4), (vec![7], 1)]);
}
