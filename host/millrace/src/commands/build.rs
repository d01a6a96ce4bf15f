//! `millrace build`: runs a project's build commands and packages their output.
//!
//! Builds are reproducible: the bundle contains no times and no paths of this machine.

mod compilers;
mod component;
pub(super) mod files;
mod loading;
pub(crate) mod local_runtimes;
mod local_time;
pub(crate) mod offered;
mod packages;
mod programs;
mod runtimes;
pub(super) mod script;
mod sql;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};
use bytes::Bytes;
use millrace_core::settings::{self, Settings, Test};
use millrace_sandbox::{InspectLimits, add_files, inspect_component, is_program, is_thin};
use millrace_storage::{ComponentSpec, EMPTY_COMPONENT, Manifest, Runtime, SdkVersion, Values, write_bundle};
use millrace_types::format_bytes;

use self::compilers::Call;
use crate::cli::{Build, BuildWheels};
use crate::progress::{Progress, println_stdout};

pub(crate) fn run(options: &Build) -> Result<()> {
    let target = bundle(options, None)?;
    let bytes = target.metadata()?.len();
    println_stdout(&format!("{} ({})", target.display(), format_bytes(bytes)));
    Ok(())
}

/// `millrace build-wheels`.
pub(crate) fn wheels(options: &BuildWheels) -> Result<()> {
    let project = std::path::absolute(&options.project)?;
    let mut components = manifest(&project)?.components;
    components.retain(|_, spec| spec.runtime == Some(Runtime::Python) && spec.install_dependencies);
    if components.is_empty() {
        bail!("millrace.toml has no Python component with `install-dependencies = true`, so no wheel would be used");
    }

    let mut compiled = Vec::new();
    for spec in components.values() {
        compiled.extend(packages::build_wheels(&project.join(spec.folder.as_deref().unwrap_or_default()))?);
    }

    if compiled.is_empty() {
        println_stdout("No wheel of NumPy or pydantic is missing. Run `millrace build`.");
    } else {
        let cache = packages::wheel_cache()?;
        println_stdout(&format!("Cached {} in {}. Run `millrace build`.", compiled.join(" and "), cache.display()));
    }
    Ok(())
}

/// Reads a project's `millrace.toml`.
pub(super) fn manifest(project: &Path) -> Result<Manifest> {
    let path = project.join("millrace.toml");
    let file = std::fs::read(&path).with_context(|| {
        format!(
            "cannot read {}: run this command in a project directory, or create a project with `millrace new`",
            path.display()
        )
    })?;
    Manifest::parse(&file).with_context(|| path.display().to_string())
}

/// What a test changes about the component that has the builder.
pub(super) struct ForTest {
    pub(super) test: Test,
    pub(super) has_exact_values: bool,
    pub(super) edition: Option<u16>,
}

/// Writes a project's bundle and returns its path.
pub(super) fn bundle(options: &Build, test: Option<&ForTest>) -> Result<PathBuf> {
    let project = std::path::absolute(&options.project)?;
    let mut manifest = manifest(&project)?;
    // Each component carries the edition in its settings.
    let edition = manifest.application.edition.take();
    let mut components = BTreeMap::new();
    for (name, spec) in &manifest.components {
        let test = test.filter(|_| manifest.builder() == Some(name));
        let component = component(&project, name, spec, edition, options, test)
            .with_context(|| format!("the component \"{name}\""))?;
        components.insert(name.clone(), component);
    }
    for (name, spec) in &mut manifest.components {
        // Only the build needs these values.
        spec.runtime.take_if(|runtime| *runtime == Runtime::Sql);
        spec.thin = false;

        spec.sdk_version = is_thin(&components[name]).then(SdkVersion::of_this_release);
    }
    let bundle = write_bundle(&manifest, &components)?;
    let folder = options.output.clone().unwrap_or_else(|| project.join("target/bundles"));
    let target = folder.join(format!("{}.mrb", manifest.application.name));
    files::write(&target, &bundle).with_context(|| format!("cannot write {}", target.display()))?;
    Ok(target)
}

/// Builds and validates one component, and returns its bytes.
fn component(
    project: &Path,
    name: &str,
    spec: &ComponentSpec,
    edition: Option<u16>,
    options: &Build,
    test: Option<&ForTest>,
) -> Result<Bytes> {
    let folder = project.join(spec.folder.as_deref().unwrap_or_default());
    let mut artifact = folder.join(spec.artifact.as_deref().unwrap_or(&spec.path));
    if let Some(command) = &spec.build {
        let call = compilers::call(&folder, command, name, spec)?;
        if !options.no_build {
            // Some compilers do not create their output folder.
            if let Some(folder) = call.artifact.parent() {
                std::fs::create_dir_all(folder)?;
            }
            build(&folder, &command.join(" "), &call)?;
        }
        artifact = call.artifact;
    }
    let mut files = attached(&folder, spec, edition, test)?;
    let mut bytes = if let Some(runtime) = spec.runtime {
        let has_extensions =
            runtime == Runtime::Python && files.iter().any(|(name, content)| files::is_extension_module(name, content));
        let needs_own_runtime = has_extensions || runtime == Runtime::Sql;

        // A thin bundle omits the runtime, but the check below and a standalone cluster on this machine need it.
        let bytes = if needs_own_runtime {
            let progress = Progress::new(false);
            progress.set_step("building the runtime");
            runtimes::make(&folder, runtime, &mut files)?
        } else {
            local_runtimes::obtain(&folder, runtime)?
        };
        if test.is_none() {
            let progress = Progress::new(false);
            progress.set_step("loading the packages");
            loading::check(&folder, runtime, &bytes, &files)?;
        }

        let omits_runtime = spec.thin && !options.self_contained && !needs_own_runtime;
        if omits_runtime { EMPTY_COMPONENT.to_vec() } else { bytes }
    } else {
        let bytes = std::fs::read(&artifact).with_context(|| {
            format!(
                "cannot read {}: does `artifact` in millrace.toml match the build command's output?",
                artifact.display()
            )
        })?;
        if is_program(&bytes) {
            bytes
        } else {
            let bytes = component::finish(bytes)?;
            inspect_component(&bytes, &InspectLimits::default())?;
            bytes
        }
    };
    if !files.is_empty() {
        add_files(&mut bytes, &files)?;
    }
    Ok(Bytes::from(bytes))
}

/// Returns the files of a component.
fn attached(
    folder: &Path,
    spec: &ComponentSpec,
    edition: Option<u16>,
    test: Option<&ForTest>,
) -> Result<BTreeMap<String, Vec<u8>>> {
    let mut files = files::read(folder, &spec.files)?;
    if spec.runtime == Some(Runtime::Python) {
        packages::add_python_modules(folder, &mut files)?;
    }
    match spec.runtime {
        Some(Runtime::Python) if spec.install_dependencies => packages::add_python(folder, &mut files)?,
        Some(Runtime::Javascript) => packages::add_locales(folder, &spec.locales, &mut files)?,
        _ => {}
    }
    let settings = Settings {
        has_exact_values: test.map_or(spec.values == Some(Values::Exact), |test| test.has_exact_values),
        edition: test.map_or(edition, |test| test.edition),
        reads_files: spec.runtime == Some(Runtime::Python),
        test: test.map(|test| test.test.clone()),
    };
    if settings.has_exact_values || settings.edition.is_some() || settings.reads_files || test.is_some() {
        files.insert(settings::FILE.to_owned(), serde_json::to_vec(&settings)?);
    }
    Ok(files)
}

/// Runs a build command. `shown` is the command as the user wrote it.
fn build(folder: &Path, shown: &str, call: &Call) -> Result<()> {
    let mut command = Command::new(&call.program);
    command.current_dir(folder).args(&call.arguments).envs(&call.environment);
    for name in call.removed {
        command.env_remove(name);
    }
    let progress = Progress::new(false);
    progress.set_step(shown);
    let output = command.output().with_context(|| {
        let program = call.program.display();
        format!("cannot run `{shown}` in {}: check that {program} is installed and on the PATH", folder.display())
    })?;
    progress.done();
    if !output.status.success() {
        // Some JavaScript compilers write errors to standard output.
        let text = [output.stdout, output.stderr].concat();
        let text = String::from_utf8_lossy(&text);
        bail!("`{shown}` failed in {} ({}):\n{}", folder.display(), output.status, text.trim());
    }

    // Show only the SDK's own warnings. Maven may put colour codes before them.
    for line in String::from_utf8_lossy(&output.stderr).lines() {
        if let Some((_, warning)) = line.split_once("millrace warning: ") {
            eprintln!("warning: {warning}");
        }
    }
    Ok(())
}
