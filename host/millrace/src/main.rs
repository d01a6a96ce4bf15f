//! The `millrace` binary: parses the command line and runs the command.

mod cli;
mod clusters;
mod commands;
mod config;
mod connectors;
mod included;
mod paths;
mod programs;
mod progress;
mod roles;
mod text;
mod versions;

use std::process::ExitCode;

use crate::cli::Command;

fn main() -> ExitCode {
    connectors::register();

    let outcome = match cli::parse().command {
        Command::Standalone(options) => roles::standalone::run(&options),
        Command::JobManager(options) => roles::jobmanager::run(&options),
        Command::TaskManager(options) => roles::taskmanager::run(&options),
        Command::Application(options) => roles::application::run(&options),
        Command::Yarn(options) => commands::yarn::run(&options),
        Command::Run(options) => commands::block_on(commands::run::run(options)),
        Command::Deploy(options) => commands::block_on(commands::deployments::deploy(options)),
        Command::Deployments(options) => commands::block_on(commands::deployments::run(options)),
        Command::Check(options) => commands::block_on(commands::check::run(options)),
        Command::Sql(options) => commands::block_on(commands::sql::run(options)),
        #[cfg(feature = "postgres")]
        Command::Mirror(options) => commands::block_on(commands::mirror::run(*options)),
        Command::List(options) => commands::block_on(commands::list::run(options)),
        Command::Info(options) => commands::block_on(commands::info::run(options)),
        Command::Cancel(options) => commands::block_on(commands::cancel::run(options)),
        Command::Savepoint(options) => commands::block_on(commands::savepoint::run(options)),
        Command::Savepoints(options) => commands::block_on(commands::savepoints::run(options)),
        Command::Stop(options) => commands::block_on(commands::stop::run(options)),
        Command::Upgrade(options) => commands::block_on(commands::upgrade::run(options)),
        Command::Apply(options) => commands::block_on(commands::apply::run(options)),
        Command::Checkpoints(options) => commands::block_on(commands::checkpoints::run(options)),
        Command::Logs(options) => commands::block_on(commands::logs::run(options)),
        Command::Failed(options) => commands::block_on(commands::failed::list(options)),
        Command::Capture(options) => commands::block_on(commands::failed::capture(options)),
        Command::Replay(options) => commands::block_on(commands::replay::run(options)),
        Command::State(options) => commands::block_on(commands::state::run(options)),
        Command::Top(options) => commands::block_on(commands::top::run(options)),
        Command::Files(options) => commands::block_on(commands::files::run(options)),
        Command::Secret(options) => commands::block_on(commands::secret::run(options)),
        Command::Cluster(options) => commands::block_on(commands::cluster::run(options)),
        Command::Runtimes(options) => commands::block_on(commands::runtimes::run(options)),
        Command::Login(options) => commands::block_on(commands::login::run(options)),
        Command::Logout(options) => commands::login::forget(&options),
        Command::Token(options) => commands::block_on(commands::token::run(options)),
        Command::Tenant(options) => commands::block_on(commands::tenant::run(options)),
        Command::Certs(options) => commands::certs::run(&options),
        Command::New(options) => commands::new::run(&options),
        Command::Build(options) => commands::build::run(&options),
        Command::BuildWheels(options) => commands::build::wheels(&options),
        Command::UpdateSdk(options) => commands::new::update_sdk(&options),
        Command::Dev(options) => commands::block_on(commands::dev::run(options)),
        Command::Config(options) => commands::config::run(&options),
        Command::Completions(options) => commands::manual::completions(&options),
        Command::Connectors => {
            progress::print_lines(&millrace_connector_registry::manual());
            Ok(())
        }
        Command::Man(options) => commands::manual::man(&options),
        Command::CompileComponent => return millrace_sandbox::compile_child_main(),
        Command::TestHarness => commands::harness::run(),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {}", text::lines(&format!("{error:#}")));
            ExitCode::FAILURE
        }
    }
}
