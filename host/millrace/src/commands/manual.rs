//! `millrace completions` and `millrace man`: generate completion scripts and manual pages from the command line's
//! definition. Packages install these files with the binary.

use anyhow::{Context, Result};
use clap::{Arg, Command, CommandFactory};
use clap_mangen::Man as Page;

use crate::cli::{Cli, Completions, Man};

const NAME: &str = "millrace";

/// Prints a completion script for a shell.
pub(crate) fn completions(options: &Completions) -> Result<()> {
    let mut script = Vec::new();
    clap_complete::generate(options.shell, &mut without_hidden(&Cli::command()), NAME, &mut script);
    write(&script)
}

/// Prints the manual page of the program, or writes a page for each command into a folder.
pub(crate) fn man(options: &Man) -> Result<()> {
    let Some(folder) = &options.output else {
        let mut page = Vec::new();
        Page::new(Cli::command()).render(&mut page).context("cannot generate the man page")?;
        return write(&page);
    };
    std::fs::create_dir_all(folder).with_context(|| format!("cannot create {}", folder.display()))?;
    clap_mangen::generate_to(Cli::command(), folder).with_context(|| format!("cannot write to {}", folder.display()))
}

/// Returns a command without its hidden commands and flags, which clap would complete too.
fn without_hidden(command: &Command) -> Command {
    // clap needs names that live as long as the process, which exits after printing the script.
    let name: &'static str = command.get_name().to_owned().leak();
    let arguments: Vec<Arg> = command.get_arguments().filter(|argument| !argument.is_hide_set()).cloned().collect();
    let commands: Vec<Command> =
        command.get_subcommands().filter(|command| !command.is_hide_set()).map(without_hidden).collect();
    Command::new(name).about(command.get_about().cloned().unwrap_or_default()).args(arguments).subcommands(commands)
}

/// Writes to standard output. A closed pipe is not an error: the reader has read enough.
fn write(text: &[u8]) -> Result<()> {
    use std::io::Write;
    match std::io::stdout().lock().write_all(text) {
        Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => Err(error).context("cannot write"),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use clap_complete::Shell;

    use super::*;

    #[test]
    fn completions_have_the_commands_and_flags_that_the_help_has() {
        for shell in [Shell::Bash, Shell::Zsh, Shell::Fish] {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut without_hidden(&Cli::command()), NAME, &mut script);
            let script = String::from_utf8(script).unwrap();
            for shown in ["savepoint", "readdress", "from-savepoint", "NO_CLAIM"] {
                assert!(script.contains(shown), "{shell}: {shown}");
            }
            assert!(!script.contains("compile-component") && !script.contains("crash-at"), "{shell}");
        }
    }

    #[test]
    fn each_command_has_a_page() {
        let folder = tempfile::tempdir().unwrap();
        man(&Man { output: Some(folder.path().join("man1")) }).unwrap();
        let page = |name: &str| std::fs::read_to_string(folder.path().join("man1").join(name)).unwrap();
        assert!(page("millrace.1").contains("millrace\\-run(1)"), "{}", page("millrace.1"));
        assert!(page("millrace-run.1").contains("MILLRACE_JOBMANAGER"));
        assert!(!folder.path().join("man1/millrace-compile-component.1").exists());
    }
}
