//! Reads and words the progress of a mirror's job. Nothing here changes the job.

use std::collections::BTreeMap;

use anyhow::Result;
use millrace_client::Client;
use millrace_client::api::{MirroredState, MirroredTable};
use millrace_connector_postgres::Survey;
use millrace_types::format_bytes;

use crate::progress::{Progress, grouped, plural, span};

pub(super) struct Status {
    /// Empty while the job is not running, and for a job that release 0.4 started.
    tables: Vec<MirroredTable>,
    gauges: BTreeMap<String, u64>,
}

impl Status {
    pub async fn of(client: &Client, job: &str) -> Result<Self> {
        let reported = client.accumulators(job).await?;
        let gauges = reported.user_task_accumulators.into_iter();
        let gauges = gauges.filter_map(|gauge| Some((gauge.name, gauge.value.parse().ok()?))).collect();
        Ok(Self { tables: reported.mirrored_tables, gauges })
    }

    pub fn gauge(&self, name: &str) -> Option<u64> {
        self.gauges.get(name).copied()
    }

    fn tables_in(&self, state: MirroredState) -> impl Iterator<Item = &MirroredTable> {
        self.tables.iter().filter(move |table| table.state == state)
    }

    /// Returns the number of tables whose snapshots readers cannot see yet, if the source has reported.
    fn tables_to_copy(&self) -> Option<u64> {
        Some(self.gauge("tablesToCopy")?.max(self.tables_in(MirroredState::Snapshotting).count() as u64))
    }

    fn tables_paused(&self) -> u64 {
        self.gauge("tablesLeftOut").unwrap_or(0).max(self.tables_in(MirroredState::Paused).count() as u64)
    }

    /// Returns the progress, the lag and the retained WAL in one line, if the source has reported.
    pub fn summary(&self) -> Option<String> {
        let mut parts = Vec::new();
        let to_copy = self.tables_to_copy()?;
        if to_copy > 0 {
            let copied = self.gauge("snapshotRows")?;
            let rows = grouped(self.gauge("snapshotRowsEstimate")?.max(copied));
            let tables = plural(to_copy, "table", "tables");
            parts.push(format!("copying: {} of about {rows} rows, {tables} to go", grouped(copied)));
        }
        if self.tables_paused() > 0 {
            parts.push(plural(self.tables_paused(), "table paused", "tables paused"));
        }

        parts.push(format!("{} behind the database", span(self.gauge("currentFetchEventTimeLag")?.cast_signed())));
        parts.push(format!("{} of WAL retained", format_bytes(self.gauge("slotRetainedBytes")?)));
        Some(parts.join(" · "))
    }
}

pub(super) fn table_line(MirroredTable { name, state, detail }: &MirroredTable) -> String {
    let state = match state {
        MirroredState::Snapshotting => "snapshotting",
        MirroredState::Streaming => "streaming",
        MirroredState::Paused => "paused",
    };
    if detail.is_empty() { format!("{name}: {state}") } else { format!("{name}: {state}: {detail}") }
}

pub(super) fn outage_line(unavailable_ms: u64) -> String {
    format!("The target has not answered for {}, so the copy is further behind.", span(unavailable_ms.cast_signed()))
}

pub(super) fn warn_about_source(source: &Survey, progress: &Progress) {
    if let Some(warning) = &source.standby_warning {
        progress.warn(&format!("Warning: {warning}."));
    }
}
