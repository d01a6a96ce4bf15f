//! Reads the file that declares jobs.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow, bail, ensure};
use millrace_client::api::DeclaredVersion;
use millrace_storage::{BundleLimits, content_digest, parse_toml};
use millrace_types::{BundleId, parse_duration_ms};
use serde::Deserialize;

use crate::commands::build::local_runtimes::thin_components;
use crate::commands::uploading::pack;
use crate::paths::make_absolute;
use crate::programs::job_arguments;

/// The value of `start-from` that confirms a start without state.
const NOTHING: &str = "nothing";

/// Default time in which a new version has to complete a checkpoint.
const TIMEOUT: &str = "5 min";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    owner: String,
    /// Required, so that a file that was cut short stops no job.
    jobs: BTreeMap<String, Job>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Job {
    bundle: PathBuf,
    #[serde(default)]
    attach: Vec<PathBuf>,
    #[serde(default)]
    args: Vec<String>,
    #[serde(default)]
    env: BTreeMap<String, String>,
    parallelism: Option<NonZeroU32>,
    #[serde(default)]
    options: toml::Table,
    #[serde(default)]
    stopped: bool,
    #[serde(default)]
    generation: u32,
    start_from: Option<String>,
    #[serde(default)]
    allow_non_restored_state: bool,
    timeout: Option<String>,
}

/// A job that should run.
#[derive(Debug)]
pub(super) struct Wanted {
    pub(super) bundle: PathBuf,
    pub(super) attach: Vec<PathBuf>,
    pub(super) version: DeclaredVersion,
    /// Whether the file says what the job starts from.
    pub(super) states_start: bool,
    /// Whether the cluster supplies a runtime, in which case only the upload reveals the bundle's id.
    pub(super) is_thin: bool,
}

#[derive(Debug)]
pub(super) struct Declared {
    pub(super) owner: String,
    /// By name; `None` for a job that should not run.
    pub(super) jobs: BTreeMap<String, Option<Wanted>>,
}

pub(super) fn read(path: &Path) -> Result<Declared> {
    let text = std::fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    let File { owner, jobs } = parse_toml(&text).map_err(|what| anyhow!("{}: {what}", path.display()))?;
    let folder =
        std::fs::canonicalize(path.parent().filter(|folder| *folder != Path::new("")).unwrap_or(Path::new(".")))?;
    let jobs = jobs.into_iter().map(|(name, job)| {
        let wanted = (!job.stopped).then(|| wanted(job, &folder)).transpose();
        let wanted = wanted.with_context(|| format!("{}: job {name}", path.display()))?;
        Ok((name, wanted))
    });
    Ok(Declared { owner, jobs: jobs.collect::<Result<_>>()? })
}

fn wanted(job: Job, folder: &Path) -> Result<Wanted> {
    let mut options = BTreeMap::new();
    flatten("", job.options, &mut options)?;
    let timeout_ms = parse_duration_ms(job.timeout.as_deref().unwrap_or(TIMEOUT)).context("timeout")?;
    let bundle = folder.join(&job.bundle);
    let attach: Vec<_> = job.attach.iter().map(|path| folder.join(path)).collect();
    let (packed, _) = pack(&bundle, &attach)?;
    let file_name = bundle.file_name().unwrap_or_default().to_string_lossy();
    let content = content_digest(&packed.bytes, &file_name, &BundleLimits::highest());
    // A value without a slash is the id of a stored savepoint.
    let located = |from: &str| if from.contains('/') { make_absolute(from, folder) } else { from.to_owned() };
    ensure!(
        job.start_from.as_deref() != Some(""),
        "start-from is empty: set it to a savepoint path, or to \"{NOTHING}\" to start without state"
    );
    let version = DeclaredVersion {
        jar_id: BundleId::new(packed.digest, &file_name),
        content: Some(content.with_context(|| bundle.display().to_string())?.to_string()),
        program_args_list: job_arguments(&bundle, &job.args, folder),
        env: job.env,
        parallelism: job.parallelism.map(NonZeroU32::get),
        flink_configuration: options,
        generation: job.generation,
        start_from: job.start_from.as_deref().filter(|from| *from != NOTHING).map(located),
        allow_non_restored_state: job.allow_non_restored_state,
        timeout_ms,
        rebind: false,
    };
    let is_thin = !thin_components(&packed).is_empty();
    Ok(Wanted { bundle, attach, version, states_start: job.start_from.is_some(), is_thin })
}

/// Collects options, whose dotted names TOML reads as nested tables unless they are quoted.
fn flatten(prefix: &str, table: toml::Table, options: &mut BTreeMap<String, String>) -> Result<()> {
    for (key, value) in table {
        let key = format!("{prefix}{key}");
        let text = match value {
            toml::Value::Table(table) => {
                flatten(&format!("{key}."), table, options)?;
                continue;
            }
            toml::Value::String(text) => text,
            toml::Value::Integer(number) => number.to_string(),
            toml::Value::Float(number) => number.to_string(),
            toml::Value::Boolean(flag) => flag.to_string(),
            other => bail!(
                "the option {key} has the unsupported type {}: use a string, a number, true or false",
                other.type_str()
            ),
        };
        ensure!(options.insert(key.clone(), text).is_none(), "the option {key} is set twice");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn read_job(lines: &str) -> Result<Declared> {
        let folder = tempfile::tempdir()?;
        std::fs::write(folder.path().join("a.wasm"), b"\0asm\x0d\0\x01\0")?;
        std::fs::write(
            folder.path().join("jobs.toml"),
            format!("owner = \"o\"\n[jobs.a]\nbundle = \"a.wasm\"\n{lines}"),
        )?;
        read(&folder.path().join("jobs.toml"))
    }

    #[test]
    fn paths_are_relative_to_the_file_and_options_may_be_dotted() {
        let lines = "args = [\"--output\", \"out\"]\nstart-from = \"old/s\"\noptions = { a.b = 1, \"a.c\" = true }";
        let Wanted { bundle, version, .. } = read_job(lines).unwrap().jobs.remove("a").unwrap().unwrap();
        assert_eq!(Path::new(&version.program_args_list[1]), bundle.with_file_name("out"));
        assert_eq!(Path::new(&version.start_from.unwrap()), bundle.with_file_name("old/s"));
        assert_eq!(format!("{:?}", version.flink_configuration), r#"{"a.b": "1", "a.c": "true"}"#);
    }

    #[test]
    fn mistakes_are_named() {
        for (lines, named) in [
            ("paralelism = 2", "paralelism"),
            ("parallelism = 0", "line 4"),
            ("env = { PORT = 80 }", "expected a string"),
            ("attach = [\"none.txt\"]", "none.txt"),
            ("timeout = \"soon\"", "job a: timeout"),
            ("start-from = \"\"", "start-from is empty"),
            ("options = { a = [1] }", "option a has the unsupported type array"),
            ("options = { a.b = 1, \"a.b\" = 2 }", "set twice"),
        ] {
            let error = format!("{:#}", read_job(lines).unwrap_err());
            assert!(error.contains("jobs.toml") && error.contains(named), "{error}");
        }
    }
}
