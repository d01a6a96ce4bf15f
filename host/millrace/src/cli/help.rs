//! Lists the commands in groups in `millrace --help`. clap has only one list for all of them.

use clap::Command;

/// Width of the help, as in `Cli`, and of its column of names.
const WIDTH: usize = 100;
const NAME_WIDTH: usize = 16;

const GROUPS: [(&str, &[&str]); 7] = [
    ("Run jobs", &["deploy", "deployments", "run", "sql", "mirror", "apply"]),
    ("Write applications", &["new", "dev", "build", "check", "info", "connectors", "update-sdk", "build-wheels"]),
    ("Operate jobs", &["list", "top", "upgrade", "stop", "cancel", "checkpoints", "savepoint", "savepoints"]),
    ("Debug jobs", &["logs", "failed", "capture", "replay", "state"]),
    ("Use a cluster", &["login", "logout", "token", "secret", "files", "completions", "man"]),
    ("Start a cluster", &["standalone", "jobmanager", "taskmanager", "application", "yarn"]),
    ("Administer a cluster", &["cluster", "tenant", "runtimes", "certs", "config"]),
];

pub(super) fn with_groups(command: Command) -> Command {
    let mut groups = String::new();
    for (heading, names) in GROUPS {
        groups += &format!("{heading}:\n");
        // A build may lack some commands.
        for found in names.iter().filter_map(|name| command.find_subcommand(name)) {
            groups += &entry(found);
        }
        groups.push('\n');
    }

    command.help_template(format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{groups}Options:\n{{options}}{{after-help}}"
    ))
}

fn entry(command: &Command) -> String {
    let about = command.get_about().map(ToString::to_string).unwrap_or_default();
    let mut lines = String::new();
    let mut line = format!("{:<1$}", format!("  {}", command.get_name()), NAME_WIDTH - 1);

    for word in about.split(' ') {
        if line.len() + 1 + word.len() > WIDTH {
            lines += &format!("{line}\n");
            line = " ".repeat(NAME_WIDTH - 1);
        }
        line += &format!(" {word}");
    }
    format!("{lines}{line}\n")
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::cli::Cli;

    #[test]
    fn the_help_lists_each_visible_command_once_and_begins_with_deploy() {
        let help = with_groups(Cli::command()).render_help().to_string();
        assert!(help.contains("Run jobs:\n  deploy "), "{help}");

        for command in Cli::command().get_subcommands().filter(|command| !command.is_hide_set()) {
            let name = command.get_name();
            assert_eq!(help.matches(&format!("\n  {name} ")).count(), 1, "{name}: {help}");
        }
    }
}
