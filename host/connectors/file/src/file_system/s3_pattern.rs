//! Matches the keys of S3 as folders and globs match local files.

use globset::GlobMatcher;
use millrace_connector_api::ConnectorError;

use super::listing::{is_glob, is_hidden, matcher, wrong_pattern};
use super::s3_options::S3_SCHEME;

pub struct Pattern<'a> {
    /// The part before the first name with a wildcard.
    pub base: &'a str,
    /// Matches what follows the base.
    glob: Option<GlobMatcher>,
    /// Match the hidden names that the pattern spells out.
    hidden: Vec<GlobMatcher>,
}

impl<'a> Pattern<'a> {
    pub fn parse(path: &'a str) -> Result<Self, ConnectorError> {
        let literal = path.split_inclusive('/').take_while(|name| !is_glob(name)).map(str::len).sum();
        let (base, rest) = path.split_at(literal);
        if base == S3_SCHEME {
            return Err(wrong_pattern(path, "it must include a bucket name without wildcards".to_owned()));
        }
        let matcher = |text: &str| matcher(path, text);
        let rest = rest.trim_end_matches('/');
        Ok(Self {
            base: base.strip_suffix('/').unwrap_or(base),
            glob: (!rest.is_empty()).then(|| matcher(rest)).transpose()?,
            hidden: rest.split('/').filter(|name| is_hidden(name)).map(matcher).collect::<Result<_, _>>()?,
        })
    }

    pub fn is_literal(&self) -> bool {
        self.glob.is_none()
    }

    /// Returns whether the pattern stands for the object with this path below the base, or for a folder above it.
    pub fn matches(&self, below: &str) -> bool {
        let mut ends = below.match_indices('/').map(|(end, _)| end).chain([below.len()]);
        below.split('/').all(|name| !is_hidden(name) || self.hidden.iter().any(|spelled| spelled.is_match(name)))
            && self.glob.as_ref().is_none_or(|glob| ends.any(|end| glob.is_match(&below[..end])))
    }
}
