//! `millrace new` creates a project that builds and passes its own test. The SDK and the contract are embedded in this
//! binary and copied into the project, so that it still builds after the binary is replaced. `update-sdk` renews the copy.

use std::path::Path;

use anyhow::{Result, bail, ensure};

use super::embedded::{self, copy};
use crate::cli::{Language, New, UpdateSdk};
use crate::progress::{print_lines, println_stdout};

/// The project's copy of the SDK.
const SDK_FOLDER: &str = ".millrace/sdk";

/// Maximum length of a project's name.
const NAME_LENGTH_MAX: usize = 60;

pub(crate) fn run(options: &New) -> Result<()> {
    check_name(&options.name)?;
    let project = options.into.join(&options.name);
    if project.exists() {
        bail!("{} already exists\nChoose another name, or another parent directory with --into.", project.display());
    }
    copy_sdk(options.lang, &project.join(SDK_FOLDER))?;
    let (template, test): (fn(&Path, &str) -> Result<()>, _) = match options.lang {
        Language::Rust => (copy::<embedded::Rust>, "cargo test"),
        Language::Js => (copy::<embedded::Javascript>, "npm install && npm test"),
        Language::Ts => (copy::<embedded::Typescript>, "npm install && npm test"),
        Language::Python => (copy::<embedded::Python>, "pip install -r requirements.txt && python -m unittest"),
        Language::Go => (copy::<embedded::Go>, "go test"),
        Language::Java => (copy::<embedded::Java>, "mvn test"),
        Language::C => (copy::<embedded::C>, "make test"),
        Language::Sql => {
            (copy::<embedded::Sql>, "millrace sql -f query.sql --var input=orders.csv --var output=totals")
        }
    };
    template(&project, &options.name)?;
    let project = project.display();
    let name = &options.name;
    print_lines(&format!(
        "Created {project}. Next steps:\n  cd {project}\n  {test}\n  millrace build    # target/bundles/{name}.mrb"
    ));
    Ok(())
}

/// Returns the folder of a language's SDK.
fn sdk_name(language: Language) -> &'static str {
    match language {
        Language::Rust => "rust",
        Language::Js | Language::Ts => "javascript",
        Language::Python => "python",
        Language::Go => "go",
        Language::Java => "java",
        Language::C => "c",
        Language::Sql => "sql",
    }
}

fn copy_sdk(language: Language, sdks: &Path) -> Result<()> {
    let folder = sdks.join(sdk_name(language));
    match language {
        Language::Rust => {
            copy::<embedded::SdkRustMacros>(&sdks.join("rust-macros"), "")?;
            copy::<embedded::SdkInspect>(&sdks.join("inspect"), "")?;
            copy::<embedded::Wit>(&sdks.join("wit"), "")?;
            copy::<embedded::SdkRust>(&folder, "")
        }
        Language::Js | Language::Ts => copy::<embedded::SdkJavascript>(&folder, ""),
        Language::Python => copy::<embedded::SdkPython>(&folder, ""),
        Language::Go => copy::<embedded::SdkGo>(&folder, ""),
        Language::Java => copy::<embedded::SdkJava>(&folder, ""),
        Language::C => copy::<embedded::SdkC>(&folder, ""),
        Language::Sql => Ok(()),
    }
}

/// `millrace update-sdk`.
pub(crate) fn update_sdk(options: &UpdateSdk) -> Result<()> {
    let sdks = options.project.join(SDK_FOLDER);
    let all = <Language as clap::ValueEnum>::value_variants().iter().copied();
    let languages: Vec<_> = all.filter(|language| sdks.join(sdk_name(*language)).is_dir()).collect();
    ensure!(
        !languages.is_empty(),
        "there is no SDK in {}\nRun this command in a project created by `millrace new`.",
        sdks.display()
    );
    for language in languages {
        // A file that the SDK no longer has would still be compiled.
        std::fs::remove_dir_all(sdks.join(sdk_name(language)))?;
        copy_sdk(language, &sdks)?;
    }
    println_stdout(&format!(
        "Updated {}. If the project installs the SDK with pip or npm, reinstall its packages.",
        sdks.display()
    ));
    Ok(())
}

/// Validates a project's name, which also names a crate, a bundle and a component.
fn check_name(name: &str) -> Result<()> {
    let letters = name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-');
    let begins = name.starts_with(|c: char| c.is_ascii_lowercase());
    if !letters || !begins || name.ends_with('-') || name.len() > NAME_LENGTH_MAX {
        bail!(
            "\"{name}\" is not a valid project name\n\
             Use at most {NAME_LENGTH_MAX} lower-case letters, digits and '-', starting with a letter."
        );
    }
    if ["test", "core", "std", "alloc", "proc-macro", "millrace"].contains(&name) {
        bail!("the project name \"{name}\" conflicts with a crate that every project depends on\nChoose another name.");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    /// Extracts the word count pipeline from a text, from source to sink. Drops white space, names and comment markers.
    fn pipeline(text: &str, nth: usize) -> String {
        let from = text.match_indices("env.from_source").nth(nth).unwrap().0;
        let (found, _) = text[from..].split_once("\"rows\");").unwrap();
        let lines = found.lines().map(|line| line.trim_start_matches("# ").trim());
        lines.filter(|line| !line.starts_with(".name(")).collect()
    }

    /// The SDK's documentation and each new project run this example.
    #[test]
    fn the_first_example_is_the_same_wherever_it_is_shown() {
        let text = |path: &str| std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).unwrap();
        let template = pipeline(&text("templates/rust/src/lib.rs.template"), 0);
        assert_eq!(pipeline(&text("../../README.md"), 0), template);
        assert_eq!(pipeline(&text("../../sdk/rust/README.md"), 0), template);
        assert_eq!(pipeline(&text("../../sdk/rust/README.md"), 1), template);
        assert!(text("../../README.md").contains(&text("templates/python/app.py.template")));
    }
}
