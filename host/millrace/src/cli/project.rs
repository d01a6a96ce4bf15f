//! The arguments of `millrace new`, `update-sdk`, `build`, `build-wheels` and `dev`.

use std::path::PathBuf;

use clap::Args;

use super::variables::VariableArgs;

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  millrace new word-lengths && cd word-lengths && cargo test && millrace build")]
pub(crate) struct New {
    /// The name of the project and of its directory: lower-case letters, digits and '-'.
    pub(crate) name: String,
    /// The parent directory of the new project.
    #[arg(long, value_name = "DIR", default_value = ".")]
    pub(crate) into: PathBuf,
    /// The project's programming language.
    #[arg(long, value_enum, default_value_t = Language::Rust)]
    pub(crate) lang: Language,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  millrace update-sdk my-app")]
pub(crate) struct UpdateSdk {
    /// The project directory, which contains millrace.toml.
    #[arg(default_value = ".")]
    pub(crate) project: PathBuf,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  millrace build-wheels my-app")]
pub(crate) struct BuildWheels {
    /// The project directory, which contains millrace.toml.
    #[arg(default_value = ".")]
    pub(crate) project: PathBuf,
}

/// Languages for applications.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Language {
    Rust,
    #[value(alias = "javascript")]
    Js,
    #[value(alias = "typescript")]
    Ts,
    Python,
    Go,
    Java,
    C,
    Sql,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  millrace build guest-examples/wordcount --output target/bundles")]
pub(crate) struct Build {
    /// The project directory, which contains millrace.toml.
    #[arg(default_value = ".")]
    pub(crate) project: PathBuf,
    /// The directory to write NAME.mrb to. Defaults to the project's target/bundles.
    #[arg(long, short, value_name = "DIR")]
    pub(crate) output: Option<PathBuf>,
    /// Skip the build commands and package the existing files.
    #[arg(long)]
    pub(crate) no_build: bool,
    /// Include the Python or JavaScript runtime in the bundle, even if millrace.toml has `thin = true`.
    #[arg(long)]
    pub(crate) self_contained: bool,
}

impl Build {
    /// Returns the default options for a project.
    pub(crate) fn of(project: PathBuf) -> Self {
        Self { project, output: None, no_build: false, self_contained: false }
    }
}

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  millrace dev my-app -- --input lines.txt --output counts")]
pub(crate) struct Dev {
    /// The project directory, which contains millrace.toml, or Python or JavaScript source.
    #[arg(default_value = ".")]
    pub(crate) project: PathBuf,
    /// Upload and watch a further file or directory, such as a module that the source imports; may be repeated.
    #[arg(long, value_name = "PATH")]
    pub(crate) attach: Vec<PathBuf>,
    /// REST address of the cluster to run on. By default, the command starts a temporary cluster.
    #[arg(short = 'm', long, value_name = "HOST:PORT")]
    pub(crate) jobmanager: Option<String>,
    /// The parallelism of operators that do not set their own.
    #[arg(short = 'p', long)]
    pub(crate) parallelism: Option<u32>,
    /// Set a job option; may be repeated.
    #[arg(short = 'D', value_name = "KEY=VALUE")]
    pub(crate) define: Vec<String>,
    #[command(flatten)]
    pub(crate) variables: VariableArgs,
    /// The application's arguments, after `--`.
    #[arg(last = true)]
    pub(crate) args: Vec<String>,
}
