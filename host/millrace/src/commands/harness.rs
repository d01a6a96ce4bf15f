//! `millrace test-harness`: run by the test tools of other languages (`sdk/core/src/harness.rs`).

mod built;
mod source;

use std::io::{BufRead, BufReader, stdin, stdout};
use std::path::Path;

use anyhow::{Context, Result, anyhow};
use millrace_core::harness::{Run, conclude, serve};
use millrace_storage::Values;

use super::build;
use super::uploading::pack;

/// Set this variable to run a project's tests on its built component.
const BUILT: &str = "MILLRACE_TEST_BUILT";

pub(crate) fn run() -> Result<()> {
    let mut input = BufReader::new(stdin());
    let mut line = String::new();
    input.read_line(&mut line)?;
    let folder = std::env::current_dir()?;
    let project = folder.ancestors().find(|folder| folder.join("millrace.toml").is_file());
    let source_file = source::find(&folder);
    let project = project.or(source_file.as_deref());

    let outcome = match prepare(&line, project, &folder) {
        Ok((run, is_exact))
            if run.check.is_some()
                || run.stepwise
                || run.capture.is_some()
                || !run.built.unwrap_or_else(|| std::env::var(BUILT).is_ok_and(|set| !matches!(&*set, "" | "0"))) =>
        {
            return serve(&run, is_exact, input, stdout()).map_err(|error| anyhow!("{error}"));
        }
        Ok((run, is_exact)) => {
            let project = project
                .context("tests of the built component must run in the project directory, or beside app.py or app.js");
            project.and_then(|project| built::run(project, &run, is_exact))
        }
        Err(error) => Err(error),
    };
    conclude(&mut stdout(), outcome.map_err(|error| format!("{error:#}"))).map_err(|error| anyhow!("{error}"))
}

/// Returns the test's request with the project's edition, and whether the component in whose folder it runs has exact
/// values.
fn prepare(line: &str, project: Option<&Path>, folder: &Path) -> Result<(Run, bool)> {
    let mut run: Run = serde_json::from_str(line).context("invalid test options")?;
    let Some(project) = project else {
        let is_exact = run.has_exact_values.unwrap_or_default();
        return Ok((run, is_exact));
    };
    if project.is_file() {
        let (bundle, _) = pack(project, &[])?;
        run.edition = run.edition.or(bundle.manifest.application.edition);
        let is_exact = run.has_exact_values.unwrap_or(true);
        return Ok((run, is_exact));
    }

    let manifest = build::manifest(project)?;
    run.edition = run.edition.or(manifest.application.edition);

    let is_here = |name: &Option<String>| folder.starts_with(project.join(name.as_deref().unwrap_or_default()));
    let component = manifest.components.values().filter(|spec| is_here(&spec.folder)).max_by_key(|spec| &spec.folder);
    let is_exact = component.is_some_and(|spec| spec.values == Some(Values::Exact));
    let is_exact = run.has_exact_values.unwrap_or(is_exact);
    Ok((run, is_exact))
}
