//! Pins all tables of a tenant at one moment, for a reader that decides later which of them it opens.

use std::collections::BTreeMap;

use super::readers::Pinned;
use super::service::TenantTables;
use super::snapshot::TableSnapshot;
use super::warnings;
use crate::error::DispatcherError;

/// The tables that had a checkpoint, by the names that readers use. Each comes with its name in the listing.
pub(crate) struct PinnedTables(BTreeMap<String, (String, Pinned)>);

impl TenantTables {
    pub(crate) fn pin_all(&self) -> Result<PinnedTables, DispatcherError> {
        let mut pins = self.service.readers.lock();
        let listing = self.catalog().listing()?;

        let objects = listing.catalog.objects.iter();
        let materialized =
            objects.filter_map(|(name, object)| Some((name, &object.materialized.as_ref()?.current.table)));
        let mut tables = BTreeMap::new();
        for (name, listed) in materialized.chain(listing.of_jobs().map(|(name, _)| (name, name))) {
            if let Some(pinned) = pins.pin(&self.tenant, listed, listing.checkpoint(listed)) {
                tables.insert(name.clone(), (listed.clone(), pinned));
            }
        }
        Ok(PinnedTables(tables))
    }

    /// Returns `None` if the table had no checkpoint.
    pub(crate) async fn open_as_pinned(
        &self,
        tables: &PinnedTables,
        name: &str,
    ) -> Result<Option<TableSnapshot>, DispatcherError> {
        let Some((listed, pinned)) = tables.0.get(name) else { return Ok(None) };
        let stats = self.stats().await;
        let listing = self.catalog().listing()?;
        let health = self.health(&listing, listed, &stats);

        let snapshot = self.service.snapshots.open(&self.tenant, name, pinned.clone()).await?;
        let warnings = warnings::for_readers(&listing, listed, snapshot.job_warnings());
        Ok(Some(snapshot.with_health(health, warnings)))
    }
}
