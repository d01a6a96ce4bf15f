//! A bad program fails its batch with a clear error, and leaves neither state nor output.

use anyhow::Result;

use super::shell::Shell;

const RECORDS: &str =
    "{\"k\":\"a\",\"at\":1}\n{\"k\":\"a\",\"at\":2,\"bad\":1}\n{\"k\":\"a\",\"at\":3}\n{\"k\":\"b\",\"at\":4}\n";

#[test]
fn each_fault_is_named_and_commits_nothing() -> Result<()> {
    let shell = Shell::start(&["-D", "taskmanager.sandbox.memory=64 mb"])?;
    shell.write("in", RECORDS)?;

    for (arguments, expected) in [
        ("-- upper-exit", "exited with status 7\nstderr: cannot handle"),
        ("-- upper-quit", "before it had read stdin to its end"),
        ("-- upper-fatal", "status 255\nstdout: no such function"),
        ("--key k -- count-quit", "stderr: giving up"),
        ("-- upper-flood", "bytes to stdout for one batch"),
        ("--ok-exit 2 -- upper-hoard", "taskmanager.sandbox.memory"),
        ("--resident -- upper-unflushed", "must flush stdout"),
        ("--key k --resident -- count-unflushed", "must flush stdout"),
        ("-D execution.failed-records=skip --resident -- upper-unflushed", "must flush stdout"),
        ("-D execution.failed-records=skip --key k --resident -- count-unflushed", "must flush stdout"),
        ("-D execution.failed-records=skip", "ended before it read any record"),
        ("--ok-exit 7 -- upper-exit", "exited with status 7"),
        ("--time at --window sliding:3s:10s -- window", "as in sliding:10s:3s"),
        ("--key k -- count-missing", "an answer is missing"),
        ("--key k -- count-extra", "an extra answer"),
        ("--key k -- count-malformed", "The answer is `debug: "),
    ] {
        shell.fails(
            &format!("millrace run probe.wasm -D restart-strategy.type=none --from in --to out {arguments}"),
            expected,
        )?;
        assert_eq!(shell.run("find . -path './out/part*'")?, "", "{arguments}");
    }

    // By default the job restarts a few times, and then gives up.
    shell.fails("millrace run probe.wasm --from in --to out --key k -- count-missing", r#""bad":1"#)
}

#[test]
fn traps_loops_and_foreign_imports_are_named() -> Result<()> {
    let shell = Shell::start(&["-D", "taskmanager.sandbox.call-deadline=300 ms"])?;
    shell.write("in", "a\n")?;

    for (module, expected) in [
        (r#"(func $main (export "_start") unreachable)"#, "at main"),
        (r#"(func (export "_start") (loop (br 0)))"#, "deadline exceeded"),
        (r#"(func (export "_start"))"#, "before it had read stdin"),
        (r#"(import "gojs" "debug" (func)) (func (export "_start"))"#, "GOOS=wasip1"),
        (r#"(import "wasi_snapshot_preview1" "fd_read" (func)) (func (export "_start") (call 0))"#, "fd_read`, but"),
        (r#"(func (export "one") (result i32) (i32.const 1))"#, "is a library"),
    ] {
        shell.write("bad.wasm", wat::parse_str(format!("(module {module})"))?)?;
        shell.fails("millrace run bad.wasm --from in", expected)?;
    }

    shell.write("in", RECORDS)?;
    shell.write("idle.wasm", wat::parse_str(r#"(module (func (export "_start")))"#)?)?;
    shell
        .fails("millrace run idle.wasm -D execution.failed-records=skip --from in --key k", "before it read any record")
}

#[test]
fn a_poll_tells_a_resident_program_that_its_batch_has_ended() -> Result<()> {
    // Reads one batch, and writes it back only if a poll of stdin and of a clock without delay reports one event.
    let module = r#"(module
        (type $call (func (param i32 i32 i32 i32) (result i32)))
        (import "wasi_snapshot_preview1" "fd_read" (func $read (type $call)))
        (import "wasi_snapshot_preview1" "fd_write" (func $write (type $call)))
        (import "wasi_snapshot_preview1" "poll_oneoff" (func $poll (type $call)))
        (import "wasi_snapshot_preview1" "fd_renumber" (func $renumber (param i32 i32) (result i32)))
        (memory (export "memory") 1)
        (data (i32.const 0) "\20\00\00\00\02") ;; an iovec of two bytes
        (data (i32.const 72) "\01")              ;; the first subscription reads
        (func (export "_start")
            (drop (call $renumber (i32.const 1) (i32.const 2)))
            (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 16)))
            (drop (call $poll (i32.const 64) (i32.const 256) (i32.const 2) (i32.const 16)))
            (if (i32.eq (i32.load (i32.const 16)) (i32.const 1))
                (then (drop (call $write (i32.const 2) (i32.const 0) (i32.const 1) (i32.const 16)))))
            (drop (call $poll (i32.const 64) (i32.const 256) (i32.const 1) (i32.const 16)))
            (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 16)))))"#;

    let shell = Shell::start(&[])?;
    shell.write("in", "a\n")?;
    shell.write("poll.wasm", wat::parse_str(module)?)?;
    assert_eq!(shell.run("millrace run poll.wasm --from in --resident")?, "a\n");
    Ok(())
}

#[test]
fn a_skipped_record_leaves_no_trace() -> Result<()> {
    let shell = Shell::start(&[])?;
    shell.write("in", format!("{RECORDS}not JSON\n{{\"at\":5}}\n"))?;
    let counts = "{\"k\":\"a\",\"n\":1}\n{\"k\":\"a\",\"n\":2}\n{\"k\":\"b\",\"n\":1}\n";

    for (arguments, expected) in [
        ("-- count-exit", counts),
        ("--resident -- count-malformed", counts),
        ("--time at --window tumbling:1s -- window-exit", "a,0,2\nb,0,1\n"),
    ] {
        let options = "-D execution.failed-records=skip";
        shell.run(&format!("rm -rf out; millrace run {options} probe.wasm --from in --to out --key k {arguments}"))?;
        assert_eq!(shell.run("sort out/*")?, expected, "{arguments}");
    }
    Ok(())
}

#[test]
fn the_check_finds_state_in_variables() -> Result<()> {
    let shell = Shell::start(&[])?;
    shell.write("in", RECORDS)?;

    shell.run("millrace check probe.wasm --from in --key k -- count")?;
    shell.fails("millrace check probe.wasm --from in --env 'A=${secret:a}'", "pass a test value")?;
    shell.run("tac in >late")?;
    shell.fails("millrace check probe.wasm --from late --time at --window tumbling:2ms -- window", "--max-delay")?;
    shell.fails("millrace check probe.wasm --from in --resident -- number", "depends on how its input is divided")
}

#[test]
fn an_upgrade_cannot_drop_the_script_of_an_idle_job() -> Result<()> {
    let shell = Shell::start(&[])?;
    let script = r#"touch script
        millrace run -d probe.wasm --attach script --from stream:a --to stream:b -- copy /script >said
        job=$(grep -Eom1 '[0-9a-f]{32}' said)
        until [[ $(curl -s $URL/jobs/$job/checkpoints) =~ \"completed\":[1-9] ]]; do sleep 0.1; done
        millrace upgrade $job probe.wasm"#;
    shell.fails(script, "name the file /script")
}
