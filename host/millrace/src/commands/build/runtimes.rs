//! Runtimes: the Python and JavaScript interpreters as components, composed with the bridge. All applications of a
//! language share one runtime and add only their own files. Each machine builds a runtime once, and each cluster
//! compiles it once. Python's extension modules are linked into the runtime, so each set of them has its own.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use millrace_sandbox::{InspectLimits, inspect_component};
use millrace_storage::{Runtime, digest_of};
use tempfile::TempDir;

use super::{component, files, local_time, programs, sql};
use crate::commands::embedded::{CoreWit, JavascriptRuntime, PythonRuntime, copy};

/// The folder of Python's extension modules among the compiler's input.
const EXTENSIONS: &str = "extensions";

/// Where `millrace_offered.py` expects the folder `packages`, below [`EXTENSIONS`].
const OFFERED: &str = ".millrace";

/// The compiled extension module of `sdk/python/native`; empty in the demo's binary.
const PYTHON_NATIVE: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/python.wasm"));

const PYTHON_COMPILER: &str = "componentize-py";

/// The file that a compiler writes. It runs in the folder of its input.
const OUTPUT: &str = "runtime.wasm";

const PYTHON_ARGUMENTS: &[&str] = &[
    "--wit-path",
    "wit",
    "--world",
    "language",
    "componentize",
    // The runtime expects this path to be the first.
    "--python-path",
    EXTENSIONS,
    "--python-path",
    "sdk",
    "--python-path",
    "sdk/runtime",
    "--output",
    OUTPUT,
    "millrace_runtime",
];

/// Returns the component of a runtime, which is built unless it is cached. Takes the extension modules out of the
/// application's files.
pub(super) fn make(project: &Path, runtime: Runtime, attached: &mut BTreeMap<String, Vec<u8>>) -> Result<Vec<u8>> {
    if runtime == Runtime::Sql {
        return sql::runtime(attached);
    }

    make_from(project, runtime, &write_input(runtime, attached)?)
}

/// Returns a Python runtime that includes packages, which is built unless it is cached.
pub(super) fn make_with_packages(project: &Path, packages: &BTreeMap<String, Vec<u8>>) -> Result<Vec<u8>> {
    let work = write_input(Runtime::Python, &mut BTreeMap::new())?;
    for (name, content) in packages {
        files::write(&work.path().join(EXTENSIONS).join(OFFERED).join(name), content)?;
    }
    make_from(project, Runtime::Python, &work)
}

fn make_from(project: &Path, runtime: Runtime, work: &TempDir) -> Result<Vec<u8>> {
    let mut name = cache_name(runtime, work.path())?;
    let mut compiler;
    if runtime == Runtime::Python {
        let path = find_program(project, PYTHON_COMPILER, "run `pip install componentize-py==0.25.1`")?;
        name = format!("{name}-{}", digest_of(&version(&path)?));
        compiler = Command::new(path);
        compiler.args(PYTHON_ARGUMENTS);
    } else {
        compiler = Command::new(find_program(project, "node", "install Node.js 20 or newer")?);
        compiler.arg("sdk/build/runtime.mjs").arg(cache()?).arg(OUTPUT);
    }

    let kept = cache()?.join(format!("{name}.wasm"));
    if let Ok(component) = fs::read(&kept) {
        return Ok(component);
    }

    // Another build may be making the same runtime, which takes minutes.
    let _lock = lock_cache(runtime)?;
    if let Ok(component) = fs::read(&kept) {
        return Ok(component);
    }

    let mut compiled = compile(compiler, work.path())?;
    if runtime == Runtime::Python {
        compiled = local_time::redirect(&compiled)?;
    }

    let component = component::finish_runtime(compiled)?;
    inspect_component(&component, &InspectLimits::default())?;
    files::write(&kept, &component).with_context(|| format!("cannot write {}", kept.display()))?;
    Ok(component)
}

/// Finds the newest cached runtime without extension modules that was made from this binary's sources. Needs no compiler.
pub(super) fn cached(runtime: Runtime) -> Option<PathBuf> {
    let name = plain_name(runtime).ok()?;

    let entries = fs::read_dir(cache().ok()?).ok()?.flatten();
    let matching = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(&name));
    let newest = matching.max_by_key(|entry| entry.metadata().and_then(|file| file.modified()).ok())?;
    Some(newest.path())
}

/// Returns the start of the cache's name for a runtime without extension modules. It changes with this binary's sources.
pub(super) fn plain_name(runtime: Runtime) -> Result<String> {
    let work = write_input(runtime, &mut BTreeMap::new())?;
    cache_name(runtime, work.path())
}

fn find_program(project: &Path, program: &str, advice: &str) -> Result<PathBuf> {
    let Some(path) = programs::find(project, program) else {
        bail!("building the runtime needs {program}, which is not installed: {advice}");
    };
    Ok(std::path::absolute(path)?)
}

/// Writes a compiler's input to a new folder.
fn write_input(runtime: Runtime, attached: &mut BTreeMap<String, Vec<u8>>) -> Result<TempDir> {
    let has_bridge = component::shared_modules().into_iter().all(files::is_wasm);
    ensure!(has_bridge, crate::included::lacks("support for languages other than Rust"));

    let work = tempfile::tempdir()?;
    copy::<CoreWit>(&work.path().join("wit"), "")?;
    let sdk = work.path().join("sdk");
    if runtime == Runtime::Python {
        copy::<PythonRuntime>(&sdk, "")?;
        ensure!(files::is_wasm(PYTHON_NATIVE), crate::included::lacks("support for languages other than Rust"));
        // Below `runtime`, it would be on two of the Python paths, and would be linked twice.
        files::write(&sdk.join("millrace_native.abi3.so"), PYTHON_NATIVE)?;
        take_extensions(attached, &work.path().join(EXTENSIONS))?;
    } else {
        copy::<JavascriptRuntime>(&sdk, "")?;
    }
    Ok(work)
}

/// Waits until no other process is making a runtime of this language. Closing the file releases the lock.
fn lock_cache(runtime: Runtime) -> Result<fs::File> {
    let folder = cache()?;
    fs::create_dir_all(&folder).with_context(|| format!("cannot create {}", folder.display()))?;

    let path = folder.join(format!("{}.lock", runtime.name()));
    let file = fs::File::create(&path).with_context(|| format!("cannot write {}", path.display()))?;
    file.lock().with_context(|| format!("cannot lock {}", path.display()))?;
    Ok(file)
}

/// Moves the extension modules that were built for WASI to a folder. Empty files stay, by which Python finds them.
fn take_extensions(attached: &mut BTreeMap<String, Vec<u8>>, folder: &Path) -> Result<()> {
    fs::create_dir(folder)?;
    for (name, content) in attached {
        if Path::new(name).extension().is_some_and(|end| end == "so") && files::is_wasm(content) {
            ensure!(!name.split('/').any(|part| part == ".."), "{name} is outside the project: move it inside");
            files::write(&folder.join(name), &std::mem::take(content))?;
        }
    }
    Ok(())
}

fn compile(mut compiler: Command, folder: &Path) -> Result<Vec<u8>> {
    let output = compiler.current_dir(folder).output();
    let output = output.with_context(|| format!("cannot run {}", compiler.get_program().display()))?;
    let text = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "building the runtime failed ({}):\n{}", output.status, text.trim_end());
    Ok(fs::read(folder.join(OUTPUT))?)
}

/// Returns the compiler's version for the cache key, so that projects share one runtime. The key cannot use the
/// compiler's path, which may differ between projects, or its output, which differs between runs.
fn version(compiler: &Path) -> Result<Vec<u8>> {
    let output = Command::new(compiler).arg("--version").output();
    Ok(output.with_context(|| format!("cannot run {}", compiler.display()))?.stdout)
}

/// Returns the start of a runtime's name in the cache, which identifies the compiler's input and the bridge.
fn cache_name(runtime: Runtime, work: &Path) -> Result<String> {
    let mut parts = Vec::new();
    for module in component::shared_modules() {
        parts.extend_from_slice(digest_of(module).as_bytes());
    }
    let mut folders = vec![work.to_owned()];
    while let Some(folder) = folders.pop() {
        let mut entries = fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<Result<Vec<PathBuf>>>()?;
        entries.sort();
        for entry in entries {
            if entry.is_dir() {
                folders.push(entry);
            } else {
                parts.extend_from_slice(entry.strip_prefix(work)?.as_os_str().as_encoded_bytes());
                parts.extend_from_slice(digest_of(&fs::read(entry)?).as_bytes());
            }
        }
    }
    Ok(format!("{}-{}", runtime.name(), digest_of(&parts)))
}

/// Returns the cache folder.
pub(super) fn cache() -> Result<PathBuf> {
    crate::paths::cache("runtimes")
        .context("cannot determine the cache directory for runtimes: set HOME, or XDG_CACHE_HOME")
}
