//! The module of the bridge (`sdk/core`), which `millrace build` composes with the functions of another language.

use millrace::{Args, Environment, Result};

#[millrace::application]
fn build(env: &Environment, args: &Args) -> Result<()> {
    millrace_core::component::build(env, args)
}
