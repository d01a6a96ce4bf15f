//! Describes a record that is to blame, captures its call, and sets it aside.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use millrace_graph::{DEAD_LETTER_PORT, Format};
use millrace_inspect::{
    Capture, CapturedCall, CapturedLimits, CapturedOperator, CapturedState, Format as SdkFormat, Hex, KeyType,
    StateType, show_record,
};
use millrace_rest_api::RecordContent;
use millrace_sandbox::OperatorSpec;
use millrace_state::{EntryKeys, KeyedBackend, StateError, StateId, state_key};
use millrace_types::{Failure, NodeId, StateKind, TimerClock};
use millrace_wire::Row;

use super::call::Call;
use super::tentative::Undone;
use super::{GuestPlan, GuestSegment};
use crate::run::failed_records::{Culprit, Skipped, Verdict};
use crate::run::shared::{TaskError, wall_clock_ms};
use crate::run::state::Effort;

/// Maximum size of the record and the state in a capture, in bytes.
const DATA_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Maximum length of a capture's JSON, in bytes. It has to fit into a message to the leader.
const JSON_BYTES_MAX: usize = 12 * 1024 * 1024;

/// Shorter values of environment variables are no secrets, and would be found in any text.
const SECRET_BYTES_MIN: usize = 6;

/// A record on which a call has failed.
pub(super) struct Suspect<'a> {
    pub culprit: Culprit,
    pub key: Option<&'a [u8]>,
    pub verdict: Verdict,
}

/// The state for a capture.
struct Excerpt {
    entries: BTreeMap<StateId, BTreeMap<Vec<u8>, Vec<u8>>>,
    bytes: usize,
    is_partial: bool,
}

impl Excerpt {
    /// Returns whether the entry fits.
    fn add(&mut self, state: StateId, key: &[u8], value: &[u8]) -> bool {
        let entries = self.entries.entry(state).or_default();
        if !entries.contains_key(key) {
            self.bytes += key.len() + value.len();
            self.is_partial = self.bytes > DATA_BYTES_MAX;
            entries.extend((!self.is_partial).then(|| (key.to_vec(), value.to_vec())));
        }
        !self.is_partial
    }

    /// Adds what the call has read, or returns `None`. Then adds what repaired code may read, as far as it fits.
    fn fill(
        mut self,
        backend: &mut KeyedBackend,
        read: &EntryKeys,
        prefixes: &EntryKeys,
    ) -> Result<Option<Self>, StateError> {
        for (state, key) in read {
            if backend.value(*state, key)?.is_some_and(|value| !self.add(*state, key, &value)) {
                return Ok(None);
            }
        }
        for (state, prefix) in prefixes {
            backend.visit(*state, prefix, |key, value| self.add(*state, key, value))?;
        }
        Ok(Some(self))
    }
}

/// Returns the records, keys and values in a capture.
fn data_of(capture: &Capture) -> impl Iterator<Item = &Hex> {
    let (CapturedCall::Process { batch, .. } | CapturedCall::Timers { due: batch, .. }) = &capture.call;
    let entries = capture.states.iter().flat_map(|state| &state.entries);
    entries.flat_map(|(key, value)| [key, value]).chain([batch])
}

impl GuestPlan {
    /// Shows a record of a call.
    pub(super) fn show(&self, node: NodeId, call: &Call, row: &Row<'_>) -> RecordContent {
        let format = match call {
            Call::Process { port, .. } => self.formats.get(&(node, *port)),
            _ => Some(&Format::Internal),
        };
        let format = match format {
            Some(Format::Internal) => SdkFormat::Internal,
            Some(Format::Json) => SdkFormat::Json,
            Some(Format::Msgpack) => SdkFormat::Msgpack,
            Some(Format::Fields) => SdkFormat::Fields,
            Some(Format::Raw) | None => SdkFormat::Raw,
        };
        let shown = show_record(row.key.unwrap_or_default(), row.payload, format, self.has_core());
        RecordContent { record: shown.text, format: shown.format.to_owned(), printable: shown.printable }
    }

    /// Returns the names and values of the machine's environment variables that the guest has, which may be secrets.
    fn secrets(&self) -> impl Iterator<Item = (&String, String)> {
        let all = self
            .spec
            .limits
            .grants
            .env
            .iter()
            .filter_map(|name| Some((name, std::env::var(name).ok()?.trim().to_owned())));
        all.filter(|(_, value)| value.len() >= SECRET_BYTES_MIN)
    }

    /// An error often quotes a URL or a header.
    fn without_secrets(&self, mut failure: Failure) -> Failure {
        for (name, value) in self.secrets() {
            failure.message = failure.message.replace(&value, &format!("${{{name}}}"));
        }
        failure
    }
}

impl GuestSegment {
    /// Reports a record. Fails unless the task may go on without it.
    pub(super) async fn set_aside(
        &mut self,
        node: NodeId,
        call: &Call,
        undone: &Undone,
        Suspect { mut culprit, key, verdict }: Suspect<'_>,
    ) -> Result<(), TaskError> {
        let failure = self.shared.secrets.hide_in(self.plan.without_secrets(undone.failure.clone()));
        let capture = self.capture(node, call, &undone.read, (&culprit.content, key), &failure).await?;
        let mut states = self.host().declared.values().filter(|state| state.node == node);
        let mut keys = states
            .find_map(|state| StateType::new(&state.name, &state.fingerprint).key)
            .unwrap_or_else(KeyType::unknown);
        keys.is_json = self.plan.has_core();
        culprit.key = key.map(|key| keys.show(key));
        let OperatorSpec { uid, name, .. } = self.plan.operator(node);
        let skipped = Skipped { node, uid, name, culprit, failure, capture, verdict };
        let letter = self.reporter.set_aside(skipped, &self.shared).await?;
        let head = self.plan.nodes()[0];
        if !self.host().outlet.has_route(head, DEAD_LETTER_PORT) {
            return Ok(());
        }
        self.host().outlet.emit(head, DEAD_LETTER_PORT, letter).await
    }

    /// Returns the JSON of a call's capture, unless it is too large or has a secret.
    async fn capture(
        &mut self,
        node: NodeId,
        call: &Call,
        read: &EntryKeys,
        (content, key): (&RecordContent, Option<&[u8]>),
        failure: &Failure,
    ) -> Result<Option<Bytes>, Failure> {
        let (bytes, call) = match call {
            Call::Process { port, batch } if batch.byte_len() <= DATA_BYTES_MAX => {
                (batch.byte_len(), CapturedCall::Process { port: *port, batch: Hex(batch.as_bytes().to_vec()) })
            }
            Call::Timers { clock, watermark, due } => {
                let is_event_time = *clock == TimerClock::EventTime;
                (
                    due.byte_len(),
                    CapturedCall::Timers { is_event_time, watermark: *watermark, due: Hex(due.as_bytes().to_vec()) },
                )
            }
            _ => return Ok(None),
        };
        let nodes = self.plan.downstream_from(node);
        let mut declared = self.host().declared.clone();
        declared.retain(|_, state| nodes.contains(&state.node));
        let prefix = |kind| if kind == StateKind::Keyed { key } else { Some(&[][..]) };
        let prefixes: BTreeSet<_> =
            declared.iter().filter_map(|(id, state)| Some((*id, state_key(prefix(state.kind)?, &[])))).collect();
        let read = read.clone();
        let empty = Excerpt { entries: BTreeMap::new(), bytes, is_partial: false };
        let filling =
            self.host().state.call(Effort::Much, move |state| Ok(empty.fill(&mut state.backend, &read, &prefixes)?));
        let Some(Excerpt { mut entries, is_partial, .. }) = filling.await? else { return Ok(None) };
        let GuestPlan { spec, component, component_name, .. } = &self.plan;
        let states = declared.into_iter().map(|(id, state)| CapturedState {
            uid: self.plan.operator(state.node).uid.clone(),
            name: state.name,
            fingerprint: state.fingerprint,
            entries: entries.remove(&id).into_iter().flatten().map(|(key, value)| (Hex(key), Hex(value))).collect(),
        });
        let operators = nodes.into_iter().map(|node| {
            let OperatorSpec { uid, name, code, watermark, .. } = self.plan.operator(node).clone();
            CapturedOperator {
                node: node.0,
                uid,
                name,
                component: code.component,
                function: code.function,
                config: code.config,
                watermark,
            }
        });
        let variables = self.shared.variables();
        let capture = Capture {
            millrace_capture: Capture::VERSION,
            record: format!("{:.1000}", content.readable()),
            error: format!("{}: {}", failure.kind.code(), failure.message),
            component: component_name.clone(),
            digest: component.digest().to_string(),
            has_json_strings: self.plan.has_core(),
            args: spec.args.clone(),
            variables: variables.without_secrets.variables.clone(),
            secret_arguments: variables.without_secrets.arguments.clone(),
            stand_ins: variables.without_secrets.stand_ins.clone(),
            deployed_at_ms: variables.without_secrets.deployed_at.map(|time| time.0),
            had_secrets: variables.has_secrets(),
            default_parallelism: spec.default_parallelism,
            subtask: spec.subtask,
            parallelism: spec.parallelism,
            max_parallelism: spec.max_parallelism,
            limits: CapturedLimits {
                memory_bytes_max: spec.limits.memory_bytes_max,
                call_deadline_ms: spec.limits.call_deadline_ms,
                output_bytes_per_call_max: spec.limits.output_bytes_per_call_max,
            },
            now_ms: wall_clock_ms(),
            had_grants: spec.limits.grants != Default::default(),
            operators: operators.collect(),
            call,
            states: states.collect(),
            is_partial,
        };
        if data_of(&capture).any(|data| self.shared.secrets.has_environment_secret(&data.0)) {
            return Ok(None);
        }

        let json = serde_json::to_string(&capture).ok().filter(|json| json.len() <= JSON_BYTES_MAX);
        // Code may have put a secret into the record or its state, which are in hexadecimal.
        let mut secrets =
            self.plan.secrets().filter_map(|(_, value)| serde_json::to_string(&Hex(value.into_bytes())).ok());
        Ok(json.filter(|json| !secrets.any(|secret| json.contains(secret.trim_matches('"')))).map(Bytes::from))
    }
}
