//! Parses the command line, and removes hidden commands and flags from the names that clap suggests after an error.

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Command, CommandFactory, FromArgMatches};

use super::Cli;
use super::help::with_groups;

const MIRROR_WITHOUT_SUBCOMMAND: &str = "`millrace mirror` needs a subcommand before its flags
The cluster stores the settings of each mirror, also of one that was started with `millrace mirror --from … --to …`.
Find its name with `millrace mirror list`, and pass that to describe, pause, resume, alter, resync, verify or remove.
To start a new mirror, run `millrace mirror create NAME --from URL --to URL`.
";

/// Returns the parsed command line. Exits if there is no command to run.
pub(crate) fn parse() -> Cli {
    let matches = with_groups(Cli::command()).try_get_matches();

    let words: Vec<_> = std::env::args_os().skip(1).take(2).collect();
    if matches.as_ref().is_err_and(|error| error.kind() == ErrorKind::UnknownArgument)
        && matches!(&words[..], [command, flag] if command == "mirror" && flag.as_encoded_bytes().starts_with(b"-"))
    {
        clap::Error::raw(ErrorKind::MissingSubcommand, MIRROR_WITHOUT_SUBCOMMAND).exit();
    }
    matches.and_then(|matches| Cli::from_arg_matches(&matches)).unwrap_or_else(|error| without_hidden(error).exit())
}

fn without_hidden(mut error: clap::Error) -> clap::Error {
    let command = Cli::command();
    for kind in [ContextKind::SuggestedSubcommand, ContextKind::SuggestedArg] {
        let kept = match error.remove(kind) {
            Some(ContextValue::Strings(names)) => {
                let kept: Vec<_> = names.into_iter().filter(|name| !is_hidden(&command, name)).collect();
                (!kept.is_empty()).then_some(ContextValue::Strings(kept))
            }
            Some(ContextValue::String(name)) => (!is_hidden(&command, &name)).then_some(ContextValue::String(name)),
            other => other,
        };
        if let Some(kept) = kept {
            error.insert(kind, kept);
        }
    }
    error
}

/// Returns whether this is a hidden command, or a hidden flag of a command.
fn is_hidden(command: &Command, name: &str) -> bool {
    command.get_subcommands().any(|found| {
        let hides = |flag| found.get_arguments().any(|arg| arg.is_hide_set() && arg.get_long() == Some(flag));
        (found.is_hide_set() && found.get_name() == name) || name.strip_prefix("--").is_some_and(hides)
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use clap::Parser;

    use super::*;

    #[test]
    fn what_is_hidden_is_not_suggested() {
        let text = |arguments: &[&str]| {
            let error = Cli::try_parse_from(arguments).map(|_| ()).unwrap_err();
            without_hidden(error).to_string()
        };
        assert!(text(&["millrace", "complie"]).contains("'completions'"));
        assert!(text(&["millrace", "jobmanager", "--jion"]).contains("'--join'"));
        for hidden in [["millrace", "compile", "x"], ["millrace", "jobmanager", "--crash"]] {
            let text = text(&hidden);
            assert!(!text.contains("compile-component") && !text.contains("--crash-at"), "{text}");
        }
    }
}
