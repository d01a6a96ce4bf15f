//! Loads an application's packages inside its runtime, so that one that cannot run there fails the build.
//!
//! The SDK turns the component into one whose builder does nothing else.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Result, anyhow};
use millrace_sandbox::add_files;
use millrace_storage::{Runtime, digest_of};

use super::local_runtimes;
use crate::commands::{block_on, offline};

/// An application that imports each package. `install.py` leaves it whenever it has installed them anew.
const PYTHON_CHECK: &str = "target/packages.check.py";

/// Makes the JavaScript runtime load the script without calling its builder.
const ONLY_LOAD: &str = ".millrace/only-load";

/// The time for loading all packages, in milliseconds. Python compiles each module when it is first imported.
const DEADLINE_MS: u64 = 600_000;

pub(super) fn check(
    project: &Path,
    runtime: Runtime,
    component: &[u8],
    files: &BTreeMap<String, Vec<u8>>,
) -> Result<()> {
    let has_packages = |content: &Vec<u8>| String::from_utf8_lossy(content).contains("node_modules/");
    let (name, content) = match (runtime, std::fs::read(project.join(PYTHON_CHECK))) {
        (Runtime::Python, Ok(application)) => ("app.py", application),
        (Runtime::Javascript, _) if files.values().any(has_packages) => (ONLY_LOAD, b"1".to_vec()),
        _ => return Ok(()),
    };
    let (mut component, mut files) = (component.to_vec(), files.clone());
    files.insert(name.to_owned(), content);
    add_files(&mut component, &files)?;
    // The caller's thread may be part of an asynchronous runtime already.
    std::thread::spawn(|| block_on(load(component)))
        .join()
        .map_err(|_| anyhow!("internal error: validation of the application panicked"))??;
    if runtime == Runtime::Python {
        std::fs::remove_file(project.join(PYTHON_CHECK))?;
    }
    Ok(())
}

async fn load(component: Vec<u8>) -> Result<()> {
    let (_folder, mut options) = offline::options()?;
    options.builder.sandbox.call_deadline_ms = DEADLINE_MS;
    let sandbox = millrace_sandbox::Sandbox::new(options)?;
    let compiled = local_runtimes::compile(&sandbox, &digest_of(&component), component.into()).await?;
    sandbox.build_graph(&compiled, &[], 1).await.map(drop).map_err(|error| anyhow!("{}", error.message))
}
