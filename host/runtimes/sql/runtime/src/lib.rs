//! The component that plans and runs SQL.
//!
//! The script is the component's `.sql` files, or else comes in the arguments of the run. Clients reach the planner
//! through the interface `description`; `host/control/jobmanager/src/planning/sql.rs` is the other side.

mod describe;
#[cfg(target_arch = "wasm32")]
mod files;
mod input;
mod literals;

use millrace::{Args, Environment, Error, Result};
use sql_planner::Outcome;

use crate::input::{Input, JOB_NAME};

#[cfg(target_arch = "wasm32")]
#[millrace::application]
fn application(env: &Environment, args: &Args) -> Result<()> {
    build(env, args, files::all())
}

/// Builds the job of a component with these files, which are sorted by name.
pub fn build(env: &Environment, args: &Args, files: Vec<(String, Vec<u8>)>) -> Result<()> {
    let input = Input::read(args, files)?;
    if millrace::raw::describe(env, || describe::json(&input, input.plan())) {
        return Ok(());
    }
    let script = input.plan().map_err(Error::msg)?;
    let kind = match script.outcome {
        Outcome::Query { .. } => "SELECT",
        Outcome::Insert => "INSERT",
        _ => return Err(Error::msg("the script starts no job; end it with INSERT INTO or SELECT")),
    };
    let stated = script.job_options.iter().rfind(|(key, _)| key == JOB_NAME).map(|(_, name)| name.clone());
    script.build(env)?;
    env.name(stated.unwrap_or_else(|| format!("{kind} ({:.100})", input.name())));
    Ok(())
}
