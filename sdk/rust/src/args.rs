//! The arguments of a run, given after `--` on the command line.
//!
//! An argument is `--name value` or `--name=value`; a name alone is a switch. [`Args::finish`], called after the
//! builder, rejects the arguments that were never read.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::str::FromStr;

use crate::error::{Error, Result};

/// The arguments of a run.
///
/// ```
/// use millrace::Args;
///
/// let args = Args::new(&["--input", "a.txt", "--input=b.txt", "--limit", "3"].map(String::from));
/// assert_eq!(args.inputs().unwrap(), ["a.txt", "b.txt"]);
/// assert_eq!(args.get_or("limit", 10).unwrap(), 3);
/// assert_eq!(args.get_or("skip", 0).unwrap(), 0);
/// args.finish().unwrap();
/// ```
#[derive(Debug)]
pub struct Args {
    /// Arguments in order, with names without their dashes. The value is `None` if none followed.
    given: Vec<(String, Option<String>)>,
    /// Values without a preceding argument name.
    stray: Vec<String>,
    known: RefCell<BTreeSet<String>>,
}

impl Args {
    /// Parses a command line.
    pub fn new(args: &[String]) -> Self {
        let mut parsed = Self { given: Vec::new(), stray: Vec::new(), known: RefCell::default() };
        let mut rest = args.iter().peekable();
        while let Some(arg) = rest.next() {
            let Some(name) = arg.strip_prefix("--") else {
                parsed.stray.push(arg.clone());
                continue;
            };
            let (name, value) = match name.split_once('=') {
                Some((name, value)) => (name, Some(value.to_owned())),
                None => (name, rest.next_if(|next| !next.starts_with("--")).cloned()),
            };
            parsed.given.push((name.to_owned(), value));
        }
        parsed
    }

    fn learn(&self, name: &str) {
        self.known.borrow_mut().insert(name.to_owned());
    }

    /// Returns the names and values of all arguments, in order. This does not count as reading them.
    #[doc(hidden)]
    pub fn given(&self) -> impl Iterator<Item = (&str, Option<&str>)> {
        self.given.iter().map(|(name, value)| (name.as_str(), value.as_deref()))
    }

    /// Returns all values of an argument that may be repeated.
    pub fn all(&self, name: &str) -> Result<Vec<String>> {
        self.learn(name);
        let given = self.given.iter().filter(|(given, _)| given == name);
        given.map(|(_, value)| value.clone().ok_or_else(|| needs_value(name))).collect()
    }

    /// Returns the parsed value of an argument, if it was given.
    pub fn get<T: FromStr>(&self, name: &str) -> Result<Option<T>> {
        let values = self.all(name)?;
        let [value] = values.as_slice() else {
            return if values.is_empty() { Ok(None) } else { Err(wrong(name, "is given more than once")) };
        };
        let parsed = value.parse();
        parsed
            .map(Some)
            .map_err(|_| wrong(name, format_args!("is '{value}', which is not a valid {}", std::any::type_name::<T>())))
    }

    /// Returns the parsed value of an argument, or the default if it was not given.
    pub fn get_or<T: FromStr>(&self, name: &str, default: T) -> Result<T> {
        Ok(self.get(name)?.unwrap_or(default))
    }

    /// Returns the parsed value of a required argument.
    pub fn require<T: FromStr>(&self, name: &str) -> Result<T> {
        self.get(name)?.ok_or_else(|| wrong(name, "is missing"))
    }

    /// Returns whether a switch was given.
    pub fn has(&self, name: &str) -> Result<bool> {
        self.learn(name);
        match self.given.iter().find(|(given, _)| given == name) {
            None => Ok(false),
            Some((_, None)) => Ok(true),
            Some((_, Some(value))) => Err(wrong(name, format_args!("takes no value, but '{value}' follows"))),
        }
    }

    /// Returns the paths given by `--input`, which is required and may be repeated.
    pub fn inputs(&self) -> Result<Vec<String>> {
        let inputs = self.all("input")?;
        if inputs.is_empty() { Err(wrong("input", "is missing; give it once for each path")) } else { Ok(inputs) }
    }

    /// Returns the folder given by `--output`, which is required.
    pub fn output(&self) -> Result<String> {
        self.require("output")
    }

    /// Rejects arguments that were never read.
    pub fn finish(&self) -> Result<()> {
        let known = self.known.borrow();
        let unknown = self.given.iter().map(|(name, _)| name).find(|name| !known.contains(*name));
        let what = match (unknown, self.stray.first()) {
            (Some(name), _) => format!("unknown argument --{name}"),
            (None, Some(value)) => format!("unexpected value '{value}' without an argument name"),
            (None, None) => return Ok(()),
        };
        let names: Vec<String> = known.iter().map(|name| format!("--{name}")).collect();
        match names.is_empty() {
            true => Err(Error::msg(format_args!("{what}; this application takes none"))),
            false => Err(Error::msg(format_args!("{what}; the known ones are {}", names.join(", ")))),
        }
    }
}

fn wrong(name: &str, reason: impl std::fmt::Display) -> Error {
    Error::msg(format_args!("argument --{name} {reason}"))
}

fn needs_value(name: &str) -> Error {
    wrong(name, "needs a value")
}
