//! Options of compilers and instances that a bundle cannot set itself.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use millrace_sandbox::{CompileLimits, CompilerCommand, SandboxOptions};
use millrace_types::Setting;

use super::platforms::JOB_MANAGER_MEMORY;
use super::{Configuration, DRIVER, YARN_DRIVER, checks};

const MEMORY_BUDGET: &str = "jobmanager.memory.budget";
const INSTANCES: &str = "taskmanager.sandbox.max-instances";
const COMPILE_CPU: &str = "taskmanager.sandbox.compile.cpu";
const COMPILE_TIMEOUT: &str = "taskmanager.sandbox.compile.timeout";
const COMPILE_MEMORY: &str = "taskmanager.sandbox.compile.memory";
const COMPILE_OUTPUT: &str = "taskmanager.sandbox.compile.output";
const COMPILE_WRAPPER: &str = "taskmanager.sandbox.compile.wrapper";
const COMPILE_CACHE_SIZE: &str = "taskmanager.sandbox.compile.cache-size";
pub(crate) const COMPILE_PREPARE: &str = "taskmanager.sandbox.compile.prepare-runtimes";
pub(crate) const COMPILE_CACHE: &str = "taskmanager.sandbox.compile.cache";
const CALL_DEADLINE: &str = "taskmanager.sandbox.call-deadline";
const SHARED_RUNTIMES: &str = "taskmanager.sandbox.shared-runtimes";

/// The sandbox's part of a data directory.
const COMPILED: &str = "compiled";

pub(super) const OPTIONS: &[Setting<()>] = &[
    Setting::new(
        MEMORY_BUDGET,
        "0",
        "memory for tenants' uploads, compilers, plans, tests and queries; 0 means half of the container's or machine's",
        checks::SIZE,
    ),
    Setting::new(
        INSTANCES,
        "1000",
        "how many instances may exist at once; the default shrinks to fit the address space",
        checks::COUNT,
    ),
    Setting::new(COMPILE_CPU, "5 min", "CPU time limit for compiling one component", checks::DURATION),
    Setting::new(COMPILE_TIMEOUT, "10 min", "wall-clock time limit for compiling one component", checks::DURATION),
    Setting::new(COMPILE_MEMORY, "4 gb", "address space limit for compiling one component", checks::SIZE),
    Setting::new(COMPILE_OUTPUT, "512 mb", "maximum size of one component's compiled code", checks::SIZE),
    Setting::new(
        COMPILE_WRAPPER,
        "",
        "path of a trusted program that gets the compiler's command line and runs it",
        checks::TEXT,
    ),
    Setting::new(
        COMPILE_CACHE,
        "",
        "directory that keeps compiled code across restarts; empty means `compiled` in the data directory",
        checks::TEXT,
    ),
    Setting::new(
        COMPILE_CACHE_SIZE,
        "2 gb",
        "maximum size of the compile cache on disk; 0 turns the cache off",
        checks::SIZE,
    ),
    Setting::new(
        COMPILE_PREPARE,
        "true",
        "compile the built-in SQL and connector runtimes in the background at startup, once for all tenants",
        checks::FLAG,
    ),
    Setting::new(
        SHARED_RUNTIMES,
        "",
        "directory of language runtimes to compile at startup, once for all tenants",
        checks::TEXT,
    ),
];

impl Configuration {
    /// Returns the options of a sandbox that uses this program as its compiler, with compiled code below `data_dir`.
    pub(crate) fn sandbox(&self, data_dir: &Path) -> Result<SandboxOptions> {
        let program = std::env::current_exe().context("cannot determine the path of this program")?;
        let mut compiler = CompilerCommand { program, args: vec!["compile-component".to_owned()] };
        let wrapper = self.text(COMPILE_WRAPPER);
        if !wrapper.is_empty() {
            let wrapped = std::mem::replace(&mut compiler.program, wrapper.into());
            compiler.args.insert(0, wrapped.to_str().context("the path of this program is not UTF-8")?.to_owned());
        }

        let mut options = SandboxOptions::new(data_dir.join(COMPILED), compiler);
        options.cache_dir = self.compile_cache(data_dir)?;
        options.cache.file_bytes_max = self.bytes(COMPILE_CACHE_SIZE)?;
        options.shares_included = self.flag(COMPILE_PREPARE)?.unwrap_or(true);
        options.included_connectors = crate::included::connectors;
        options.included_program_adapter = crate::included::program_adapter;
        options.included_postgres = crate::included::postgres;
        options.included_sql = crate::included::sql;
        if self.is_set(INSTANCES) {
            options.instances_max = Some(self.count(INSTANCES)?.max(1));
        }
        // A builder imports the same packages as an operator does when it is opened.
        let deadline_ms = &mut options.builder.sandbox.call_deadline_ms;
        *deadline_ms = self.duration_ms(CALL_DEADLINE)?.max(*deadline_ms);
        options.compile = CompileLimits {
            cpu_seconds_max: self.duration_ms(COMPILE_CPU)?.div_ceil(1_000),
            wall_time_max: Duration::from_millis(self.duration_ms(COMPILE_TIMEOUT)?),
            address_space_bytes_max: self.bytes(COMPILE_MEMORY)?,
            artifact_bytes_max: self.bytes(COMPILE_OUTPUT)?,
            ..options.compile
        };
        Ok(options)
    }

    /// Returns the memory that a JobManager may spend on its tenants' requests, in bytes.
    pub(crate) fn memory_budget_bytes(&self) -> Result<u64> {
        let stated_bytes = self.bytes(MEMORY_BUDGET)?;
        if stated_bytes > 0 {
            return Ok(stated_bytes);
        }

        // YARN may enforce a container's limit without a control group.
        let process_bytes = if self.text(DRIVER) == YARN_DRIVER {
            self.bytes(JOB_MANAGER_MEMORY)?
        } else {
            millrace_os::memory::machine_bytes().0
        };
        // The other half is for the metadata, the caches and the buffers of connections. A size of 0 is unknown.
        Ok(if process_bytes == 0 { u64::MAX } else { process_bytes / 2 })
    }

    /// Returns the directory that keeps compiled code across restarts.
    pub(crate) fn compile_cache(&self, data_dir: &Path) -> Result<PathBuf> {
        match self.text(COMPILE_CACHE) {
            "" => Ok(data_dir.join(COMPILED)),
            stated => std::path::absolute(stated).context(COMPILE_CACHE),
        }
    }

    /// Returns the components whose machine code all tenants share.
    pub(crate) fn shared_runtimes(&self) -> Result<Vec<PathBuf>> {
        let folder = self.text(SHARED_RUNTIMES);
        if folder.is_empty() {
            return Ok(Vec::new());
        }
        let listed = std::fs::read_dir(folder).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
        let mut paths: Vec<PathBuf> = listed.with_context(|| format!("{SHARED_RUNTIMES}: cannot list {folder}"))?;
        paths.retain(|path| path.extension().is_some_and(|extension| extension == "wasm"));
        Ok(paths)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn the_defaults_are_those_of_the_sandbox_and_options_are_heeded() {
        let load = |define: &[&str]| {
            let define: Vec<String> = define.iter().map(|text| (*text).to_owned()).collect();
            Configuration::load(None, &define).unwrap().sandbox(Path::new("/d")).unwrap()
        };
        let compiler = CompilerCommand { program: "p".into(), args: Vec::new() };
        let defaults = SandboxOptions::new("/d", compiler);
        let read = load(&[]);
        assert_eq!((read.compile, read.instances_max), (defaults.compile, defaults.instances_max));
        assert_eq!(read.cache, defaults.cache);
        let read = load(&["taskmanager.sandbox.compile.cpu=10 min", "taskmanager.sandbox.max-instances=7"]);
        assert_eq!((read.compile.cpu_seconds_max, read.instances_max), (600, Some(7)));
    }
}
