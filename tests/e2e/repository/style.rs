//! Style rules that can be checked automatically: the lengths of files, module comments, no unfinished code, and the
//! links to and in the manual.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use millrace_tests::repository;

/// Maximum number of lines of code in a source file. Comments and blank lines do not count.
const FILE_LINES_MAX: usize = 500;

/// Name of the files that `scripts/bindings` generates.
const GENERATED: &str = "bindings.rs";

/// Marks of unfinished code.
const UNFINISHED: [&str; 4] = ["TODO", "FIXME", "todo!(", "unimplemented!("];

/// The manual's folder, as the start of a path.
const MANUAL: &str = "docs/";

/// Stands for any decision's file where a text says how to name one.
const PLACEHOLDER: &str = "NNN-title.md";

fn sources() -> Result<Vec<PathBuf>> {
    let mut sources = Vec::new();
    let mut folders: Vec<PathBuf> =
        ["host", "sdk", "guest-examples", "tests"].iter().map(|name| repository::root().join(name)).collect();
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder)? {
            let path = entry?.path();
            let name = path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
            if path.is_dir() && !matches!(name.as_str(), "target" | "node_modules") {
                folders.push(path);
            } else if name.ends_with(".rs") && name != GENERATED {
                sources.push(path);
            }
        }
    }
    Ok(sources)
}

fn text_of(path: &Path) -> Result<String> {
    Ok(std::fs::read_to_string(path)?)
}

fn lines_of_code(source: &str) -> usize {
    source.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with("//")).count()
}

#[test]
fn comments_and_blank_lines_are_not_code() {
    assert_eq!(lines_of_code("//! Purpose.\n\nfn main() { // Why.\n    // Why.\n  \n}\n"), 2);
}

#[test]
fn files_stay_short_and_say_what_they_are_for() -> Result<()> {
    let mut wrong = Vec::new();
    for path in sources()? {
        let text = text_of(&path)?;
        let lines = lines_of_code(&text);
        if lines > FILE_LINES_MAX {
            wrong.push(format!("{} has {lines} lines of code", path.display()));
        }
        if path.file_name().is_some_and(|name| name == "mod.rs") {
            wrong.push(format!("{}: modules are files of their own name", path.display()));
        }
        if !text.starts_with("//!") && !text.starts_with("#![doc = include_str!") {
            wrong.push(format!("{} does not begin with what it is for", path.display()));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

#[test]
fn nothing_is_left_unfinished() -> Result<()> {
    for path in sources()? {
        if path.ends_with("style.rs") {
            continue;
        }
        let text = text_of(&path)?;
        for (number, line) in text.lines().enumerate() {
            let found = UNFINISHED.iter().find(|word| line.contains(*word));
            assert!(found.is_none(), "{}:{}: {line}", path.display(), number + 1);
        }
    }
    Ok(())
}

#[test]
fn the_written_bindings_are_of_the_present_contract() -> Result<()> {
    let read = |file: &str| std::fs::read(repository::root().join("sdk/wit").join(file));
    let contract =
        [read("millrace.wit")?, read("connector/connector.wit")?, read("diagnostics/diagnostics.wit")?].concat();
    let bindings = text_of(&repository::root().join("sdk/rust/src/glue").join(GENERATED))?;
    let digest = hex_of(&contract);
    assert!(bindings.contains(&digest), "sdk/wit has changed: run scripts/bindings");
    Ok(())
}

fn hex_of(bytes: &[u8]) -> String {
    use sha2::{Digest, Sha256};
    Sha256::digest(bytes).iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Returns the tracked text files, by their paths in the repository. What earlier releases wrote is left out, since it
/// names the pages of its time.
fn tracked_texts() -> Result<Vec<(String, String)>> {
    let listed = Command::new("git").args(["ls-files", "-z"]).current_dir(repository::root()).output()?;
    ensure!(listed.status.success(), "git ls-files: {}", String::from_utf8_lossy(&listed.stderr));
    let names = String::from_utf8(listed.stdout)?;
    let names = names.split_terminator('\0').filter(|name| !name.contains("/released/"));
    Ok(names.filter_map(|name| Some((name.to_owned(), text_of(&repository::root().join(name)).ok()?))).collect())
}

/// Returns the lines of a page that are outside its blocks of code.
fn prose(page: &str) -> Vec<&str> {
    let (mut lines, mut is_code) = (Vec::new(), false);
    for line in page.lines() {
        if line.trim_start().starts_with("```") {
            is_code = !is_code;
        } else if !is_code {
            lines.push(line);
        }
    }
    lines
}

/// Returns the anchors that GitHub gives the headings of a page.
fn anchors(page: &str) -> Vec<String> {
    let is_kept = |letter: &char| letter.is_alphanumeric() || " -_".contains(*letter);
    let headings = prose(page).into_iter().filter(|line| line.starts_with('#'));
    let titles = headings.map(|line| line.trim_start_matches('#').trim().to_lowercase().replace(' ', "-"));
    titles.map(|title| title.chars().filter(is_kept).collect()).collect()
}

/// Returns the targets of a page's links, except for URLs and rustdoc's paths.
fn links(page: &str) -> Vec<String> {
    let text = prose(page).join("\n");
    let without_code: String = text.split('`').step_by(2).collect();
    let targets = without_code.split("](").skip(1).filter_map(|rest| rest.split_once(')'));
    targets.map(|(target, _)| target.to_owned()).filter(|target| !target.contains(':')).collect()
}

/// Returns the pages of the manual that any text names, with their anchors, as paths in the repository.
fn mentions(text: &str) -> Vec<&str> {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && !"/._-#:".contains(letter));
    let paths = words.filter(|word| !word.contains("://")).filter_map(|word| word.get(word.find(MANUAL)?..));
    let paths = paths.map(|path| path.trim_end_matches(['.', ':']));
    paths.filter(|path| path.ends_with(".md") || path.contains(".md#")).collect()
}

/// Returns whether a file exists, and has the anchor unless that is empty.
fn exists(file: &Path, anchor: &str) -> bool {
    if anchor.is_empty() {
        return file.exists();
    }
    text_of(file).is_ok_and(|page| anchors(&page).iter().any(|found| found == anchor))
}

#[test]
fn links_and_anchors_are_found_in_a_text() {
    let page = "# From 0.2, `x`\n[a](b.md#c) `f[0](x)` [d](https://e)\n```sh\n# no [f](g)\n```\n";
    assert_eq!(anchors(page), ["from-02-x"]);
    assert_eq!(links(page), ["b.md#c"]);
    let text = format!("See {MANUAL}a.md. Or (../{MANUAL}b/c.md#d), not https://e/{MANUAL}f.md or {MANUAL}g");
    assert_eq!(mentions(&text), [format!("{MANUAL}a.md"), format!("{MANUAL}b/c.md#d")]);
}

#[test]
fn the_links_of_all_pages_lead_somewhere() -> Result<()> {
    let mut wrong = Vec::new();
    for (name, page) in tracked_texts()?.iter().filter(|(name, _)| name.ends_with(".md")) {
        let own = repository::root().join(name);
        for link in links(page) {
            let (path, anchor) = link.split_once('#').unwrap_or((link.as_str(), ""));
            let file = if path.is_empty() { own.clone() } else { own.with_file_name(path) };
            if !exists(&file, anchor) {
                wrong.push(format!("{name} links to {link}"));
            }
        }
    }
    assert!(wrong.is_empty(), "these do not exist:\n{}", wrong.join("\n"));
    Ok(())
}

#[test]
fn the_pages_that_messages_and_comments_name_exist() -> Result<()> {
    let mut wrong = Vec::new();
    for (name, text) in tracked_texts()? {
        for mention in mentions(&text) {
            let (path, anchor) = mention.split_once('#').unwrap_or((mention, ""));
            if !path.ends_with(PLACEHOLDER) && !exists(&repository::root().join(path), anchor) {
                wrong.push(format!("{name} names {mention}"));
            }
        }
    }
    assert!(wrong.is_empty(), "these do not exist:\n{}", wrong.join("\n"));
    Ok(())
}

/// The index of a folder is its `README.md`, and the manual's index lists those. Decisions are listed by their numbers.
#[test]
fn every_page_of_the_manual_is_in_the_index_of_its_folder() -> Result<()> {
    let mut wrong = Vec::new();
    for (name, _) in tracked_texts()? {
        let Some(page) = name.strip_prefix(MANUAL) else { continue };
        if !page.ends_with(".md") || page == "README.md" || page.starts_with("decisions/") {
            continue;
        }
        let (index, entry) = match page.split_once('/') {
            Some((folder, file)) if file != "README.md" => (format!("{MANUAL}{folder}/README.md"), file),
            _ => (format!("{MANUAL}README.md"), page),
        };
        let listed = links(&text_of(&repository::root().join(&index)).unwrap_or_default());
        if !listed.iter().any(|link| link == entry) {
            wrong.push(format!("{index} does not list {entry}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}
