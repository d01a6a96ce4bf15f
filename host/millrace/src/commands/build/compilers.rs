//! Completes a project's build command: finds the compiler and adds the flags for WebAssembly.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use millrace_storage::ComponentSpec;
use serde_json::json;

use super::{files, programs};
use crate::commands::toolchain::{TARGET, Toolchain, Workspace};

const SHARED_ZONES: &str = include_str!("../../../../../sdk/go/internal/component/zoneinfo.go.txt");

/// How to run a project's build command.
#[derive(Debug)]
pub(super) struct Call {
    pub(super) program: PathBuf,
    pub(super) arguments: Vec<String>,
    pub(super) environment: BTreeMap<String, String>,
    /// Environment variables of this process that the command must not inherit.
    pub(super) removed: &'static [&'static str],
    /// The file that the compiler writes.
    pub(super) artifact: PathBuf,
}

/// Size of a guest's stack in bytes. The stack is at the start of memory, so that an overflow traps instead of
/// overwriting data.
const STACK_BYTES: u32 = 1024 * 1024;

/// Variables that apply to native programs and would replace the guest's own flags.
const OF_CARGO: [&str; 3] = ["RUSTFLAGS", "CARGO_ENCODED_RUSTFLAGS", "CARGO_BUILD_TARGET"];

const NO_C: &str = "no C compiler for WebAssembly was found: install Zig (`pip install ziglang`), or install the WASI \
                    SDK and set WASI_SDK_PATH to its directory";

const NO_ZIG: &str = "Zig was not found: install it with `pip install ziglang`";

/// Returns how to run a component's build command in a folder.
pub(super) fn call(folder: &Path, command: &[String], name: &str, spec: &ComponentSpec) -> Result<Call> {
    let program = command[0].as_str();
    let arguments = &command[1..];
    let artifact = spec.artifact.as_deref();
    let wasm = folder.join(artifact.map_or_else(|| format!("target/{name}.wasm"), str::to_owned));
    let names_output = arguments.iter().any(|argument| argument == "-o");
    match program {
        "cargo" => {
            let workspace = Workspace::of(folder)?;
            let file = artifact.map_or_else(|| format!("{}.wasm", name.replace('-', "_")), str::to_owned);
            let toolchain = Toolchain::find(&workspace)?;
            Ok(Call {
                program: program.into(),
                arguments: [arguments, &toolchain.arguments].concat(),
                environment: toolchain.environment.into_iter().collect(),
                removed: &OF_CARGO,
                artifact: workspace.target.join(TARGET).join("release").join(file),
            })
        }
        // A command that names its output file is complete and runs unchanged.
        "go" if !names_output => go(folder, arguments, wasm),
        "cc" | "c++" if !names_output => c(program, arguments, wasm),
        "zig" => {
            let (program, first) = zig().context(NO_ZIG)?;
            let arguments = [first, arguments.to_vec()].concat();
            Ok(Call { program, arguments, environment: BTreeMap::new(), removed: &[], artifact: wasm })
        }
        _ => Ok(Call {
            program: programs::find(folder, program).unwrap_or_else(|| program.into()),
            arguments: arguments.to_vec(),
            environment: BTreeMap::new(),
            removed: &[],
            artifact: folder.join(artifact.unwrap_or(&spec.path)),
        }),
    }
}

fn texts(arguments: &[&str]) -> Vec<String> {
    arguments.iter().map(ToString::to_string).collect()
}

/// Go accepts flags only between `build` and the packages. The SDK refers to a function of Go's runtime, which the
/// linker refuses without `-checklinkname=0`.
fn go(folder: &Path, arguments: &[String], artifact: PathBuf) -> Result<Call> {
    let (build, packages) = arguments.split_at(arguments.len().min(1));
    let output = artifact.display().to_string();
    let flags =
        texts(&["-buildmode=c-shared", "-trimpath", "-buildvcs=false", "-ldflags=-w -checklinkname=0", "-o", &output]);
    let environment = [("GOOS", "wasip1"), ("GOARCH", "wasm")].map(|(name, value)| (name.to_owned(), value.to_owned()));
    Ok(Call {
        program: "go".into(),
        arguments: [build, &flags, shared_zones(folder)?.as_slice(), packages].concat(),
        environment: environment.into(),
        removed: &[],
        artifact,
    })
}

/// Returns the flag that makes Go's package `time` share one `*Location` for each zone, so that a stored time stays `==`.
/// Without it, the SDK refuses times in zones.
fn shared_zones(folder: &Path) -> Result<Option<String>> {
    // The build itself says so if Go is missing.
    let Ok(told) = Command::new("go").args(["env", "GOROOT", "GOMODCACHE"]).current_dir(folder).output() else {
        return Ok(None);
    };
    let told = String::from_utf8(told.stdout)?;
    let [root, cache] = told.lines().collect::<Vec<_>>()[..] else { return Ok(None) };
    // Go replaces no file of a toolchain that it has downloaded itself.
    if !cache.is_empty() && Path::new(root).starts_with(cache) {
        return Ok(None);
    }
    let original = Path::new(root).join("src/time/zoneinfo.go");
    let renamed = std::fs::read_to_string(&original)
        .with_context(|| format!("cannot read {}", original.display()))?
        .replace("\nfunc LoadLocation(", "\nfunc unsharedLoadLocation(")
        .replace("\nfunc FixedZone(", "\nfunc unsharedFixedZone(");
    let (changed, overlay) = (folder.join("target/zoneinfo.go.txt"), folder.join("target/overlay.json"));
    files::write(&changed, (renamed + SHARED_ZONES).as_bytes())?;
    files::write(&overlay, json!({ "Replace": { original.display().to_string(): changed } }).to_string().as_bytes())?;
    Ok(Some(format!("-overlay={}", overlay.display())))
}

/// Finds Zig on `PATH` or in a Python package. Returns the program and its leading arguments.
fn zig() -> Option<(PathBuf, Vec<String>)> {
    let of_python = || Some((programs::python_with("ziglang")?, texts(&["-m", "ziglang"])));
    programs::on_path("zig").map(|zig| (zig, Vec::new())).or_else(of_python)
}

fn c(compiler: &str, arguments: &[String], artifact: PathBuf) -> Result<Call> {
    let clang = if compiler == "cc" { "clang" } else { "clang++" };
    let sdk = std::env::var_os("WASI_SDK_PATH").map(|folder| Path::new(&folder).join("bin").join(clang));
    // Zig puts the stack at the start of memory by default.
    let mut stack = format!("-Wl,-z,stack-size={STACK_BYTES}");
    let (program, first) = if let Some(clang) = sdk {
        stack.push_str(",--stack-first");
        (clang, Vec::new())
    } else {
        let (program, first) = zig().context(NO_C)?;
        (program, [first, texts(&[compiler])].concat())
    };
    let output = artifact.display().to_string();
    let mut flags = texts(&["--target=wasm32-wasi", "-mexec-model=reactor", "-msimd128", "-O2", &stack, "-o", &output]);
    if compiler == "c++" {
        // Not all WebAssembly hosts support unwinding.
        flags.push("-fno-exceptions".to_owned());
    }
    let arguments = [first, flags, arguments.to_vec()].concat();
    Ok(Call { program, arguments, environment: BTreeMap::new(), removed: &[], artifact })
}
