//! The interpreters that run applications, and the versions of the SDKs inside them.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// An interpreter that `millrace build` turns into a component.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Runtime {
    /// CPython. The application is the module `app`.
    Python,
    /// QuickJS. The application is the one bundled script among the files, or one of [`Self::entry_files`].
    Javascript,
    /// Streaming SQL. The application is the `.sql` files, in the order of their names.
    Sql,
}

impl Runtime {
    /// The runtimes that a cluster can supply to thin components.
    pub const INTERPRETERS: [Self; 2] = [Self::Python, Self::Javascript];

    /// Returns its name in a manifest.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Python => "python",
            Self::Javascript => "javascript",
            Self::Sql => "sql",
        }
    }

    /// Finds one of [`Self::INTERPRETERS`] by its name.
    pub fn interpreter(name: &str) -> Option<Self> {
        Self::INTERPRETERS.into_iter().find(|runtime| runtime.name() == name)
    }

    /// Finds the interpreter of a source file by its extension.
    pub fn of_source_file(file_name: &str) -> Option<Self> {
        let entry_file = Self::entry_file_for(file_name)?;
        Self::INTERPRETERS.into_iter().find(|runtime| runtime.entry_files().contains(&entry_file))
    }

    /// Returns the name that a single source file gets in its component.
    pub fn entry_file_for(file_name: &str) -> Option<&'static str> {
        match file_name.rsplit_once('.')?.1 {
            "py" => Some("app.py"),
            "js" | "mjs" => Some("app.js"),
            "cjs" => Some("app.cjs"),
            "ts" | "mts" => Some("app.ts"),
            _ => None,
        }
    }

    /// Returns the files with which an uploaded application can start. The runtime takes the first that exists.
    pub const fn entry_files(self) -> &'static [&'static str] {
        match self {
            Self::Python => &["app.py", "lambda_function.py"],
            Self::Javascript => &["app.js", "app.mjs", "app.cjs", "app.ts", "index.js", "index.mjs", "index.cjs"],
            Self::Sql => &[],
        }
    }

    /// Returns the entry files of all interpreters, in the order of their precedence. AWS Lambda's names come last.
    pub fn all_entry_files() -> impl Iterator<Item = &'static str> {
        let mut files: Vec<_> = Self::INTERPRETERS.into_iter().flat_map(Self::entry_files).copied().collect();
        files.sort_by_key(|file| !file.starts_with("app."));
        files.into_iter()
    }
}

/// The release of an SDK, such as `0.6`. Patch releases add no API, so they all have the same version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct SdkVersion {
    major: u16,
    minor: u16,
}

impl SdkVersion {
    /// From this release on, uploaded source keeps its `node_modules`, and needs no manifest to send HTTP requests.
    pub const RUNS_ORDINARY_CODE: Self = Self { major: 0, minor: 7 };

    pub fn of_this_release() -> Self {
        Self {
            major: env!("CARGO_PKG_VERSION_MAJOR").parse().unwrap_or_default(),
            minor: env!("CARGO_PKG_VERSION_MINOR").parse().unwrap_or_default(),
        }
    }
}

impl FromStr for SdkVersion {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut numbers = text.split('.').map(str::parse::<u16>);
        match (numbers.next(), numbers.next()) {
            (Some(Ok(major)), Some(Ok(minor))) => Ok(Self { major, minor }),
            _ => Err(format!("\"{text:.40}\" is not an SDK version: name a release, such as 0.6")),
        }
    }
}

impl TryFrom<String> for SdkVersion {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<SdkVersion> for String {
    fn from(version: SdkVersion) -> Self {
        version.to_string()
    }
}

impl fmt::Display for SdkVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.major, self.minor)
    }
}
