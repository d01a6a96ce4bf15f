//! Finds the files of a source by its paths.
//!
//! Invariants:
//! - The order is always the same: paths as given, and the files of a folder or glob by name, or as a sink wrote them.
//! - Folders and wildcards skip hidden files and names that begin with `_`, as in Flink: they are unfinished or not
//!   data. A path or pattern that spells them out finds them.
//! - A symbolic link that leaves the roots is an error, since skipping it would lose data silently.

use std::ffi::OsStr;
use std::io::ErrorKind;
use std::path::{Component, Path, PathBuf};

use globset::{GlobBuilder, GlobMatcher};
use millrace_connector_api::{ConnectorError, FileRoots};

use super::sink_order::sorted_as_written;
use super::stamp::FoundFile;

/// Maximum number of files and folders visited for one source.
const ENTRIES_MAX: u64 = 1_000_000;

/// Maximum nesting depth of folders.
const DEPTH_MAX: usize = 64;

/// Limits of a pattern: its length in bytes, and its number of `{`. globset recurses into nested braces, and panics if
/// its regular expression becomes too large.
const PATTERN_BYTES_MAX: usize = 16 * 1024;
const PATTERN_BRACES_MAX: usize = 64;

/// What has to exist for a listing to succeed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Need {
    /// Nothing: files come and go.
    Nothing,
    /// Every path that is not a glob.
    Paths,
    /// At least one file for each path.
    Files,
}

/// Returns whether the path looks like a glob. An existing file with this exact name takes precedence.
pub fn is_glob(path: &str) -> bool {
    path.contains(['*', '?', '[', '{'])
}

/// Checks that the paths lie within the roots, as far as this is known before listing them.
pub fn check_paths(paths: &[String], roots: &FileRoots) -> Result<(), ConnectorError> {
    for path in paths {
        if is_glob(path) {
            Pattern::parse(path, roots)?;
        } else {
            roots.resolve(path)?;
        }
    }
    Ok(())
}

/// Finds the files of a source.
pub fn list_files(paths: &[String], roots: &FileRoots, need: Need) -> Result<Vec<FoundFile>, ConnectorError> {
    let mut listing = Listing { roots, need, entries: 0, files: Vec::new() };
    for path in paths {
        let before = listing.files.len();
        let literal = if is_glob(path) { roots.resolve(path).ok().filter(|path| path.exists()) } else { None };
        if is_glob(path) && literal.is_none() {
            let pattern = Pattern::parse(path, roots)?;
            listing.expand(pattern.base.clone(), &pattern.base, &pattern.parts, 0)?;
            listing.files[before..].sort_by(|a, b| a.path.cmp(&b.path));
            // `**` can reach a file in several ways.
            let mut tail = listing.files.split_off(before);
            tail.dedup();
            listing.files.append(&mut tail);
            listing.some_since(before, || format!("no file matches \"{path}\""))?;
        } else {
            let found = match literal {
                Some(found) => found,
                None => roots.resolve(path)?,
            };
            if !found.exists() && need == Need::Nothing {
                continue;
            }
            if !found.exists() {
                return Err(ConnectorError::NotFound { what: format!("there is no file or directory \"{path}\"") });
            }
            listing.add(found, Path::new(path), 0)?;
            listing.some_since(before, || format!("the directory \"{path}\" has no files to read"))?;
        }
        let found = listing.files.split_off(before);
        listing.files.extend(sorted_as_written(found, |file| &file.path, |file| file.stamp.modified_ns));
    }
    Ok(listing.files)
}

struct Listing<'a> {
    roots: &'a FileRoots,
    need: Need,
    entries: u64,
    files: Vec<FoundFile>,
}

impl Listing<'_> {
    fn some_since(&self, before: usize, what: impl FnOnce() -> String) -> Result<(), ConnectorError> {
        let is_enough = self.files.len() > before || self.need < Need::Files;
        if is_enough { Ok(()) } else { Err(ConnectorError::NotFound { what: what() }) }
    }

    /// Ignores a monitored entry that was removed during the listing, or that is a link to nothing.
    fn unless_gone(&self, added: Result<(), ConnectorError>) -> Result<(), ConnectorError> {
        match added {
            Err(error) if self.need < Need::Files && is_missing(&error) => Ok(()),
            added => added,
        }
    }

    /// Adds a file, or all files below a folder. `named` is the name under which `path` was found.
    fn add(&mut self, path: PathBuf, named: &Path, depth: usize) -> Result<(), ConnectorError> {
        let metadata = path.metadata().map_err(ConnectorError::io("look at", &path))?;
        if metadata.is_dir() {
            for name in self.names(&path, depth)? {
                if !is_hidden(&name) {
                    let named = path.join(&name);
                    let added = self.roots.resolve_path(&named).and_then(|entry| self.add(entry, &named, depth + 1));
                    self.unless_gone(added)?;
                }
            }
        } else if metadata.is_file() {
            self.files.push(FoundFile::new(path, named, &metadata));
        } else if depth == 0 {
            let reason = "it is neither a file nor a directory".to_owned();
            return Err(ConnectorError::Path { path: path.display().to_string(), reason });
        }
        Ok(())
    }

    /// Returns the sorted names in a folder.
    fn names(&mut self, folder: &Path, depth: usize) -> Result<Vec<std::ffi::OsString>, ConnectorError> {
        if depth > DEPTH_MAX {
            let what = format!("the directory \"{}\" is nested too deeply", folder.display());
            let remedy = "check for a loop of symbolic links, or specify the subdirectories to read";
            return Err(ConnectorError::Limit { what, limit: DEPTH_MAX as u64, remedy });
        }
        let list = || ConnectorError::io("list the directory", folder);
        let mut names = Vec::new();
        for entry in folder.read_dir().map_err(list())? {
            self.entries += 1;
            if self.entries > ENTRIES_MAX {
                let what = format!("found too many files and directories while listing \"{}\"", folder.display());
                return Err(ConnectorError::Limit { what, limit: ENTRIES_MAX, remedy: "read fewer or larger files" });
            }
            names.push(entry.map_err(list())?.file_name());
        }
        names.retain(|name| !self.roots.is_reserved(&folder.join(name)));
        names.sort();
        Ok(names)
    }

    /// Adds everything that a pattern matches below a folder.
    fn expand(&mut self, folder: PathBuf, named: &Path, parts: &[Part], depth: usize) -> Result<(), ConnectorError> {
        let Some((part, rest)) = parts.split_first() else {
            return self.add(folder, named, depth);
        };
        if !folder.is_dir() {
            return Ok(());
        }
        if matches!(part, Part::AnyFolders) && !rest.is_empty() {
            self.expand(folder.clone(), named, rest, depth)?;
        }
        for name in self.names(&folder, depth)? {
            if !part.matches(&name) {
                continue;
            }
            let named = folder.join(&name);
            let added = self.roots.resolve_path(&named).and_then(|entry| match part {
                // At the end of a pattern, `**` matches everything below.
                Part::AnyFolders if rest.is_empty() => self.add(entry, &named, depth + 1),
                Part::AnyFolders => self.expand(entry, &named, parts, depth + 1),
                Part::Name { .. } => self.expand(entry, &named, rest, depth + 1),
            });
            self.unless_gone(added)?;
        }
        Ok(())
    }
}

/// Returns whether an error says that a file does not exist.
pub fn is_missing(error: &ConnectorError) -> bool {
    matches!(error, ConnectorError::Io { source, .. } if source.kind() == ErrorKind::NotFound)
}

/// Returns whether folders and wildcards skip a name.
pub fn is_hidden(name: impl AsRef<OsStr>) -> bool {
    matches!(name.as_ref().as_encoded_bytes().first(), Some(b'.' | b'_'))
}

pub fn wrong_pattern(path: &str, reason: String) -> ConnectorError {
    ConnectorError::Path { path: path.chars().take(400).collect(), reason }
}

/// Compiles a part of a pattern.
pub fn matcher(path: &str, part: &str) -> Result<GlobMatcher, ConnectorError> {
    if path.len() > PATTERN_BYTES_MAX || path.matches('{').count() > PATTERN_BRACES_MAX {
        return Err(wrong_pattern(
            path,
            format!("a pattern has at most {PATTERN_BYTES_MAX} bytes and {PATTERN_BRACES_MAX} '{{'"),
        ));
    }
    let glob = GlobBuilder::new(part).literal_separator(true).build();
    glob.map(|glob| glob.compile_matcher())
        .map_err(|error| wrong_pattern(path, format!("it is not a valid pattern: {}", error.kind())))
}

/// A glob: its base folder, and a matcher for each further path component.
struct Pattern {
    base: PathBuf,
    parts: Vec<Part>,
}

enum Part {
    /// `**`: any number of folders.
    AnyFolders,
    /// A name, with or without wildcards.
    Name { matcher: GlobMatcher, hidden: bool },
}

impl Part {
    fn matches(&self, name: &OsStr) -> bool {
        match self {
            Self::AnyFolders => !is_hidden(name),
            Self::Name { matcher, hidden } => (*hidden || !is_hidden(name)) && matcher.is_match(name),
        }
    }
}

impl Pattern {
    fn parse(path: &str, roots: &FileRoots) -> Result<Self, ConnectorError> {
        let refuse = |reason: String| wrong_pattern(path, reason);
        let (mut base, rest) = roots.split_scheme(path)?;
        let mut parts = Vec::new();
        for component in Path::new(rest).components() {
            let text = component.as_os_str().to_str().unwrap_or_default();
            if parts.is_empty() && !is_glob(text) {
                base.push(component);
                continue;
            }
            if !matches!(component, Component::Normal(_)) {
                return Err(refuse("a pattern cannot contain \"..\" after a wildcard".to_owned()));
            }
            parts.push(match text {
                "**" => Part::AnyFolders,
                _ => Part::Name { matcher: matcher(path, text)?, hidden: is_hidden(text) },
            });
        }
        if parts.len() > DEPTH_MAX {
            return Err(refuse(format!("the pattern has more than {DEPTH_MAX} parts")));
        }
        let base = if base.as_os_str().is_empty() { PathBuf::from(".") } else { base };
        Ok(Self { base: roots.resolve_path(&base)?, parts })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::fs;
    use std::os::unix::fs::symlink;

    use super::*;

    fn tree(files: &[&str]) -> (tempfile::TempDir, PathBuf) {
        let temp = tempfile::tempdir().unwrap();
        let base = temp.path().canonicalize().unwrap();
        for file in files {
            fs::create_dir_all(base.join(file).parent().unwrap()).unwrap();
            fs::write(base.join(file), file).unwrap();
        }
        (temp, base)
    }

    fn list(base: &Path, paths: &[&str]) -> Result<Vec<String>, ConnectorError> {
        let paths: Vec<_> = paths.iter().map(|path| base.join(path).display().to_string()).collect();
        let files = list_files(&paths, &FileRoots::only([base])?, Need::Files)?;
        Ok(files.iter().map(|file| file.path.strip_prefix(base).unwrap().display().to_string()).collect())
    }

    const FILES: [&str; 8] =
        ["b.txt", "a.txt", "c.csv", ".hidden", "_tmp", "sub/d.txt", "sub/deep/e.txt", "sub/.x/f.txt"];

    #[test]
    fn folders_files_and_globs_are_found_in_order() {
        let (_temp, base) = tree(&FILES);
        for (paths, expected) in [
            (vec![""], vec!["a.txt", "b.txt", "c.csv", "sub/d.txt", "sub/deep/e.txt"]),
            (vec!["c.csv", "a.txt", "c.csv"], vec!["c.csv", "a.txt", "c.csv"]),
            (vec!["_tmp", ".hid*"], vec!["_tmp", ".hidden"]),
            (vec!["*.txt"], vec!["a.txt", "b.txt"]),
            (vec!["[bc].*"], vec!["b.txt", "c.csv"]),
            (vec!["{c,a}.???"], vec!["a.txt", "c.csv"]),
            (vec!["s*"], vec!["sub/d.txt", "sub/deep/e.txt"]),
            (vec!["*/*.txt"], vec!["sub/d.txt"]),
            (vec!["**/*.txt"], vec!["a.txt", "b.txt", "sub/d.txt", "sub/deep/e.txt"]),
            (vec!["**/**/e.txt"], vec!["sub/deep/e.txt"]),
            (vec!["sub/**"], vec!["sub/d.txt", "sub/deep/e.txt"]),
        ] {
            assert_eq!(list(&base, &paths).unwrap(), expected, "{paths:?}");
        }
    }

    #[test]
    fn a_name_that_looks_like_a_glob_is_found_as_it_is() {
        let (_temp, base) = tree(&["[1].txt", "1.txt"]);
        assert_eq!(list(&base, &["[1].txt"]).unwrap(), ["[1].txt"]);
        fs::remove_file(base.join("[1].txt")).unwrap();
        assert_eq!(list(&base, &["[1].txt"]).unwrap(), ["1.txt"]);
    }

    #[test]
    fn what_is_missing_is_named() {
        let (_temp, base) = tree(&["a.txt", "empty/.hidden"]);
        for (path, message) in [
            ("none.txt", "there is no file or directory"),
            ("*.csv", "no file matches"),
            ("none/*.csv", "no file matches"),
            ("empty", "has no files to read"),
            ("[", "not a valid pattern"),
            ("*/../a.txt", "after a wildcard"),
        ] {
            let error = list(&base, &[path]).unwrap_err().to_string();
            assert!(error.contains(message) && error.contains(path), "{path}: {error}");
        }
        let files = |path: &str, need| {
            list_files(&[base.join(path).display().to_string()], &FileRoots::only([&base]).unwrap(), need)
        };
        assert!(files("none.txt", Need::Paths).is_err());
        for (path, need) in [("empty", Need::Paths), ("*.csv", Need::Paths), ("none.txt", Need::Nothing)] {
            assert_eq!(files(path, need).unwrap(), [], "{path}");
        }
    }

    #[test]
    fn links_are_followed_inside_the_roots_and_refused_outside() {
        let (_outside, other) = tree(&["secret"]);
        let (_temp, base) = tree(&["real/a.txt", "loop/x.txt"]);
        symlink(base.join("real"), base.join("alias")).unwrap();
        assert_eq!(list(&base, &["alias"]).unwrap(), ["real/a.txt"]);
        symlink("none", base.join("real/dangling")).unwrap();
        assert!(list(&base, &["real"]).is_err());
        let monitored = list_files(&[base.join("real").display().to_string()], &FileRoots::unrestricted(), Need::Paths);
        assert_eq!(monitored.unwrap().len(), 1);
        fs::remove_file(base.join("real/dangling")).unwrap();
        symlink("..", base.join("loop/up")).unwrap();
        assert!(matches!(list(&base, &["loop"]), Err(ConnectorError::Limit { .. })));
        fs::create_dir(base.join("bad")).unwrap();
        symlink(other.join("secret"), base.join("bad/x.txt")).unwrap();
        for path in ["bad", "bad/*", "bad/x.txt", "**/x.txt"] {
            assert!(
                matches!(list(&base, &[path]), Err(ConnectorError::OutsideRoots { .. } | ConnectorError::Limit { .. })),
                "{path}"
            );
        }
        for path in ["../*", "../../etc/*", "/etc/*"] {
            let paths = [base.join(path).display().to_string()];
            let roots = FileRoots::only([&base]).unwrap();
            assert!(matches!(check_paths(&paths, &roots), Err(ConnectorError::OutsideRoots { .. })), "{path}");
        }
    }
}
