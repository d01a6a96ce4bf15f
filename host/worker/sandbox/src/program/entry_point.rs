//! Rejects Wasm that Millrace cannot call, and tells the user what it was built for.
//!
//! Signatures alone do not decide this. Pointers are numbers, so most plugins seem to export SQL functions, and some
//! also have a `_start` that only registers their callbacks.

use wasmparser::Parser;

use super::detect::{MILLRACE_PREFIX, RUN_INTERFACE, is_program};
use super::outline::{COMMAND_ENTRY, LIBRARY_ENTRY, Outline};
use super::provided;
use crate::error::ComponentError;
use crate::inspect::{check_header, top_level_names};

const ADD_MAIN: &str = "call its code from a main function that reads lines from stdin and writes lines to stdout, \
    and compile that for the target wasip1 or wasip2";

const WITHOUT_JAVASCRIPT: &str = "use a build for the target wasip1 or wasip2 that has no bindings for JavaScript, \
    and whose main function reads stdin";

/// Prefixes of the exports that other hosts' toolchains add for their own use.
const GLUE_EXPORTS: &[&str] = &[
    "__",
    "_emscripten_",
    "cabi_",
    "canonical_abi_",
    "dynCall_",
    "emscripten_",
    "handle-http-request",
    "proxy_on_",
    "stackAlloc",
    "stackSave",
];

/// The C functions that those toolchains export by default.
const C_EXPORTS: [&str; 4] = ["fflush", "main", "malloc", "strerror"];

/// Checks that uploaded Wasm is an SDK's component, a WASI command or a module with numeric exports. Does not validate it.
///
/// # Errors
/// If it is none of these, cannot be read, or is a module that imports something other than functions.
pub fn check_entry_point(bytes: &[u8]) -> Result<(), ComponentError> {
    if Parser::is_core_wasm(bytes) { check_module(bytes) } else { check_component(bytes) }
}

fn reject(what: &str, remedy: &'static str) -> Result<(), ComponentError> {
    Err(ComponentError::NoEntryPoint { what: what.to_owned(), remedy })
}

fn check_module(bytes: &[u8]) -> Result<(), ComponentError> {
    if !is_program(bytes) {
        return Err(ComponentError::CoreModule);
    }
    let outline = Outline::read(bytes)?;

    // A module that needs nothing from its intended host is usable, whichever toolchain has built it.
    let is_glue = |name: &str| C_EXPORTS.contains(&name) || GLUE_EXPORTS.iter().any(|glue| name.starts_with(glue));
    let is_filter = outline.is_command() && outline.can_read_stdin();
    let is_callable = is_filter || outline.numeric_exports().any(|name| !is_glue(name));
    if !is_callable || outline.missing_imports().next().is_some() {
        check_intended_host(&outline)?;
    }

    outline.check_imports()?;
    if !outline.is_command() && outline.numeric_exports().next().is_none() {
        return reject("a library without `_start` or numeric functions for SQL", ADD_MAIN);
    }
    Ok(())
}

/// Fails if the module is made for a well-known other host.
fn check_intended_host(outline: &Outline<'_>) -> Result<(), ComponentError> {
    let exports = |prefix: &str| outline.exports.iter().any(|export| export.name.starts_with(prefix));
    let imports = |prefix: &str| outline.missing_imports().any(|import| import.name.starts_with(prefix));
    let imports_from = |module: &str| outline.missing_imports().any(|import| import.module == module);

    // The `_start` of these kinds only hands control to their host.
    if imports_from("redpanda_transform") {
        return reject("a Redpanda transform", ADD_MAIN);
    }
    if exports("proxy_abi_version_") {
        return reject("a proxy-wasm filter", ADD_MAIN);
    }
    if exports("__guest_call") {
        return reject("a waPC module", ADD_MAIN);
    }
    if exports("handle-http-request") {
        return reject("an HTTP handler for Spin", ADD_MAIN);
    }

    // An interpreter may have hooks for one of the following hosts, which its scripts need not call.
    if outline.has_export(COMMAND_ENTRY) && outline.can_read_stdin() {
        return Ok(());
    }
    if imports_from("extism:host/env") || imports("extism_") {
        return reject("an Extism plugin", ADD_MAIN);
    }
    if exports("wasi:http/") || imports_from("fastly_http_req") || imports_from("http_handler") {
        return reject("an HTTP handler", ADD_MAIN);
    }
    if imports_from("gojs") || imports("syscall/js.") || imports("runtime.wasmExit") {
        return reject("a Go program for JavaScript (GOOS=js)", "build it with GOOS=wasip1 GOARCH=wasm");
    }
    if imports("__wbindgen_") || imports("__wbg_") || exports("__wbindgen_") {
        return reject("a wasm-bindgen module for JavaScript", WITHOUT_JAVASCRIPT);
    }
    if imports_from("rb-js-abi-host") {
        return reject("a build of Ruby for JavaScript", WITHOUT_JAVASCRIPT);
    }

    let is_standalone = outline.has_export(COMMAND_ENTRY) || outline.has_export(LIBRARY_ENTRY);
    let has_emscripten_names = ["emscripten_", "_emscripten_"].into_iter().any(|name| imports(name) || exports(name));
    // Optimised builds shorten every name, and import from the module `a`.
    if !is_standalone && (has_emscripten_names || imports_from("a")) {
        let remedy = "link it with `emcc -sSTANDALONE_WASM -o NAME.wasm`";
        return reject("an Emscripten module that needs its JavaScript file", remedy);
    }
    Ok(())
}

fn check_component(bytes: &[u8]) -> Result<(), ComponentError> {
    check_header(bytes)?;
    let names = top_level_names(bytes)?;
    let exports = |prefix: &str| names.exports.iter().any(|name| name.starts_with(prefix));

    if exports(MILLRACE_PREFIX) {
        return Ok(());
    }
    if exports(RUN_INTERFACE) {
        let is_stdin = |name: &&String| name.starts_with("wasi:cli/stdin@");
        let stdins: Vec<&String> = names.imports.iter().filter(is_stdin).collect();
        if !stdins.is_empty() && stdins.iter().all(|name| provided::interface(name).is_none()) {
            return reject("a command for a version of WASI other than 0.2", "compile it for the target wasip2");
        }
        return Ok(());
    }

    if exports("wasi:http/") {
        return reject("an HTTP handler (wasi:http)", ADD_MAIN);
    }
    if exports("fermyon:spin/") || exports("spin:") {
        return reject("a handler for Spin", ADD_MAIN);
    }
    if let Some(import) = names.imports.iter().find(|name| provided::interface(name).is_none()) {
        return reject(&format!("a library component for a host that provides `{import}`"), ADD_MAIN);
    }
    reject("a library component that exports neither `wasi:cli/run` nor `millrace:app/operator`", ADD_MAIN)
}
