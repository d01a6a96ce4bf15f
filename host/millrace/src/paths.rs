//! Local paths in an application's arguments. They are made absolute before they are sent, since the cluster's
//! processes run in other folders.

use std::path::{Path, PathBuf};

/// An argument takes a path if its name ends with one of these words.
const PATH_WORDS: [&str; 5] = ["input", "output", "path", "dir", "file"];

/// Returns the arguments with local paths made absolute.
pub(crate) fn absolute_arguments(args: &[String], folder: &Path) -> Vec<String> {
    let mut absolute = Vec::with_capacity(args.len());
    let mut value_is_path = false;
    for argument in args {
        let text = match argument.strip_prefix("--").and_then(|rest| rest.split_once('=')) {
            Some((name, value)) if is_path_name(name) => format!("--{name}={}", make_absolute(value, folder)),
            _ if value_is_path && !argument.starts_with("--") => make_absolute(argument, folder),
            _ if argument.starts_with("./") || argument.starts_with("../") => make_absolute(argument, folder),
            _ => argument.clone(),
        };
        value_is_path = argument.strip_prefix("--").is_some_and(is_path_name);
        absolute.push(text);
    }
    absolute
}

fn is_path_name(name: &str) -> bool {
    let last = name.rsplit('-').next().unwrap_or(name);
    PATH_WORDS.contains(&last)
}

/// Returns an absolute path. Paths with a scheme, such as `s3://…` and Flink's `file:/…`, stay unchanged.
pub(crate) fn make_absolute(path: &str, folder: &Path) -> String {
    if path.contains("://") || path.starts_with("file:") || path.is_empty() {
        return path.to_owned();
    }
    let joined: PathBuf = folder.join(path).components().collect();
    joined.to_string_lossy().into_owned()
}

/// Returns a savepoint's absolute path. An id stays unchanged, because the cluster looks it up.
pub(crate) fn savepoint_location(path: &str, folder: &Path) -> String {
    let is_id = !path.contains('/') && !folder.join(path).exists();
    if is_id { path.to_owned() } else { make_absolute(path, folder) }
}

/// Returns a folder in the user's cache.
pub(crate) fn cache(name: &str) -> Option<PathBuf> {
    Some(of_user("XDG_CACHE_HOME", ".cache")?.join(name))
}

/// Returns Millrace's folder below the one that a variable names, or else below a folder in the user's home.
pub(crate) fn of_user(variable: &str, in_home: &str) -> Option<PathBuf> {
    let stated = std::env::var_os(variable).map(PathBuf::from).filter(|folder| folder.is_absolute());
    Some(stated.or_else(|| Some(PathBuf::from(std::env::var_os("HOME")?).join(in_home)))?.join("millrace"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_paths_are_made_absolute() {
        let args = ["--input", "a.txt", "--top", "a.txt", "--input=b", "./c", "--output", "/x", "--input", "s3://b/c"];
        assert_eq!(make_absolute("file:/a/b", Path::new("/w")), "file:/a/b");
        let args: Vec<String> = args.iter().map(|&text| text.to_owned()).collect();
        let expected =
            ["--input", "/w/a.txt", "--top", "a.txt", "--input=/w/b", "/w/c", "--output", "/x", "--input", "s3://b/c"];
        assert_eq!(absolute_arguments(&args, Path::new("/w")), expected);
    }
}
