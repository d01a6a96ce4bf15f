//! What programs get from the host: stubs, the older version of WASI, and `/tmp`.

use std::process::Command;

use anyhow::Result;
use millrace_tests::repository;
use wasi_preview1_component_adapter_provider as adapters;

use super::output_of;
use super::shell::Shell;

/// Has missing imports of each kind. It runs `CALL`, and then copies one short line.
const HOOKED_MODULE: &str = r#"(module
    (type $io (func (param i32 i32 i32 i32) (result i32)))
    (import "host" "hook" (func))
    (import "host" "hook" (func $duplicate))
    (import "env" "abort" (func $abort))
    (import "env" "emscripten_notify_memory_growth" (func $grown (param i32)))
    (import "wasi_snapshot_preview1" "sock_open" (func $unknown))
    (import "wasi_snapshot_preview1" "fd_read" (func))
    (import "wasi_snapshot_preview1" "fd_read" (func $read (type $io)))
    (import "wasi_snapshot_preview1" "fd_write" (func $write (type $io)))
    (memory (export "memory") 1)
    (data (i32.const 0) "\20\00\00\00\02") ;; an iovec of two bytes
    (func (export "_start")
        CALL
        (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 16)))
        (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 16)))
        (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 16)))))"#;

/// Calls a function of WASI, and then runs `CALL`.
const HOOKED_COMPONENT: &str = r#"(component
    (import "wasi:io/poll@0.2.0" (instance $poll (export "pollable" (type (sub resource)))))
    (alias export $poll "pollable" (type $pollable))
    (import "acme:db/query" (instance $db
        (export "pollable" (type (eq $pollable)))
        (export "connection" (type (sub resource)))
        (export "ping" (func))))
    (import "wasi:random/random@0.2.99" (instance $random
        (export "get-random-u64" (func (result u64)))
        (export "reseed" (func))))
    (import "millrace:app/host@0.4.0" (instance $host (export "now-ms" (func (result s64)))))
    (import "hook" (func))
    (core func $ping (canon lower (func $db "ping")))
    (core func $random (canon lower (func $random "get-random-u64")))
    (core func $reseed (canon lower (func $random "reseed")))
    (core func $now (canon lower (func $host "now-ms")))
    (core module $main
        (import "" "ping" (func $ping))
        (import "" "random" (func $random (result i64)))
        (import "" "reseed" (func $reseed))
        (import "" "now" (func $now (result i64)))
        (func (export "run") (result i32) (drop (call $random)) CALL (i32.const 0)))
    (core instance $main (instantiate $main (with "" (instance
        (export "ping" (func $ping)) (export "random" (func $random))
        (export "reseed" (func $reseed)) (export "now" (func $now))))))
    (func $run (result (result)) (canon lift (core func $main "run")))
    (instance $cli (export "run" (func $run)))
    (export "wasi:cli/run@0.2.0" (instance $cli)))"#;

#[test]
fn a_missing_import_fails_only_when_called_and_no_record_is_skipped_for_it() -> Result<()> {
    let shell = Shell::start(&[])?;
    shell.write("in", "a\n")?;

    shell.write("hooked.wasm", wat::parse_str(HOOKED_MODULE.replace("CALL", "(call $grown (i32.const 0))"))?)?;
    assert_eq!(shell.run("millrace run hooked.wasm --from in")?, "a\n");

    for (program, call, name) in [
        (HOOKED_MODULE, "(call $duplicate)", "host.hook"),
        (HOOKED_MODULE, "(call $abort)", "env.abort"),
        (HOOKED_MODULE, "(call $unknown)", "wasi_snapshot_preview1.sock_open"),
        (HOOKED_COMPONENT, "(call $ping)", "acme:db/query#ping"),
        (HOOKED_COMPONENT, "(call $reseed)", "wasi:random/random@0.2.99#reseed"),
        (HOOKED_COMPONENT, "(drop (call $now))", "millrace:app/host@0.4.0#now-ms"),
    ] {
        shell.write("hooked.wasm", wat::parse_str(program.replace("CALL", call))?)?;
        let command = "millrace run -D execution.failed-records=skip hooked.wasm --from in --to out";
        shell.fails(command, &format!("called its import `{name}`"))?;
    }
    Ok(())
}

#[test]
fn wasi_unstable_has_its_own_constants_and_layouts() -> Result<()> {
    let module = r#"(module
        (type $io (func (param i32 i32 i32 i32) (result i32)))
        (import "wasi_unstable" "fd_read" (func $read (type $io)))
        (import "wasi_unstable" "poll_oneoff" (func $poll (type $io)))
        (import "wasi_unstable" "fd_seek" (func $seek (param i32 i64 i32 i32) (result i32)))
        (import "wasi_unstable" "fd_filestat_get" (func $stat (param i32 i32) (result i32)))
        (import "wasi_unstable" "path_open" (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
        (memory (export "memory") 1)
        (data (i32.const 0) "\20\00\00\00\10") ;; an iovec
        (data (i32.const 8) "in")
        (data (i32.const 184) "\07")           ;; follows the filestat at 128
        (data (i32.const 288) "\02")           ;; the timeout of the subscription at 256
        (data (i32.const 312) "\09")           ;; the second subscription, which is due first
        (data (i32.const 344) "\01")
        (func $expect (param $address i32) (param $value i32)
            (if (i32.ne (i32.load (local.get $address)) (local.get $value)) (then unreachable)))
        (func $seek_by_one (param $whence i32) (param $position i32)
            (drop (call $seek (i32.load (i32.const 12)) (i64.const 1) (local.get $whence) (i32.const 16)))
            (call $expect (i32.const 16) (local.get $position)))
        (func (export "_start")
            (drop (call $open (i32.const 3) (i32.const 0) (i32.const 8) (i32.const 2) (i32.const 0)
                (i64.const -1) (i64.const -1) (i32.const 0) (i32.const 12)))
            (call $seek_by_one (i32.const 1) (i32.const 6))
            (call $seek_by_one (i32.const 0) (i32.const 7))
            (call $seek_by_one (i32.const 2) (i32.const 1))

            (drop (call $stat (i32.load (i32.const 12)) (i32.const 128)))
            (call $expect (i32.const 148) (i32.const 1))
            (call $expect (i32.const 152) (i32.const 5))
            (call $expect (i32.const 184) (i32.const 7))

            (drop (call $poll (i32.const 256) (i32.const 512) (i32.const 2) (i32.const 16)))
            (call $expect (i32.const 512) (i32.const 9))

            (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 16)))
            (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 16)))))"#;

    let shell = Shell::start(&[])?;
    shell.write("in", "abcd\n")?;
    shell.write("unstable.wasm", wat::parse_str(module)?)?;
    shell.run("millrace run unstable.wasm --attach in --from in").map(drop)
}

#[test]
fn modules_and_components_get_an_empty_and_limited_tmp_in_each_run() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let compiled = directory.path().join("temporary.wasm");
    output_of(
        Command::new(repository::root().join("scripts/python"))
            .args(["-m", "ziglang", "cc", "--target=wasm32-wasi", "-O2", "-s", "-o"])
            .arg(&compiled)
            .arg(repository::root().join("tests/e2e/programs/temporary.c")),
    )?;
    let module = std::fs::read(compiled)?;
    let component = wit_component::ComponentEncoder::default()
        .module(&module)?
        .adapter(adapters::WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME, adapters::WASI_SNAPSHOT_PREVIEW1_COMMAND_ADAPTER)?
        .encode()?;

    let shell = Shell::start(&[])?;
    shell.write("in", "a\nb\n")?;
    for program in [module, component] {
        shell.write("temporary.wasm", program)?;
        assert_eq!(shell.run("millrace run temporary.wasm --from in --batch-size 1")?, "a\nb\n");

        let error = shell.run("! millrace run temporary.wasm --from in -- fill 2>&1")?;
        assert!(error.contains("filled /tmp") && error.contains("No space left"), "{error}");
    }
    Ok(())
}
