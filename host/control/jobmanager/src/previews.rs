//! Tests uploaded code on sample records, and compares its output with that of a running job (`docs/write/previews.md`).
//!
//! Invariants:
//! - The code starts without state, and has no connector, secret or grant. Nothing of a test is stored.
//! - A test counts against the same quotas as the tenant's queries, and is billed like them.

mod answers;
mod attempt;
pub(crate) mod batch_check;
mod comparing;
mod endpoints;
mod failing_record;
mod kafka_fields;
mod output;
mod records;
mod testing;

use std::sync::Arc;

use bytes::Bytes;
use millrace_connector_api::PLACEHOLDER;
use millrace_rest_api::{TestResult, VersionPreview};
use millrace_sandbox::Sandbox;
use millrace_types::JobId;

use self::answers::PreparedAnswers;
use self::attempt::Tester;
use self::testing::test_on_own_thread;
use crate::clock;
use crate::dispatcher::Dispatcher;
use crate::dispatcher::jobs::RunRequest;
use crate::dispatcher::previewing::LoadedCode;
use crate::error::{DispatcherError, blocking};
use crate::job::dropped_inputs::dropped_inputs;
use crate::planning::binding::Binding;
use crate::planning::uploads::BundleUpload;
use crate::scoped::Scoped;
use crate::statements::service::Statements;

/// A test ends when more records than this have failed. Each failure costs another run.
const FAILED_RECORDS_MAX: usize = 10;

/// The same for the running version, whose sample may be full of records that its job has skipped.
const RUNNING_FAILED_RECORDS_MAX: usize = 64;

/// Runs the tests and previews of all tenants.
pub struct Previews {
    pub(crate) dispatcher: Dispatcher,
    /// Has the accounts of the CPU time and memory that tenants use on the leader.
    pub(crate) statements: Arc<Statements>,
    pub(crate) sandbox: Sandbox,
}

/// Runs tests and previews for one tenant.
pub type TenantPreviews = Scoped<Previews>;

/// Code to test, with its settings and sample records.
pub struct TestRequest {
    pub code: BundleUpload,
    pub binding: Binding,
    pub run: RunRequest,
    /// Lines of records, each with the name of their source. The name is optional if there is only one source.
    pub inputs: Vec<(Option<String>, Bytes)>,
    /// Lines of responses, each with the name of their lookup. Those without a name serve all lookups.
    pub answers: Vec<(Option<String>, Bytes)>,
}

impl TenantPreviews {
    /// Runs code on the request's records. A failure on those records is part of the result.
    pub async fn test(&self, request: TestRequest) -> Result<TestResult, DispatcherError> {
        if request.inputs.is_empty() {
            let text = "a test needs sample records, one on each line: add -F input=@records.jsonl";
            return Err(DispatcherError::Invalid(text.to_owned()));
        }

        let dispatcher = self.service.dispatcher.as_tenant(self.tenant.clone(), &self.mandate);
        let loaded = Box::pin(dispatcher.load_upload(request.code, request.binding, request.run)).await?;

        let tester = self.tester(PreparedAnswers::parse(&loaded.code.graph, &request.answers)?);
        let records = records::parse(&endpoints::sources(&loaded.code.graph), &request.inputs, tester.now_ms)?;
        Ok(test_on_own_thread(tester, loaded, records, FAILED_RECORDS_MAX).await?.into_result())
    }

    /// Tests both a job's code and new code, on the request's records or else on the job's recent ones.
    pub async fn preview(&self, job: JobId, request: TestRequest) -> Result<VersionPreview, DispatcherError> {
        let dispatcher = self.service.dispatcher.as_tenant(self.tenant.clone(), &self.mandate);
        let new = Box::pin(dispatcher.load_upload(request.code, request.binding, request.run)).await?;
        let job = dispatcher.job(job)?;
        let mut old = Box::pin(dispatcher.load_job(&job)).await.map_err(of_running_version)?;

        let tester = self.tester(PreparedAnswers::parse(&new.code.graph, &request.answers)?);
        let old_sources = endpoints::sources(&old.code.graph);
        let mut notes = share_test_values(&mut old, &new);
        let old_records = if request.inputs.is_empty() {
            let samples = Box::pin(dispatcher.recent_input(&job)).await?;
            let mut recent = records::recent(&old.code.graph, &old_sources, samples);
            let id = job.record.submission.id;
            notes.extend(Box::pin(failing_record::add_to(&mut recent, &dispatcher, id, &tester, &old)).await?);
            notes.push(records::coverage(&recent));
            recent
        } else {
            records::parse(&old_sources, &request.inputs, tester.now_ms)?
        };

        let sample = records::show(&old_sources, &old_records);
        let new_records =
            records::readdress(&old_records, &old_sources, &endpoints::sources(&new.code.graph), &mut notes);

        let dropped = dropped_inputs(&old.code.graph, &new.code.graph);
        notes.extend(dropped.iter().map(|why| format!("In the new version, {why}.")));

        let old = test_on_own_thread(tester.clone(), old, old_records, RUNNING_FAILED_RECORDS_MAX)
            .await
            .map_err(of_running_version)?;
        let mut new = test_on_own_thread(tester, new, new_records, old.failed.len() + FAILED_RECORDS_MAX).await?;
        new.is_partial |= !dropped.is_empty();
        blocking(move || Ok(comparing::compare(old, new, sample, notes))).await
    }

    fn tester(&self, answers: PreparedAnswers) -> Tester {
        Tester {
            sandbox: self.service.sandbox.clone(),
            accounts: self.sibling(&self.service.statements),
            now_ms: clock::now().0.cast_signed(),
            answers,
        }
    }
}

/// Marks a failure as that of the running version, so that its reader does not look for the cause in the new code.
fn of_running_version(error: DispatcherError) -> DispatcherError {
    let DispatcherError::Application(mut failure) = error else { return error };
    failure.message = format!("the running version cannot be previewed: {}", failure.message);
    DispatcherError::Application(failure)
}

/// Gives the running version the plain values that the request has in place of its secrets. Returns notes about that.
fn share_test_values(old: &mut LoadedCode, new: &LoadedCode) -> Vec<String> {
    let mut notes = Vec::new();
    for (name, value) in &mut old.code.env.variables {
        if let Some(test_value) = new.code.env.variables.get(name)
            && value.contains(PLACEHOLDER)
            && !test_value.contains(PLACEHOLDER)
        {
            value.clone_from(test_value);
            notes.push(format!("Both versions had the request's value of {name}, instead of the secret."));
        }
    }
    notes
}
