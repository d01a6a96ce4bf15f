//! Parsing of options and flags that hold several values.

use std::collections::BTreeMap;

use anyhow::{Result, bail};
use millrace_rest::Origin;

/// Parses origins of web pages, separated by ','.
pub(crate) fn origins(text: &str) -> Result<Vec<Origin>> {
    let stated = text.split(',').map(str::trim).filter(|text| !text.is_empty());
    stated.map(|text| text.parse().map_err(Into::into)).collect()
}

/// Splits a list of folders. Flink accepts both ',' and ':' as separators.
pub(crate) fn split_folders(text: &str) -> impl Iterator<Item = &str> {
    text.split([',', ':']).map(str::trim).filter(|text| !text.is_empty())
}

/// Splits `file.roots` into local folders and S3 locations.
pub(crate) fn split_roots(text: &str) -> (Vec<String>, Vec<String>) {
    let (mut local, mut s3): (Vec<String>, Vec<String>) = Default::default();
    let mut parts = text.split(':').filter(|part| !part.is_empty()).peekable();
    while let Some(part) = parts.next() {
        // The ':' of a scheme is not a separator.
        match (
            part,
            parts.next_if(|rest| part == "s3" && rest.starts_with("//") || part == "file" && rest.starts_with('/')),
        ) {
            ("file", Some(path)) => local.push(path.strip_prefix("//").unwrap_or(path).to_owned()),
            (_, Some(rest)) => s3.push(format!("{part}:{rest}")),
            (_, None) => local.push(part.to_owned()),
        }
    }
    (local, s3)
}

/// Parses the `KEY=VALUE` definitions of the command line.
pub(crate) fn parse_definitions(define: &[String]) -> Result<BTreeMap<String, String>> {
    let mut definitions = BTreeMap::new();
    for text in define {
        let Some((key, value)) = text.split_once('=') else {
            bail!("-D {text} has no '=': expected -D KEY=VALUE");
        };
        definitions.insert(key.trim().to_owned(), value.trim().to_owned());
    }
    Ok(definitions)
}
