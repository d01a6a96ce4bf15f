//! This machine's Python and JavaScript runtimes. A package ships them. After a build from source, they are built on
//! first use and kept in the user's cache. A Python runtime from `millrace runtimes build --with` takes precedence.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use millrace_sandbox::{CompileUrgency, CompiledComponent, Sandbox, is_thin, replace_code, split_files};
use millrace_storage::{Bundle, Runtime, digest_of};
use millrace_types::{Digest, TenantId};

use super::{offered, programs, runtimes};
use crate::cli::OfferedPackage;

/// Where a package keeps its runtimes, relative to the parent of its `bin` folder.
const PACKAGE_FOLDER: &str = "share/millrace/runtimes";

const PYTHON_COMPILER: &str = "componentize-py";
const PYTHON_COMPILER_VERSION: &str = "0.25.1";

/// Returns a runtime's name in a package. The version keeps a binary from using another release's file.
pub(crate) fn file_name(runtime: Runtime) -> String {
    format!("{}-{}.wasm", runtime.name(), env!("CARGO_PKG_VERSION"))
}

/// Finds the runtime that was installed together with this binary.
pub(crate) fn packaged(runtime: Runtime) -> Option<PathBuf> {
    let binary = std::env::current_exe().ok()?;
    let prefix = binary.parent()?.parent()?;
    let file = prefix.join(PACKAGE_FOLDER).join(file_name(runtime));
    file.is_file().then_some(file)
}

pub(crate) fn packaged_or_cached(runtime: Runtime) -> Option<PathBuf> {
    offered::selected(runtime).or_else(|| packaged(runtime)).or_else(|| runtimes::cached(runtime))
}

/// Returns a runtime. If this machine has none, builds it, preferably with the compiler of `project`.
pub(crate) fn obtain(project: &Path, runtime: Runtime) -> Result<Vec<u8>> {
    if let Some(file) = packaged_or_cached(runtime) {
        return fs::read(&file).with_context(|| format!("cannot read {}", file.display()));
    }

    eprintln!("Building the {} runtime, which can take a few minutes. Later commands reuse it.", runtime.name());
    runtimes::make(&folder_with_compiler(project, runtime)?, runtime, &mut BTreeMap::new())
}

/// Returns `project`, unless it lacks Python's compiler. Then installs the compiler, and returns its folder.
fn folder_with_compiler(project: &Path, runtime: Runtime) -> Result<PathBuf> {
    let project = std::path::absolute(project)?;
    let lacks_compiler = runtime == Runtime::Python && programs::find(&project, PYTHON_COMPILER).is_none();
    if lacks_compiler { install_python_compiler() } else { Ok(project) }
}

/// Returns a Python runtime that offers packages to all applications.
pub(crate) fn with_packages(project: &Path, packages: &[OfferedPackage]) -> Result<Vec<u8>> {
    let files = offered::install(packages)?;
    eprintln!("Linking the packages into the python runtime. Later commands reuse it.");
    runtimes::make_with_packages(&folder_with_compiler(project, Runtime::Python)?, &files)
}

/// Makes sure that a standalone cluster on this machine finds the runtimes that a bundle needs.
pub(crate) fn prepare_for(bundle: &Bundle) -> Result<()> {
    for runtime in thin_components(bundle).into_values() {
        obtain(Path::new("."), runtime)?;
    }
    Ok(())
}

/// Adds the runtimes to a bundle's thin components, so that they can run without a cluster.
pub(crate) fn add_to(bundle: &mut Bundle) -> Result<()> {
    let thin = thin_components(bundle);
    for (name, component) in &mut bundle.components {
        if let Some(&runtime) = thin.get(name) {
            component.bytes = replace_code(&component.bytes, &obtain(Path::new("."), runtime)?).into();
            component.digest = digest_of(&component.bytes);
        }
    }
    Ok(())
}

/// Compiles a component without a cluster. If it contains one of this machine's runtimes, that is compiled for all
/// tenants, so that a temporary cluster finds the same entry in the user's compile cache.
pub(crate) async fn compile(sandbox: &Sandbox, digest: &Digest, component: Bytes) -> Result<CompiledComponent> {
    let (code, _) = split_files(&component)?;
    let mut files = Runtime::INTERPRETERS.into_iter().filter_map(packaged_or_cached);
    if files.any(|file| fs::read(file).is_ok_and(|runtime| runtime == code)) {
        sandbox.share(code, CompileUrgency::Awaited).await?;
    }
    Ok(sandbox.compile(&TenantId::default_tenant(), digest, component).await?)
}

/// Returns the names of a bundle's thin components, with the runtimes that they need.
pub(crate) fn thin_components(bundle: &Bundle) -> BTreeMap<String, Runtime> {
    let mut thin = BTreeMap::new();
    for (name, component) in &bundle.components {
        let runtime = bundle.manifest.components.get(name).and_then(|spec| spec.runtime);
        if let Some(runtime) = runtime
            && is_thin(&component.bytes)
        {
            thin.insert(name.clone(), runtime);
        }
    }
    thin
}

/// Installs the compiler into a virtual environment in the user's cache. Returns the folder that contains `.venv`.
fn install_python_compiler() -> Result<PathBuf> {
    let folder = runtimes::cache()?.join(format!("{PYTHON_COMPILER}-{PYTHON_COMPILER_VERSION}"));
    fs::create_dir_all(&folder).with_context(|| format!("cannot create {}", folder.display()))?;

    // Builds of several projects may get here at the same time.
    let lock = File::create(folder.join("lock"))?;
    lock.lock()?;

    let environment = folder.join(".venv");
    if !environment.join("bin").join(PYTHON_COMPILER).is_file() {
        let requirement = format!("{PYTHON_COMPILER}=={PYTHON_COMPILER_VERSION}");
        let advice = || format!("cannot install {requirement}: install it with pip, and put it on the PATH");
        run(Command::new("python3").args(["-m", "venv"]).arg(&environment)).with_context(advice)?;
        run(Command::new(environment.join("bin/pip")).args(["install", "--quiet", "--ignore-installed", &requirement]))
            .with_context(advice)?;
    }
    Ok(folder)
}

fn run(command: &mut Command) -> Result<()> {
    let output = command.output().with_context(|| format!("cannot run {}", command.get_program().display()))?;
    let messages = [output.stdout, output.stderr].concat();
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&messages).trim());
    Ok(())
}
