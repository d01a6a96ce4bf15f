//! Checks that the previous release can read the messages of this one, and the other way round.
//!
//! The *shape* of a message is a line for each field and variant that it can contain, as serde sees them. Each protocol
//! version has its shapes in `tests/released/protocol-VERSION`. A message may gain fields that have a default. It may gain
//! variants only with a new version, since they must not be sent before the cluster speaks that.

mod tracer;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use millrace_types::VersionRange;
use serde::de::DeserializeOwned;

use crate::tracer::trace;

/// With this variable set, a compatible change is written to the file of the unreleased version, if there is one.
const RECORD: &str = "MILLRACE_RECORD_SHAPES";

/// The newest protocol version of a published release. Its shapes are frozen, as are those of all older versions.
const NEWEST_RELEASED: u32 = 18;

type Lines = BTreeSet<String>;

/// Returns the shape of a type. With the name of a field, it fails if the type cannot be read without that field.
type Trace = fn(Option<&str>) -> Result<Lines, String>;

/// The types of one protocol.
#[derive(Debug, Default)]
pub struct Shapes(Vec<Trace>);

impl Shapes {
    #[must_use]
    pub fn with<T: DeserializeOwned>(mut self) -> Self {
        self.0.push(trace::<T>);
        self
    }

    /// Compares the types with the recorded shapes of all versions that this release speaks.
    ///
    /// # Errors
    /// Each incompatible change, and what to do.
    pub fn check(&self, protocol: &str) -> Result<(), String> {
        let VersionRange { min, max } = VersionRange::THIS_RELEASE;
        let lines = self.lines(None)?;
        for version in min.0..=max.0 {
            let path = file_of(protocol, version);
            let recorded: Lines = match std::fs::read_to_string(&path) {
                Ok(text) => text.lines().map(str::to_owned).collect(),
                Err(_) if version > NEWEST_RELEASED => Lines::new(),
                Err(error) => return Err(format!("{}: {error}", path.display())),
            };
            let faults = self.faults(&recorded, version < max.0)?;
            if !faults.is_empty() {
                return Err(format!("a process of protocol version {version} would fail:\n{}", faults.join("\n")));
            }
            if version > NEWEST_RELEASED && recorded != lines {
                record(&path, &lines)?;
            }
        }
        Ok(())
    }

    fn lines(&self, without: Option<&str>) -> Result<Lines, String> {
        self.0.iter().try_fold(Lines::new(), |all, trace| Ok(&all | &trace(without)?))
    }

    /// Returns the changes that a process with the recorded shapes cannot cope with.
    fn faults(&self, recorded: &Lines, allows_variants: bool) -> Result<Vec<String>, String> {
        let lines = self.lines(None)?;
        let gone = recorded.difference(&lines).map(|line| format!("`{line}` was removed, renamed or changed: keep it"));
        let mut faults: Vec<_> = gone.collect();
        let has = |owner: &str| recorded.iter().any(|line| name_of(line) == owner || owner_of(name_of(line)) == owner);
        for name in lines.difference(recorded).map(|line| name_of(line)).filter(|name| has(owner_of(name))) {
            let is_field = name[owner_of(name).len()..].starts_with('.');
            if is_field && self.lines(Some(name)).is_err() {
                faults.push(format!("`{name}` is new, and has no default: add #[serde(default)]"));
            } else if !is_field && !allows_variants {
                faults.push(format!(
                    "`{name}` is new: add a version to VersionRange::THIS_RELEASE, and send it from then on"
                ));
            }
        }
        Ok(faults)
    }
}

/// Returns `Type.field` of `Type.field: type`, and `Enum/Variant` of `Enum/Variant: type`.
fn name_of(line: &str) -> &str {
    line.split_once(": ").map_or(line, |(name, _)| name)
}

/// Returns the struct or variant of a field, and the enum of a variant.
fn owner_of(name: &str) -> &str {
    name.rfind(['.', '/']).map_or(name, |at| &name[..at])
}

fn file_of(protocol: &str, version: u32) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../released/protocol-{version}/{protocol}.txt"))
}

fn record(path: &Path, lines: &Lines) -> Result<(), String> {
    if std::env::var_os(RECORD).is_none() {
        return Err(format!("{} is out of date, and the change is compatible: run with {RECORD}=1", path.display()));
    }
    let text: String = lines.iter().flat_map(|line| [line, "\n"]).collect();
    let written = path.parent().map_or(Ok(()), std::fs::create_dir_all).and_then(|()| std::fs::write(path, text));
    written.map_err(|error| format!("{}: {error}", path.display()))
}

#[cfg(test)]
#[allow(dead_code, reason = "only the shapes of these types matter")]
mod tests {
    use super::*;

    /// Defines a release of two messages, and returns its faults against the first release.
    macro_rules! release {
        ({ $($fields:tt)* } { $($variants:tt)* }) => {{
            #[derive(serde::Deserialize)]
            struct Report { $($fields)* }
            #[derive(serde::Deserialize)]
            enum Message { Done(Vec<Report>), $($variants)* }
            Shapes::default().with::<Message>()
        }};
    }

    #[test]
    fn only_fields_with_defaults_and_variants_of_a_new_version_are_compatible() {
        let first = release!({ job: millrace_types::JobId, next: Option<Box<Report>> } { Stop { at: u64 } });
        let recorded = first.lines(None).unwrap();
        let expected = ["Message/Done: [Report]", "Message/Stop: {}", "Message/Stop.at: u64", "Report.job: string"];
        assert_eq!(recorded, expected.into_iter().chain(["Report.next: Report?"]).map(str::to_owned).collect());
        let faults = |next: Shapes, is_new_version| next.faults(&recorded, is_new_version).unwrap().join("\n");

        let added = release!({ #[serde(default)] a: u8, job: String, next: Option<Box<Report>> } { Stop { at: u64, b: Option<u8> } });
        assert_eq!(faults(added, false), "");
        let required = release!({ a: u8, job: String, next: Option<Box<Report>> } { Stop { at: u64 } });
        assert!(faults(required, true).contains("`Report.a` is new, and has no default"));
        let changed = release!({ job: String, next: Option<Box<Report>> } { Stop { at: i64 } });
        assert!(faults(changed, true).contains("`Message/Stop.at: u64` was removed"));
        let variant = || release!({ job: String, next: Option<Box<Report>> } { Stop { at: u64 }, Go { to: u8 } });
        assert!(faults(variant(), false).contains("`Message/Go` is new"));
        assert_eq!(faults(variant(), true), "");
    }

    #[test]
    fn a_type_that_cannot_gain_fields_or_would_not_come_back_is_refused() {
        #[derive(serde::Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Strict {}
        assert!(trace::<Strict>(None).unwrap_err().contains("unknown field"));
        assert!(trace::<Option<Option<u8>>>(None).unwrap_err().contains("nil"));
    }
}
