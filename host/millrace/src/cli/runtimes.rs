//! The arguments of `millrace runtimes`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use millrace_storage::Runtime;

use super::ClusterArgs;

/// The packages that a Python runtime can include, with the versions that are tested.
const OFFERABLE: [(&str, &str); 3] = [("jiter", "0.21.0"), ("numpy", "2.6.0"), ("pydantic", "2.14.4")];

#[derive(Debug, Args)]
pub(crate) struct Runtimes {
    #[command(subcommand)]
    pub(crate) action: RuntimesAction,
}

/// Actions on the interpreters that run source files and thin bundles.
#[derive(Debug, Subcommand)]
pub(crate) enum RuntimesAction {
    /// List the cluster's runtimes.
    List {
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Make this machine's runtimes the cluster's current ones, building them if necessary. Requires the admin role.
    #[command(
        after_help = "Example:\n  millrace runtimes install python\n\nExisting bundles and jobs keep their runtimes."
    )]
    Install {
        #[command(flatten)]
        selection: Selection,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Build the runtimes that this machine lacks, and cache them for `millrace standalone`.
    #[command(after_help = "Example:\n  millrace runtimes build python --with numpy --with pydantic\n\n\
        This machine's Python runtime then has exactly the packages of --with, until the next such command.")]
    Build {
        #[command(flatten)]
        selection: Selection,
        /// Also copy them to this directory, for a package.
        #[arg(long, short, value_name = "DIR")]
        output: Option<PathBuf>,
    },
}

#[derive(Debug, Args)]
pub(crate) struct Selection {
    /// The languages of the runtimes.
    #[arg(value_name = "LANGUAGE", value_parser = parse_language, default_values = ["python", "javascript"])]
    pub(crate) languages: Vec<Runtime>,
    /// Compile numpy or pydantic into the Python runtime, for all tenants. Repeatable. To choose a version, write
    /// numpy==VERSION.
    #[arg(long = "with", value_name = "PACKAGE", value_parser = parse_package, value_delimiter = ',')]
    packages: Vec<OfferedPackage>,
}

impl Selection {
    /// Returns the packages of the Python runtime, sorted by name.
    pub(crate) fn packages(&self) -> Vec<OfferedPackage> {
        let mut packages = self.packages.clone();
        let has = |name| self.packages.iter().any(|package| package.name == name);

        // The clients of OpenAI and Anthropic need this small JSON parser besides pydantic.
        if has("pydantic") && !has("jiter") {
            packages.extend(OfferedPackage::tested("jiter"));
        }

        packages.sort();
        packages.dedup();
        packages
    }
}

/// A release of a package that a Python runtime includes.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct OfferedPackage {
    pub(crate) name: &'static str,
    pub(crate) version: String,
}

impl OfferedPackage {
    fn tested(name: &str) -> Option<Self> {
        let (name, version) = OFFERABLE.into_iter().find(|(known, _)| known.eq_ignore_ascii_case(name))?;
        Some(Self { name, version: version.to_owned() })
    }
}

fn parse_package(text: &str) -> Result<OfferedPackage, &'static str> {
    const EXPECTED: &str = "expected numpy, pydantic or jiter, optionally with ==VERSION. Tenants upload pure-Python \
                            packages with their code";

    let Some((name, version)) = text.split_once("==") else { return OfferedPackage::tested(text).ok_or(EXPECTED) };
    let package = OfferedPackage::tested(name).ok_or(EXPECTED)?;

    let is_version = !version.is_empty() && version.chars().all(|c| c.is_ascii_alphanumeric() || c == '.');
    if !is_version {
        return Err("expected an exact version, as in numpy==2.6.0");
    }
    if package.name == "pydantic" && version.starts_with("1.") {
        return Err("pydantic 1 needs no extension module, so tenants can upload it with their code");
    }
    Ok(OfferedPackage { version: version.to_owned(), ..package })
}

fn parse_language(name: &str) -> Result<Runtime, &'static str> {
    Runtime::interpreter(name).ok_or("expected python or javascript")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn releases(arguments: &[&str]) -> Result<Vec<String>, &'static str> {
        let packages = arguments.iter().copied().map(parse_package).collect::<Result<_, _>>()?;
        let selection = Selection { languages: vec![Runtime::Python], packages };
        Ok(selection.packages().iter().map(|package| format!("{} {}", package.name, package.version)).collect())
    }

    #[test]
    fn pydantic_brings_jiter_unless_a_version_of_it_is_chosen() -> Result<(), &'static str> {
        assert_eq!(releases(&["pydantic==2.9"])?, ["jiter 0.21.0", "pydantic 2.9"]);
        assert_eq!(releases(&["pydantic==2.9", "jiter==0.20"])?, ["jiter 0.20", "pydantic 2.9"]);
        Ok(())
    }

    #[test]
    fn only_exact_versions_of_known_packages_can_be_offered() {
        for argument in ["pandas", "numpy>=2", "numpy==2.*", "pydantic==1.10"] {
            assert!(parse_package(argument).is_err(), "{argument}");
        }
    }
}
