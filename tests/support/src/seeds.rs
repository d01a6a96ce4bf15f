//! Runs a seeded story once by default, and many times in an acceptance suite.

use std::path::Path;

use anyhow::Result;

/// Tells the story of `MILLRACE_SEED`, or else the usual ones, each in a new folder. The folder stays after a failure.
pub async fn tell_each(acceptance_stories: u64, tell: impl AsyncFn(u64, &Path) -> Result<()>) -> Result<()> {
    let seeds = match std::env::var("MILLRACE_SEED") {
        Ok(seed) => vec![seed.parse()?],
        Err(_) if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() => (1..=acceptance_stories).collect(),
        Err(_) => vec![0],
    };
    for seed in seeds {
        let folder = tempfile::tempdir()?;
        if let Err(error) = Box::pin(tell(seed, folder.path())).await {
            return Err(error.context(format!("seed {seed}; logs and files are in {}", folder.keep().display())));
        }
    }
    Ok(())
}
