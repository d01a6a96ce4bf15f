//! Traces of jobs: a span for each checkpoint, for each status of a job, and for its whole life, sent to an
//! OpenTelemetry collector if one is configured.
//!
//! Invariants:
//! - Nothing waits for the collector: spans that it does not accept in time are dropped, and the log says so.
//! - A trace has its job's id, and a span's id is derived from its subject: a new leader continues the traces of its
//!   jobs, and a span that is sent twice is still one span.

mod otlp;
mod spans;

use std::sync::Arc;

use millrace_job_core::JobView;
use tokio::sync::{mpsc, watch};

use spans::{Observer, Span};

/// Maximum number of spans that wait to be sent.
const WAITING_MAX: usize = 10_000;

/// Where traces are sent: Flink's `traces.reporter.*`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TraceOptions {
    /// The collector's URL, with or without `/v1/traces`; `None`: no traces are sent.
    /// `traces.reporter.otel.exporter.endpoint`.
    pub endpoint: Option<String>,
    /// How long the collector may take to answer, in milliseconds: `traces.reporter.otel.exporter.timeout`.
    pub timeout_ms: u64,
    /// The cluster's service name in traces: `traces.reporter.otel.service.name`.
    pub service_name: String,
}

/// Collects the spans of jobs; cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct Traces(Option<mpsc::Sender<Span>>);

impl Traces {
    /// Starts to send spans on the current runtime, if a collector is configured.
    pub(crate) fn start(options: &TraceOptions) -> Self {
        let Some(endpoint) = &options.endpoint else { return Self(None) };
        match otlp::Exporter::new(endpoint, options) {
            Ok(exporter) => {
                let (sender, waiting) = mpsc::channel(WAITING_MAX);
                tokio::spawn(exporter.run(waiting));
                Self(Some(sender))
            }
            Err(error) => {
                tracing::error!(%endpoint, %error, "traces cannot be sent");
                Self(None)
            }
        }
    }

    /// Sends the spans of a job until its end.
    pub(crate) fn watch(&self, mut view: watch::Receiver<JobView>) {
        let Some(sender) = self.0.clone() else { return };
        let mut observer = Observer::new(&view.borrow_and_update());
        tokio::spawn(async move {
            let mut dropped = 0u64;
            while !observer.has_ended() && view.changed().await.is_ok() {
                // Cloned, since a borrowed view would block the job's next step.
                let seen = Arc::new(view.borrow_and_update().clone());
                for span in observer.see(&seen) {
                    dropped += u64::from(sender.try_send(span).is_err());
                }
            }
            if dropped > 0 {
                tracing::warn!(dropped, "spans of a job were dropped: the trace collector is too slow");
            }
        });
    }
}
