//! Makes cargo embed the SDKs again when a file is added, because the embedding macro detects only changed files. Also
//! compiles the Wasm modules that the binary embeds: `host/runtimes/modules`, `host/runtimes/sql` and `sdk/python/native`.

#[path = "src/commands/toolchain.rs"]
mod toolchain;

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};
use toolchain::{TARGET, Toolchain, Workspace};

/// Variables that cargo passes to build scripts and that would change how the modules are built.
const INHERITED: [&str; 6] =
    ["CARGO_ENCODED_RUSTFLAGS", "RUSTFLAGS", "RUSTC", "RUSTC_WRAPPER", "RUSTC_WORKSPACE_WRAPPER", "CARGO_BUILD_TARGET"];

/// The demo sets this variable to skip the modules. The binary then lacks SQL, the connectors that run as guest
/// code, and the languages other than Rust.
const WITHOUT_CORE: &str = "MILLRACE_WITHOUT_CORE";

/// The same profile as for the guests of `guest-examples`.
const PROFILE: [(&str, &str); 4] = [
    ("CARGO_PROFILE_RELEASE_CODEGEN_UNITS", "1"),
    ("CARGO_PROFILE_RELEASE_LTO", "fat"),
    ("CARGO_PROFILE_RELEASE_PANIC", "abort"),
    ("CARGO_PROFILE_RELEASE_STRIP", "debuginfo"),
];

/// A project that one run of cargo compiles.
struct Project {
    folder: &'static str,
    arguments: &'static [&'static str],
    /// The compiler's own arguments, with `cargo rustc`.
    flags: &'static [&'static str],
    /// The name of each module in the binary, and its file among cargo's output.
    modules: &'static [(&'static str, &'static str)],
}

const PROJECTS: [Project; 3] = [
    Project {
        folder: "host/runtimes/modules",
        arguments: &["build", "--examples", "--features", "wasm"],
        flags: &[],
        modules: &[
            ("connectors.wasm", "examples/connectors_module.wasm"),
            ("core.wasm", "examples/core_module.wasm"),
            ("postgres.wasm", "examples/postgres_module.wasm"),
            ("programs.wasm", "examples/programs_module.wasm"),
            ("services.wasm", "examples/services_module.wasm"),
        ],
    },
    // The crate type is set here, because cargo skips link-time optimisation for a crate that is also an ordinary library.
    Project {
        folder: "host/runtimes/sql",
        arguments: &["rustc", "--package", "millrace-sql", "--lib", "--crate-type", "cdylib"],
        flags: &[],
        modules: &[("sql.wasm", "millrace_sql.wasm")],
    },
    // A shared library, which imports the interpreter's memory and functions.
    Project {
        folder: "sdk/python/native",
        arguments: &["rustc", "--lib"],
        flags: &[
            "-Crelocation-model=pic",
            "-Clink-args=--experimental-pic --shared --unresolved-symbols=import-dynamic",
        ],
        modules: &[("python.wasm", "millrace_native.wasm")],
    },
];

/// The sources that the binary embeds or compiles, by parent directory. Where tools write into a project, only its
/// other parts are listed.
const WATCHED: [(&str, &[&str]); 6] = [
    ("sdk", &["c", "core", "go", "inspect", "java/src", "javascript", "rust", "rust-macros", "services", "wit"]),
    ("sdk/python", &["build", "millrace", "native/Cargo.toml", "native/src", "runtime", "wheels"]),
    ("host/common", &["formats", "postgres-calls", "sql-catalog", "types/src/backoff.rs"]),
    ("host/millrace", &["src/commands/toolchain.rs", "templates"]),
    ("host/runtimes", &["connectors", "modules", "postgres-query"]),
    (
        "host/runtimes/sql",
        &["Cargo.lock", "Cargo.toml", "operators", "planner/src", "runtime", "scalar", "syntax", "tables"],
    ),
];

fn main() -> Result<()> {
    for (parent, parts) in WATCHED {
        for part in parts {
            println!("cargo::rerun-if-changed=../../{parent}/{part}");
        }
    }

    let folder = PathBuf::from(std::env::var("OUT_DIR").context("OUT_DIR is not set")?);
    println!("cargo::rerun-if-env-changed={WITHOUT_CORE}");
    let skips_modules = std::env::var_os(WITHOUT_CORE).is_some();
    for project in PROJECTS {
        if skips_modules {
            for (name, _) in project.modules {
                std::fs::write(folder.join(name), [])?;
            }
            continue;
        }

        let output = build(&project)
            .with_context(|| format!("cannot compile the built-in Wasm modules in {}", project.folder))?;
        for (name, file) in project.modules {
            std::fs::copy(output.join(file), folder.join(name)).with_context(|| format!("cannot embed {file}"))?;
        }
    }
    Ok(())
}

/// Returns the folder of cargo's output.
fn build(Project { folder, arguments, flags, .. }: &Project) -> Result<PathBuf> {
    let project = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(folder);
    let workspace = Workspace::of(&project)?;
    let toolchain = Toolchain::find(&workspace)?;
    // The outer cargo has locked its target folder, so the modules need their own. All profiles of this binary share it.
    let target = workspace.target.join("core");
    let mut command = Command::new("cargo");
    for name in INHERITED {
        command.env_remove(name);
    }
    command.current_dir(&project).args(*arguments).args(["--release", "--locked"]);
    command.args(&toolchain.arguments).envs(PROFILE).env("CARGO_TARGET_DIR", &target);
    if !flags.is_empty() {
        command.arg("--").args(*flags);
    }
    command.envs(toolchain.environment.iter().map(|(name, value)| (name, value)));
    let output = command.output().context("cannot run cargo")?;
    if !output.status.success() {
        bail!("{}", String::from_utf8_lossy(&output.stderr).trim_end());
    }
    Ok(target.join(TARGET).join("release"))
}
