//! Tests one version: runs it, finds the records on which it fails, and says what the test could not show.

use std::collections::BTreeSet;
use std::time::Duration;

use millrace_connector_registry::environment::{STAND_IN, secret_names};
use millrace_graph::NodeKind;
use millrace_rest_api::{SinkOutput, TestResult};
use millrace_sandbox::CompiledComponent;
use millrace_types::{Failure, FailureKind, Warning};
use tokio::time::Instant;

use super::attempt::{Attempt, End, Pace, TIMER_ROUNDS_MAX, Tester};
use super::batch_check;
use super::endpoints::sources;
use super::output::{Output, QUOTED_CHARS_MAX, first_records};
use super::records::Record;
use crate::dispatcher::previewing::LoadedCode;
use crate::error::DispatcherError;
use crate::in_memory::host::LOG_LINES_MAX;
use crate::query_threads::on_own_thread;

/// Time limit of all attempts of a test, apart from the check of batches.
const DURATION_MAX: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct Tested {
    pub output: Output,
    /// The numbers of the records on which the code fails.
    pub failed: BTreeSet<usize>,
    /// The failures on those records.
    pub failures: Vec<Failure>,
    /// Whether it has processed the other records to their end.
    pub is_finished: bool,
    pub depends_on_batches: bool,
    /// Whether a job could behave differently, because the test lacked its input, a secret, a grant or a lookup.
    pub is_partial: bool,
    /// Everything but the output.
    pub result: TestResult,
}

pub(super) async fn test_on_own_thread(
    tester: Tester,
    loaded: LoadedCode,
    records: Vec<Record>,
    failures_max: usize,
) -> Result<Tested, DispatcherError> {
    on_own_thread(async move || {
        let testing = || async {
            let tester = Tester { answers: tester.answers.unassigned(), ..tester.clone() };
            Box::pin(test(&tester, &loaded, records.clone(), failures_max)).await
        };
        tester.accounts.metered(testing).await?
    })
    .await
}

async fn test(
    tester: &Tester,
    loaded: &LoadedCode,
    mut records: Vec<Record>,
    failures_max: usize,
) -> Result<Tested, DispatcherError> {
    let is_partial = records.is_empty() || uses_secrets(loaded) || uses_host_variables(loaded);
    let mut tested = Tested { is_partial, ..Tested::default() };
    tested.result.notes = notes_on_code(loaded, &records);

    let deadline = Instant::now() + DURATION_MAX;
    let mut attempt = tester.attempt(loaded, &records, Pace::Together, deadline).await?;
    if matches!(attempt.end, End::Failed { .. }) {
        attempt = tester.attempt(loaded, &records, Pace::Singly, deadline).await?;
    }

    let mut has_sent_requests = attempt.has_sent_requests;

    // A failed instance is lost, together with the state in its cache. So each failure needs a new attempt.
    while let End::Failed { failure, record: Some(position) } = &attempt.end {
        tested.add_failed_record(loaded, &records.remove(*position), failure);
        if tested.failed.len() > failures_max || failure.kind == FailureKind::Deadline {
            break;
        }

        tested.result.log.extend(attempt.log.drain(attempt.earlier_lines..));
        tested.result.log.truncate(LOG_LINES_MAX);
        attempt = tester.attempt(loaded, &records, Pace::Singly, deadline).await?;
        has_sent_requests |= attempt.has_sent_requests;
    }

    if has_sent_requests {
        tested.is_partial = true;
        tested.result.notes.push("A test has no grants: the code's HTTP requests were denied.".to_owned());
    }

    if matches!(attempt.end, End::Finished) && !tested.failed.is_empty() {
        // Only a run in batches is comparable with that of a version without failures.
        let together = tester.attempt(loaded, &records, Pace::Together, deadline).await?;
        if matches!(together.end, End::Finished) {
            attempt = together;
        }
    }

    tested.conclude(attempt);
    if tested.is_finished {
        let earlier_errors = tested.result.errors.len();
        batch_check::check(tester, loaded, &records, &mut tested.result).await?;
        tested.depends_on_batches = tested.result.errors.len() > earlier_errors;
    }
    Ok(tested)
}

fn uses_secrets(loaded: &LoadedCode) -> bool {
    !secret_names(&loaded.code.env).is_empty()
}

fn uses_host_variables(loaded: &LoadedCode) -> bool {
    loaded.code.components.values().any(|component| !component.limits.grants.env.is_empty())
}

fn notes_on_code(loaded: &LoadedCode, records: &[Record]) -> Vec<String> {
    let mut notes = Warning::texts(&loaded.warnings);

    for (_, id, source) in loaded.code.graph.sources() {
        if !records.iter().any(|record| record.source == id) {
            notes.push(format!("The source \"{}\" had no records.", source.name));
        }
    }
    if uses_secrets(loaded) {
        let mut note =
            "A test has no secrets: variables that use one were not set, and in arguments they were empty.".to_owned();
        if loaded.compiled.values().any(CompiledComponent::loads_with_environment) {
            note += &format!(" At the top of a file, each secret was {STAND_IN}.");
        }
        notes.push(note);
    }
    if uses_host_variables(loaded) {
        notes.push("A test has no grants: the code could not read the host's variables.".to_owned());
    }
    notes
}

impl Tested {
    fn add_failed_record(&mut self, loaded: &LoadedCode, record: &Record, failure: &Failure) {
        let source = sources(&loaded.code.graph).into_iter().find(|source| source.id == record.source);
        let text = source.and_then(|source| source.texts_of(&record.payload).next()).unwrap_or_default();
        self.result.errors.push(format!("record {} ({text:.QUOTED_CHARS_MAX$}): {failure}", record.number));
        self.failed.insert(record.number);
        self.failures.push(failure.clone());
    }

    /// Takes the results of the last attempt.
    fn conclude(&mut self, attempt: Attempt) {
        let TestResult { errors, notes, log, cpu_ms, .. } = &mut self.result;
        match attempt.end {
            End::Finished => self.is_finished = true,
            End::Failed { record: Some(_), .. } => notes.push("The test ended at the last failed record.".to_owned()),
            End::Failed { record: None, failure } => errors.push(failure.to_string()),
            End::OutOfTime => {
                errors.push(format!("the test took more than {} s: send fewer records", DURATION_MAX.as_secs()))
            }
        }

        errors.extend_from_slice(&attempt.output.refusals);
        for sink in attempt.output.unchecked_sinks() {
            notes.push(format!("The test cannot tell whether the sink \"{sink}\" would accept these records."));
        }

        notes.extend(attempt.starved_timers);
        if attempt.has_dropped_timers {
            notes.push(format!("Timers kept setting new timers, and were dropped after {TIMER_ROUNDS_MAX} rounds."));
        }
        for (sink, records) in attempt.output.sinks.iter().zip(&attempt.output.records) {
            if matches!(sink.node.kind, NodeKind::NativeOperator(_))
                && !records.is_empty()
                && !attempt.output.answers.cover(sink)
            {
                self.is_partial = true;
                notes
                    .push(format!("Records ended at the lookup \"{}\", and the output shows its requests. To test the code after it, send `answers`.", sink.name));
            }
        }

        log.extend(attempt.log);
        log.truncate(LOG_LINES_MAX);
        *cpu_ms = attempt.cpu_time.as_micros().div_ceil(1_000) as u64;
        self.output = attempt.output;
    }

    pub fn into_result(self) -> TestResult {
        let mut output = Vec::new();
        for (sink, records) in self.output.sinks.into_iter().zip(self.output.records) {
            output.push(SinkOutput { sink: sink.name, count: records.len() as u64, records: first_records(records) });
        }
        TestResult { passed: self.result.errors.is_empty(), output, ..self.result }
    }
}
