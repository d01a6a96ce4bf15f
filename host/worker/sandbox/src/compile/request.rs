//! The parent's request to the compile child. It is passed in one environment variable, because the embedding program
//! defines the child's arguments.

use std::path::PathBuf;

pub(super) const VARIABLE: &str = "MILLRACE_COMPILE_REQUEST";

/// The limits and the output file of a compilation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Request {
    pub cpu_seconds_max: u64,
    pub address_space_bytes_max: u64,
    pub artifact_bytes_max: u64,
    pub component_bytes_max: u64,
    pub niceness: i32,
    pub output: PathBuf,
}

impl Request {
    /// Returns the variable's value: five numbers and the path, which comes last since it may contain any character.
    pub(super) fn to_value(&self) -> Option<String> {
        Some(format!(
            "{} {} {} {} {} {}",
            self.cpu_seconds_max,
            self.address_space_bytes_max,
            self.artifact_bytes_max,
            self.component_bytes_max,
            self.niceness,
            self.output.to_str()?
        ))
    }

    /// Parses the variable's value.
    pub(super) fn from_value(value: &str) -> Option<Self> {
        let mut parts = value.splitn(6, ' ');
        let mut number = || parts.next()?.parse().ok();
        let cpu_seconds_max = number()?;
        let address_space_bytes_max = number()?;
        let artifact_bytes_max = number()?;
        let component_bytes_max = number()?;
        let niceness = parts.next()?.parse().ok()?;
        let output = PathBuf::from(parts.next()?);
        Some(Self {
            cpu_seconds_max,
            address_space_bytes_max,
            artifact_bytes_max,
            component_bytes_max,
            niceness,
            output,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_reads_back_and_half_a_one_does_not() {
        let request = Request {
            cpu_seconds_max: 1,
            address_space_bytes_max: 2,
            artifact_bytes_max: 3,
            component_bytes_max: 4,
            niceness: 5,
            output: PathBuf::from("/a path/with spaces 5"),
        };
        let value = request.to_value().unwrap_or_default();
        assert_eq!(Request::from_value(&value), Some(request));
        assert_eq!(Request::from_value("1 2 3 4 5"), None);
        assert_eq!(Request::from_value("1 2 x 4 5 /y"), None);
    }
}
