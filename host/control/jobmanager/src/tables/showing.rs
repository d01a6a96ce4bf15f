//! Completes the answer to `SHOW MATERIALIZED TABLES`, for which the planner knows only the names.

use millrace_rest_api::{SqlColumn, SqlDescription, TableInfo};

use super::health::{error_line, lag_text};
use super::service::TenantTables;
use crate::error::DispatcherError;

const COLUMNS: [&str; 5] = ["status", "lag", "rebuild", "last error", "warnings"];

fn cells_of(table: &TableInfo) -> [String; COLUMNS.len()] {
    let rebuild = match &table.change {
        Some(change) if change.held => format!("{}, waits for SWAP", change.status.name()),
        Some(change) => change.status.name().to_owned(),
        None => String::new(),
    };
    let error = table.job.error.as_deref().or_else(|| table.change.as_ref()?.job.error.as_deref());
    // The remedies would make the table too wide. Any query on the table shows them.
    let mut warnings = match &table.data_warnings {
        Some(warnings) => warnings.iter().map(|warning| warning.reason.as_str()).collect(),
        None => vec!["unknown, because its checkpoint could not be read"],
    };
    warnings.extend(table.warnings.iter().map(String::as_str));

    let lag = table.lag_ms.map(lag_text).unwrap_or_default();
    [table.status.name().to_owned(), lag, rebuild, error.map(error_line).unwrap_or_default(), warnings.join(". ")]
}

impl TenantTables {
    /// Sets the columns after the name. They are empty for a table that the script has yet to create.
    pub(crate) async fn show_status(&self, answer: &mut SqlDescription) -> Result<(), DispatcherError> {
        let dispatcher = self.dispatcher();
        let mut tables = self.tables().await?;
        for table in &mut tables {
            if let Some(job) = table.job.jobid.as_deref().and_then(|id| dispatcher.job(id.parse().ok()?).ok()) {
                table.warnings.extend(dispatcher.watermark_warning(&job.view).await.map(|warning| warning.text));
            }
        }

        answer.columns.truncate(1);
        answer.columns.extend(COLUMNS.map(|name| SqlColumn { name: name.to_owned(), type_name: "STRING".to_owned() }));

        for row in &mut answer.rows {
            let table = tables.iter().find(|table| row.first() == Some(&table.name));
            row.truncate(1);
            row.extend(table.map(cells_of).unwrap_or_default());
        }
        Ok(())
    }
}
