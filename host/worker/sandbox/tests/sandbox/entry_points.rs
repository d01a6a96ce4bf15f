//! What the sandbox says about uploaded Wasm before it compiles anything.

use millrace_sandbox::{ComponentError, add_files, check_entry_point, describe_program};

use crate::wat::Guest;

const READ: &str = "wasi_snapshot_preview1 fd_read";

/// Assembles a module. Imports are `MODULE NAME`. All functions but the entry points have the signature of `fd_read`.
fn module(imports: &[&str], exports: &[&str]) -> Vec<u8> {
    let numeric = "(param i32 i32 i32 i32) (result i32)";
    let mut items = Vec::new();

    for import in imports {
        let (module, name) = import.split_once(' ').unwrap();
        items.push(format!(r#"(import "{module}" "{name}" (func {numeric}))"#));
    }
    for name in exports {
        let signature = if ["_start", "_initialize"].contains(name) { "" } else { numeric };
        items.push(format!(r#"(func (export "{name}") {signature} unreachable)"#));
    }
    wat::parse_str(format!("(module {})", items.concat())).unwrap()
}

fn component(import: &str, export: &str) -> Vec<u8> {
    let text = format!(r#"(component (import "{import}" (instance $i)) (export "{export}" (instance $i)))"#);
    wat::parse_str(text).unwrap()
}

#[test]
fn code_for_other_hosts_is_named() {
    for (bytes, expected) in [
        (module(&["extism:host/env alloc", READ], &["_initialize", "greet"]), "Extism"),
        (module(&["env extism_alloc"], &["_start", "greet"]), "Extism"),
        (module(&["redpanda_transform read_next_record", READ], &["_start"]), "Redpanda"),
        (module(&["env proxy_log", READ], &["_start", "proxy_abi_version_0_2_1"]), "proxy-wasm"),
        (module(&["wapc __guest_request"], &["__guest_call"]), "waPC"),
        (module(&[], &["handle-http-request", "canonical_abi_realloc"]), "Spin"),
        (module(&["gojs runtime.wasmExit"], &["run", "getsp"]), "GOOS=js"),
        (module(&["wbg __wbindgen_throw"], &["parse"]), "wasm-bindgen"),
        (module(&[READ], &["main", "emscripten_stack_get_current"]), "Emscripten"),
        (module(&["a a"], &["b"]), "Emscripten"),
        (module(&[], &["_initialize"]), "a library"),
        (component("wasi:http/types@0.2.0", "wasi:http/incoming-handler@0.2.0"), "HTTP handler"),
        (component("wasi:cli/stdin@0.2.0", "fermyon:spin/inbound-redis"), "Spin"),
        (component("wasi:cli/stdin@0.3.0", "wasi:cli/run@0.3.0"), "other than 0.2"),
        (component("wasi:cli/stdin@0.2.0", "acme:text/words"), "a library component"),
        (Guest::application().module(), "Millrace SDK"),
    ] {
        let error = check_entry_point(&bytes).expect_err(expected).to_string();
        assert!(error.contains(expected), "{expected}: {error}");
    }
}

#[test]
fn commands_numeric_libraries_and_applications_are_accepted() {
    let with_start_section = r#"(module
        (import "wasi_unstable" "fd_read" (func (param i32 i32 i32 i32) (result i32))) (func $main) (start $main))"#;
    let accepted = [
        module(&[READ, "extism:host/env log"], &["_start"]),
        module(&[READ], &["_initialize"]),
        wat::parse_str(with_start_section).unwrap(),
        module(&["env log"], &["score"]),
        module(&[], &["main"]),
        module(&[], &["score", "__wbindgen_malloc"]),
        module(&["env __syscall_getcwd"], &["_initialize", "score", "emscripten_stack_get_current"]),
        component("acme:db/query", "wasi:cli/run@0.2.3"),
        Guest::application().component(),
    ];

    for (index, bytes) in accepted.iter().enumerate() {
        assert_eq!(check_entry_point(bytes), Ok(()), "case {index}");
    }
}

#[test]
fn only_functions_can_be_imported() {
    for (kind, details) in [("memory", "1"), ("table", "1 funcref"), ("global", "i32")] {
        let text = format!(r#"(module (import "env" "it" ({kind} {details})) (func (export "_start")))"#);
        let expected = ComponentError::ProgramImport { kind, name: "env.it".to_owned() };
        assert_eq!(check_entry_point(&wat::parse_str(text).unwrap()), Err(expected));
    }
}

#[test]
fn a_description_lists_missing_imports_exports_and_files() {
    let imports = [READ, "host hook", "host hook", "env abort", "wasi_unstable sock_open"];
    let mut bytes = module(&imports, &["_start", "score"]);
    add_files(&mut bytes, &[("model".to_owned(), vec![0; 3])].into()).unwrap();

    let info = describe_program(&bytes).unwrap();
    assert!(info.is_command && !info.is_component);
    assert_eq!(info.numeric_exports, ["score"]);
    assert_eq!(info.files, [("model".to_owned(), 3)]);
    assert!(info.warnings()[0].ends_with(": `env.abort`, `host.hook`, `wasi_unstable.sock_open`"), "{info:?}");

    let describe = |import| describe_program(&component(import, "wasi:cli/run@0.2.0")).unwrap();
    assert!(describe("wasi:cli/stdin@0.2.3").warnings().is_empty());
    assert_eq!(describe("wasi:clocks/timezone@0.2.3").missing_imports, ["wasi:clocks/timezone@0.2.3"]);
}
