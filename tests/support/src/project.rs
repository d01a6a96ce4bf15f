//! A project that `millrace new` creates in a language other than Rust, with its compilers from this repository's tools.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::{python, repository};

/// The example whose npm packages the projects reuse.
const EXAMPLE: &str = "guest-examples/flights-ts";

pub struct Project {
    pub folder: PathBuf,
    name: String,
}

impl Project {
    /// Creates a project below a folder, and installs its packages without the network.
    pub fn new(parent: &Path, language: &str, name: &str) -> Result<Self> {
        run(Command::new(repository::millrace()?).args(["new", "--lang", language, name]).current_dir(parent))?;
        let folder = parent.join(name);
        if folder.join("package.json").exists() {
            let packages = folder.join("node_modules");
            run(Command::new("cp")
                .arg("-r")
                .arg(repository::root().join(EXAMPLE).join("node_modules"))
                .arg(&packages))?;
            std::fs::remove_dir_all(packages.join("millrace"))?;
            run(Command::new("cp")
                .arg("-r")
                .args([folder.join(".millrace/sdk/javascript"), packages.join("millrace")]))?;
        }
        Ok(Self { folder, name: name.to_owned() })
    }

    /// Runs a command in the project, with `millrace` and the compilers on the path.
    pub fn run(&self, command: &[&str]) -> Result<()> {
        let (program, arguments) = command.split_first().context("a program")?;
        let packages = python::packages()?;
        let path =
            format!("{}:{}/bin:{}", repository::programs()?.display(), packages.display(), std::env::var("PATH")?);
        let python_path = format!("{}:{}", self.folder.join(".millrace/sdk/python").display(), packages.display());
        let environment = [("PATH", path), ("PYTHONPATH", python_path)];
        run(Command::new(program).args(arguments).current_dir(&self.folder).envs(environment))
    }

    /// Builds the project, and returns its bundle.
    pub fn build(&self) -> Result<PathBuf> {
        self.run(&["millrace", "build"])?;
        Ok(self.folder.join(format!("target/bundles/{}.mrb", self.name)))
    }
}

fn run(command: &mut Command) -> Result<()> {
    let output = command.output()?;
    let text = [&output.stdout[..], &output.stderr].concat();
    ensure!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&text));
    Ok(())
}
