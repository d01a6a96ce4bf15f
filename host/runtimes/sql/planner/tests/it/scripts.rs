//! Runs scripts whose inputs are part of the test.

use std::path::Path;
use std::rc::Rc;

use millrace::Result;
use millrace::testing::{PipelineHarness, PipelineOptions};
use sql_planner::{File, Options, plan};

use crate::engine::run;

/// Runs a script beside some files, and returns its rows in one line.
pub fn rows(script: &str, inputs: &[(&str, &str)], parallelism: u32, seed: Option<u64>) -> Result<String> {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(std::thread::current().name().unwrap_or_default());
    std::fs::create_dir_all(&folder)?;
    inputs.iter().try_for_each(|(name, text)| std::fs::write(folder.join(name), text))?;
    let files = [File { name: String::new(), text: script.to_owned() }];
    let table = run(&files, Some(folder.display().to_string()), parallelism, seed)?;
    Ok(table.lines().skip(1).collect::<Vec<_>>().join(" "))
}

/// Starts a script on streams. With a seed, its instances are replaced at random.
pub fn start(script: &str, seed: Option<u64>) -> Result<PipelineHarness> {
    let script = Rc::new(plan(&[File { name: String::new(), text: script.to_owned() }], &Options::default())?);
    let options = seed.map_or_else(PipelineOptions::new, |seed| PipelineOptions::new().discard_instances(seed));
    PipelineHarness::new(move |env, _| script.build(env), &options)
}
