//! The file of `millrace capture`: a [`Capture`] as one line of JSON, then the bytes of the component, if it has them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::hex::Hex;

/// Why a capture cannot be used.
#[derive(Debug)]
pub struct CaptureError(String);

impl std::fmt::Display for CaptureError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for CaptureError {}

/// A call that has failed, with all that it takes to make the call again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Capture {
    /// [`Self::VERSION`].
    pub millrace_capture: u32,
    /// The record and the error, for people.
    pub record: String,
    pub error: String,
    /// The component's name in its bundle, and its SHA-256.
    pub component: String,
    pub digest: String,
    /// Whether the component is built on `sdk/core`.
    pub has_json_strings: bool,
    pub args: Vec<String>,
    /// The job's environment variables, except those that refer to secrets.
    #[serde(default)]
    pub variables: BTreeMap<String, String>,
    /// Maps each argument of a WASI program that refers to secrets to its text without them.
    #[serde(default)]
    pub secret_arguments: BTreeMap<String, String>,
    /// The variables that refer to secrets, with stand-in values. They are set only while the application loads.
    #[serde(default)]
    pub stand_ins: BTreeMap<String, String>,
    /// The wall clock while the application loads, in milliseconds since 1970.
    #[serde(default)]
    pub deployed_at_ms: Option<u64>,
    #[serde(default)]
    pub had_secrets: bool,
    pub default_parallelism: u32,
    pub subtask: u32,
    pub parallelism: u32,
    pub max_parallelism: u32,
    pub limits: CapturedLimits,
    /// The wall clock at the call, in milliseconds since 1970.
    pub now_ms: i64,
    /// Whether the call may have used HTTP or the machine's environment variables, which are not captured.
    pub had_grants: bool,
    /// The operator that was called, then those that got its output in the same instance.
    pub operators: Vec<CapturedOperator>,
    pub call: CapturedCall,
    pub states: Vec<CapturedState>,
    /// Whether the keys had more state than fits. What the call has read is always there.
    pub is_partial: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CapturedLimits {
    pub memory_bytes_max: u64,
    pub call_deadline_ms: u64,
    pub output_bytes_per_call_max: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CapturedOperator {
    pub node: u32,
    pub uid: String,
    pub name: String,
    /// These three are the contract's `guest-code`.
    pub component: Option<String>,
    pub function: String,
    pub config: String,
    pub watermark: i64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum CapturedCall {
    Process { port: u32, batch: Hex },
    Timers { is_event_time: bool, watermark: i64, due: Hex },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CapturedState {
    /// The uid of its operator.
    pub uid: String,
    pub name: String,
    pub fingerprint: String,
    /// State keys and values.
    pub entries: Vec<(Hex, Hex)>,
}

impl CapturedOperator {
    /// Returns whether the operator is a node of another component's graph.
    pub fn is_offered(&self) -> bool {
        self.component.is_some() || !self.function.is_empty()
    }
}

impl Capture {
    pub const VERSION: u32 = 1;

    /// Reads a file. Also returns its component, which may be empty.
    pub fn read(file: &[u8]) -> Result<(Self, &[u8]), CaptureError> {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Version {
            millrace_capture: u32,
        }
        let wrong = |error| CaptureError(format!("it is not a complete `millrace capture` file: {error}"));
        let mut values = serde_json::Deserializer::from_slice(file).into_iter::<Version>();
        let version =
            values.next().ok_or_else(|| CaptureError("it is empty".to_owned()))?.map_err(wrong)?.millrace_capture;
        if version != Self::VERSION {
            return Err(CaptureError(format!("it has version {version}: use the release of Millrace that wrote it")));
        }
        let (json, component) = file.split_at(values.byte_offset());
        let capture: Self = serde_json::from_slice(json).map_err(wrong)?;
        if capture.operators.is_empty() {
            return Err(CaptureError("it names no operator".to_owned()));
        }
        Ok((capture, component.trim_ascii_start()))
    }

    /// Finds the operators in a graph, whose nodes are given by uid and name. The code may have changed since the
    /// capture, so those after the first may be gone.
    pub fn locate(&mut self, nodes: &[(&str, &str)]) -> Result<(), CaptureError> {
        let find = |operator: &CapturedOperator| {
            if operator.is_offered() {
                return Some(operator.node);
            }
            let by_uid = nodes.iter().position(|(uid, _)| *uid == operator.uid);
            // A default uid changes with the operator's position.
            let mut by_name = (0..nodes.len()).filter(|at| nodes[*at].1 == operator.name);
            by_uid.or(by_name.next().filter(|_| by_name.next().is_none())).map(|at| at as u32)
        };
        if let Some(lost) = self.operators.first().filter(|first| find(first).is_none()) {
            let CapturedOperator { uid, name, .. } = lost;
            return Err(CaptureError(format!("the application has no operator '{name}': give it the uid \"{uid}\"")));
        }
        let mut taken = std::collections::BTreeSet::new();
        self.operators.retain_mut(|operator| {
            find(operator).filter(|node| taken.insert(*node)).map(|node| operator.node = node).is_some()
        });
        Ok(())
    }
}
