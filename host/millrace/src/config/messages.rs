//! Tests that messages mention only options and flags that exist.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use clap::CommandFactory;
use millrace_jobmanager::run_option_keys;
use proc_macro2::{TokenStream, TokenTree};

use super::OPTIONS;
use crate::cli::Cli;

/// Options of connectors that begin like those of the cluster.
const CONNECTOR_KEYS: [&str; 1] = ["s3.path-style"];

/// Names that messages may use.
struct Known {
    keys: BTreeSet<&'static str>,
    flags: BTreeSet<String>,
}

impl Known {
    fn new() -> Self {
        let mut flags = BTreeSet::from(["--help".to_owned(), "--version".to_owned()]);
        collect_flags(&Cli::command(), &mut flags);
        Self {
            keys: OPTIONS.iter().map(|spec| spec.key).chain(run_option_keys()).chain(CONNECTOR_KEYS).collect(),
            flags,
        }
    }

    /// Returns whether a word begins like the key of an option.
    fn looks_like_key(&self, word: &str) -> bool {
        let first = |text: &str| text.split_once('.').map(|(first, _)| first.to_owned());
        first(word).is_some_and(|begins| self.keys.iter().any(|key| first(key).as_ref() == Some(&begins)))
    }

    fn has_key(&self, word: &str) -> bool {
        match word.strip_suffix('*') {
            Some(begins) => self.keys.iter().any(|key| key.starts_with(begins)),
            None => self.keys.contains(word),
        }
    }

    /// Returns the unknown names in a text, and the number of all names in it.
    fn check(&self, text: &str) -> (Vec<String>, usize) {
        let mut unknown = Vec::new();
        let mut seen = 0;
        for line in text.replace("\\n", "\n").lines() {
            let is_part = |c: char| c.is_ascii_alphanumeric() || "._-*/{}".contains(c);
            let words = line.split(|c| !is_part(c)).map(|word| word.trim_end_matches(['.', '-']));
            // Arguments after a bare `--` belong to the application.
            let ours = line.split(" -- ").next().unwrap_or_default();
            for word in words.filter(|word| !word.is_empty()) {
                let is_flag = word.starts_with("--") && !word.starts_with("-----") && ours.contains(word);
                let is_known = if is_flag { self.flags.contains(word) } else { self.has_key(word) };
                if is_flag || self.looks_like_key(word) {
                    seen += 1;
                    unknown.extend((!is_known).then(|| word.to_owned()));
                }
            }
        }
        (unknown, seen)
    }
}

fn collect_flags(command: &clap::Command, flags: &mut BTreeSet<String>) {
    flags.extend(command.get_arguments().filter_map(|argument| Some(format!("--{}", argument.get_long()?))));
    command.get_subcommands().for_each(|command| collect_flags(command, flags));
}

/// Collects the strings of a source file that users may read, without comments and tests.
fn messages(tokens: TokenStream, found: &mut Vec<String>) {
    let mut tokens = tokens.into_iter().peekable();
    let mut is_test = false;
    while let Some(token) = tokens.next() {
        match token {
            TokenTree::Punct(hash) if hash.as_char() == '#' => {
                tokens.next_if(|next| next.to_string() == "!");
                let attribute = tokens.next_if(|next| matches!(next, TokenTree::Group(_)));
                let text = attribute.as_ref().map(ToString::to_string).unwrap_or_default().replace(' ', "");
                is_test |= text.starts_with("[cfg(test") || text == "[test]";
                if let Some(TokenTree::Group(group)) = attribute.filter(|_| !text.starts_with("[doc=")) {
                    messages(group.stream(), found);
                }
            }
            TokenTree::Group(group) if is_test && group.delimiter() == proc_macro2::Delimiter::Brace => is_test = false,
            TokenTree::Group(group) => messages(group.stream(), found),
            TokenTree::Punct(end) if end.as_char() == ';' => is_test = false,
            // A string without spaces is a name, not a message.
            TokenTree::Literal(literal) => found.extend(Some(literal.to_string()).filter(|text| text.contains(' '))),
            _ => {}
        }
    }
}

fn sources(folder: &Path, found: &mut Vec<PathBuf>) {
    for path in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        let is_test = path.file_stem().is_some_and(|name| name.to_string_lossy().ends_with("tests"));
        if path.is_dir() && !is_test && !path.ends_with("target") {
            sources(&path, found);
        } else if path.extension().is_some_and(|end| end == "rs")
            && !is_test
            && path.file_name() != Some("messages.rs".as_ref())
            // A build script names the flags of compilers.
            && !path.ends_with("millrace/build.rs")
            // These are the arguments of the SQL runtime, which is a guest.
            && !path.ends_with("sql/runtime/src/input.rs")
            // This file lists the properties of Kafka's clients, some of which begin like our options.
            && !path.ends_with("connectors/kafka/src/pasted/known.rs")
        {
            found.push(path);
        }
    }
}

#[test]
fn every_option_and_flag_that_a_message_names_exists() {
    let known = Known::new();
    let mut files = Vec::new();
    sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join(".."), &mut files);
    let mut wrong = Vec::new();
    let mut count = 0;
    let mut check = |origin: &Path, text: &str| {
        let (unknown, seen) = known.check(text);
        count += seen;
        wrong.extend(unknown.into_iter().map(|name| format!("{}: {name}", origin.display())));
    };
    for path in &files {
        let mut texts = Vec::new();
        messages(std::fs::read_to_string(path).unwrap().parse().unwrap(), &mut texts);
        texts.iter().for_each(|text| check(path, text));
    }
    let mut command = Cli::command();
    for command in command.get_subcommands_mut() {
        let help = command.render_long_help().to_string();
        check(Path::new("--help"), &help);
    }
    assert_eq!(wrong, [""; 0], "no such option");
    assert!(count > 100, "only {count} names were found");
}

#[test]
fn names_are_told_from_other_words() {
    let known = Known::new();
    for (text, unknown) in [
        ("raise taskmanager.sandbox.call-deadline, or rest.port", &[][..]),
        ("see to the options s3.* and -D rest.prot=1", &["rest.prot"]),
        ("start it with --file-root DIR, or --file-rot", &["--file-rot"]),
        ("millrace run x.mrb -- --input a", &[]),
        ("the file /data/rest.bin, and millrace.toml", &[]),
    ] {
        assert_eq!(known.check(text).0, unknown, "{text}");
    }
}
