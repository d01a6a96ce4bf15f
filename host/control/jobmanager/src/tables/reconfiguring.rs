//! Tells the user when new settings leave a table's rows as they are, although a rebuild could give other rows.
//!
//! Such a change does not rebuild the table by itself: it may be meant for future input, and the earlier input may be gone.

use millrace_protocol::FUTURE_TIMESTAMP_OPTION;
use millrace_table_core::{Catalog, Materialized, TableVersion};

use super::service::TenantTables;
use crate::error::DispatcherError;
use crate::job::runtime_mode::{RUNTIME_MODE, RuntimeMode};

/// Returns a changed job option that decides which records are late.
fn changed_watermark_option(old: &TableVersion, new: &TableVersion) -> Option<&'static str> {
    let mode = |version: &TableVersion| -> RuntimeMode {
        version.options.get(RUNTIME_MODE).and_then(|mode| mode.parse().ok()).unwrap_or_default()
    };
    if mode(old) != mode(new) {
        return Some(RUNTIME_MODE);
    }

    let has_other_limit = old.options.get(FUTURE_TIMESTAMP_OPTION) != new.options.get(FUTURE_TIMESTAMP_OPTION);
    has_other_limit.then_some(FUTURE_TIMESTAMP_OPTION)
}

impl TenantTables {
    /// Returns the warnings for a statement that keeps a table's rows. `before` is the table before that statement.
    pub(super) async fn reconfiguration_warnings(
        &self,
        draft: &Catalog,
        name: &str,
        before: &Materialized,
    ) -> Result<Vec<String>, DispatcherError> {
        let mut warnings = Vec::from_iter(self.refresh_advice(draft, name).await);

        let Some(new) = draft.materialized(name).and_then(|table| table.versions().last()) else { return Ok(warnings) };
        let Some(old) = before.versions().find(|old| old.table == new.table) else { return Ok(warnings) };
        if let Some(setting) = self.changed_setting(old, new).await? {
            warnings.push(format!(
                "the materialized table \"{name}\" keeps its rows, so the change to {setting} applies only to unread \
                 input: to apply it to all input, run ALTER MATERIALIZED TABLE `{name}` REFRESH"
            ));
        }
        Ok(warnings)
    }

    async fn changed_setting(&self, old: &TableVersion, new: &TableVersion) -> Result<Option<String>, DispatcherError> {
        let option = changed_watermark_option(old, new);
        if option.is_none() && old.query == new.query {
            return Ok(None);
        }

        let Some(new_plan) = self.table_plan(new).await? else { return Ok(None) };
        if new_plan.uses_watermark
            && let Some(option) = option
        {
            return Ok(Some(format!("'{option}'")));
        }

        let Some(old_plan) = self.table_plan(old).await? else { return Ok(None) };
        Ok(old_plan.timing.symmetric_difference(&new_plan.timing).next().map(|(setting, _)| setting.clone()))
    }
}
