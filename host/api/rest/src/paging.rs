//! Search and paging for the lists that grow with the number of tenants.

use millrace_types::TenantId;
use schemars::JsonSchema;
use serde::Deserialize;

/// Query parameters that select part of a list.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct PageQuery {
    /// Only include tenants whose name contains this text.
    search: String,
    /// Number of entries to skip.
    offset: usize,
    /// Maximum number of entries.
    pub(crate) limit: Option<usize>,
}

impl PageQuery {
    /// Returns the requested entries, and the number of those that match the search on all pages.
    pub(crate) fn select<T>(&self, mut entries: Vec<T>, tenant_of: impl Fn(&T) -> &TenantId) -> (Vec<T>, u64) {
        let search = self.search.to_lowercase();
        entries.retain(|entry| tenant_of(entry).as_str().contains(&search));

        let total = entries.len() as u64;
        let page = entries.into_iter().skip(self.offset).take(self.limit.unwrap_or(usize::MAX));
        (page.collect(), total)
    }
}
