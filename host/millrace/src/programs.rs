//! Prepares a WASI program and its arguments for a cluster.

use std::path::Path;

use millrace_jobmanager::is_path_endpoint;
use millrace_sandbox::is_program;
use millrace_storage::{BundleLimits, read_bundle};

use crate::paths::{absolute_arguments, make_absolute};

/// Separates Millrace's options from the program's own arguments.
const SEPARATOR: &str = "--";

const ENDPOINT_FLAGS: [&str; 2] = ["--from", "--to"];

/// Returns whether a file is a program, or a bundle that runs one on its own. The upload reports an unreadable file.
pub(crate) fn runs_program(bundle: &Path) -> bool {
    let Ok(bytes) = std::fs::read(bundle) else { return false };
    let Ok(bundle) = read_bundle(bytes.into(), "", &BundleLimits::highest()) else { return false };

    let entry = bundle.manifest.builder().and_then(|name| bundle.components.get(name));
    entry.is_some_and(|component| is_program(&component.bytes))
}

/// Returns a job's arguments with local paths made absolute, whether the bundle is a program or an application.
pub(crate) fn job_arguments(bundle: &Path, args: &[String], directory: &Path) -> Vec<String> {
    // Unpacking a large bundle takes a while, and a program always has an input.
    if args.iter().any(|arg| arg.starts_with("--from")) && runs_program(bundle) {
        absolute_endpoints(args, directory)
    } else {
        absolute_arguments(args, directory)
    }
}

/// Appends a program's own arguments to its options.
pub(crate) fn with_own_arguments(mut options: Vec<String>, own: &[String]) -> Vec<String> {
    if !own.is_empty() {
        options.push(SEPARATOR.to_owned());
        options.extend_from_slice(own);
    }
    options
}

/// Makes the paths of `--from` and `--to` absolute. The program's own arguments stay as they are, since it cannot see
/// local files.
pub(crate) fn absolute_endpoints(args: &[String], directory: &Path) -> Vec<String> {
    let absolute =
        |value: &str| if is_path_endpoint(value) { make_absolute(value, directory) } else { value.to_owned() };
    let mut args = args.to_vec();
    let mut follows_flag = false;

    for arg in args.iter_mut().take_while(|arg| *arg != SEPARATOR) {
        match arg.split_once('=') {
            Some((flag, value)) if ENDPOINT_FLAGS.contains(&flag) => *arg = format!("{flag}={}", absolute(value)),
            _ if follows_flag && !arg.starts_with("--") => *arg = absolute(arg),
            _ => {}
        }
        follows_flag = ENDPOINT_FLAGS.contains(&arg.as_str());
    }
    args
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_paths_of_endpoints_become_absolute() {
        let args = "--from in --to=out --from stream:a --to files://b --key ./k -- --from ./x";
        let args: Vec<String> = args.split(' ').map(str::to_owned).collect();

        let absolute = absolute_endpoints(&args, Path::new("/w")).join(" ");
        assert_eq!(absolute, "--from /w/in --to=/w/out --from stream:a --to files://b --key ./k -- --from ./x");
    }
}
