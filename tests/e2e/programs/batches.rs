//! A program that works on single records also gets through a backlog. These jobs may not restart.

use anyhow::Result;

use super::shell::Shell;

const RUN: &str = "rm -rf out; millrace run -D restart-strategy.type=none probe.wasm --from in --to out";

#[test]
fn a_program_for_one_document_gets_single_records_and_windows() -> Result<()> {
    let shell = Shell::start(&[])?;
    shell.write("in", (0..40).map(|at| format!("{{\"k\":{},\"at\":{at}}}\n", at % 7)).collect::<String>())?;

    for arguments in
        ["-- upper", "--calls -- echo", "--key k -- count", "--key k --time at --window tumbling:20ms -- window"]
    {
        let expected = shell.run(&format!("{RUN} {arguments} >&2; sort out/*"))?;
        let found = shell.run(&format!("{RUN} {arguments}-single >said 2>&1 || cat said; sort out/*"))?;
        assert_eq!(found, expected, "{arguments}");
        assert!(shell.run("cat said")?.contains("numTasksWithReducedBatches = 1)"), "{arguments}");
    }

    let counts = shell.run(&format!("{RUN} --key k --resident -- count-leak >&2; sort -u out/*"))?;
    assert_eq!(counts.lines().count(), 40);
    Ok(())
}

#[test]
fn a_batch_that_exceeds_the_deadline_passes_in_parts() -> Result<()> {
    // Copies its input, but never returns from a batch of more than 20 bytes.
    let module = r#"(module
        (type $call (func (param i32 i32 i32 i32) (result i32)))
        (import "wasi_snapshot_preview1" "fd_read" (func $read (type $call)))
        (import "wasi_snapshot_preview1" "fd_write" (func $write (type $call)))
        (memory (export "memory") 1)
        (data (i32.const 0) "\10\00\00\00\ff") ;; an iovec of 255 bytes
        (func (export "_start")
            (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 4)))
            (loop (br_if 0 (i32.gt_u (i32.load (i32.const 4)) (i32.const 20))))
            (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))
            (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 4)))))"#;

    let shell = Shell::start(&["-D", "taskmanager.sandbox.call-deadline=300 ms"])?;
    shell.write("slow.wasm", wat::parse_str(module)?)?;
    assert_eq!(shell.run("seq 300 >in; millrace run slow.wasm --from in")?, shell.run("cat in")?);
    Ok(())
}

#[test]
fn the_output_limit_applies_to_each_part() -> Result<()> {
    let shell = Shell::start(&["-D", "taskmanager.sandbox.output-per-call=1 mb"])?;
    assert_eq!(shell.run(&format!("seq 30 >in; {RUN} -- pad >&2; cat out/* | tr -d ' '"))?, shell.run("cat in")?);
    Ok(())
}
