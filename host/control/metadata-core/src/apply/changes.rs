//! Changes a tenant's record: its grants, secrets, streams, alerts, catalog and named jobs.

use std::sync::Arc;

use millrace_types::{Grants, Quota, StreamId, TenantId, Timestamp};

use crate::access::TenantRecord;
use crate::alert::{Alert, AlertKind, Delivery};
use crate::command::{Applied, TenantChange};
use crate::failures::add_failures;
use crate::limits::{
    ALERT_TEXT_BYTES_MAX, ALERTS_KEPT, ALERTS_MAX, CATALOG_BYTES_MAX, GRANTS_MAX, NAME_BYTES_MAX, NAMED_JOBS_MAX,
    SEALED_SECRET_BYTES_MAX, SECRETS_MAX, STREAMS_MAX, URL_BYTES_MAX,
};
use crate::named_jobs::{NamedJobRecord, NamedJobRecords};
use crate::rejection::{Rejection, check_at_most, check_count, check_size};
use crate::state::MetadataState;
use crate::stream::{StreamPosition, StreamRecord};

impl MetadataState {
    pub(super) fn change_tenant(
        &mut self,
        tenant: TenantId,
        change: TenantChange,
        at: Option<Timestamp>,
    ) -> Result<Applied, Rejection> {
        if change == TenantChange::SetSuspended(true) && tenant == TenantId::default_tenant() {
            return Err(Rejection::TenantStays(tenant));
        }
        let at = at.filter(|_| self.spares_jobs());
        self.change_record(tenant, |record| record.change(change, at))
    }

    pub(super) fn change_grants(
        &mut self,
        tenant: TenantId,
        change: impl FnOnce(&mut Grants),
    ) -> Result<Applied, Rejection> {
        self.change_record(tenant, |record| {
            change(&mut record.grants);
            check_grants(&record.grants)
        })
    }

    /// Changes a copy, so that a refusal leaves the record as it was.
    pub(super) fn change_record(
        &mut self,
        tenant: TenantId,
        change: impl FnOnce(&mut TenantRecord) -> Result<(), Rejection>,
    ) -> Result<Applied, Rejection> {
        if !self.knows_tenant(&tenant) {
            return Err(Rejection::NoSuchTenant(tenant));
        }
        let mut record = self.records.get(&tenant).map_or_else(TenantRecord::default, |record| (**record).clone());
        change(&mut record)?;
        self.records.insert(tenant, Arc::new(record));
        Ok(Applied::done())
    }
}

fn check_grants(grants: &Grants) -> Result<(), Rejection> {
    let origins = grants.endpoints.iter().filter(|grant| grant.is_http()).count();
    check_at_most("the number of origins", origins, GRANTS_MAX)?;
    check_at_most("the number of other endpoints", grants.endpoints.len() - origins, GRANTS_MAX)?;
    check_at_most("the number of variables", grants.env.len(), GRANTS_MAX)?;
    let longest = grants.env.iter().map(String::len).max().unwrap_or(0);
    check_size("the name of a variable", longest as u64, NAME_BYTES_MAX as u64)
}

impl TenantRecord {
    fn change(&mut self, change: TenantChange, at: Option<Timestamp>) -> Result<(), Rejection> {
        match change {
            TenantChange::SetSuspended(is_suspended) => {
                if let Some(at) = at.filter(|_| is_suspended != self.is_suspended) {
                    self.suspensions.note(is_suspended, at);
                }
                self.is_suspended = is_suspended;
            }
            TenantChange::SetGrants(grants) => {
                check_grants(&grants)?;
                self.grants = grants;
            }
            TenantChange::SetSecret { name, secret } => {
                check_size("the secret's name", name.len() as u64, NAME_BYTES_MAX as u64)?;
                check_size("the encrypted secret", secret.sealed.len() as u64, SEALED_SECRET_BYTES_MAX)?;
                self.secrets.remove(&name);
                check_count("secrets", self.secrets.len(), SECRETS_MAX, "remove unused ones")?;
                self.secrets.insert(name, secret);
            }
            TenantChange::ResealSecret { name, before, sealed } => {
                if let Some(secret) = self.secrets.get_mut(&name).filter(|secret| secret.sealed == before) {
                    secret.sealed = sealed;
                }
            }
            TenantChange::RemoveSecret { name } => {
                self.secrets.remove(&name).ok_or(Rejection::NoSuchSecret(name))?;
            }
            TenantChange::AddStream { stream, .. } if self.streams.contains_key(&stream.name) => {}
            TenantChange::AddStream { stream: StreamId { name, id }, at, retention_ms } => {
                if let Some(&limit) = self.quotas.get(&Quota::Streams).filter(|max| self.streams.len() as u64 >= **max)
                {
                    return Err(Rejection::OverQuota { quota: Quota::Streams, limit });
                }
                check_count("streams", self.streams.len(), STREAMS_MAX, "delete unused ones")?;
                let start = StreamPosition::default();
                let record =
                    StreamRecord { id, created_at: at, retention_ms, start, deleted_until: 0, append_rules: None };
                self.streams.insert(name, record);
            }
            TenantChange::SetAppendRules { stream, rules } => {
                self.stream_mut(&stream)?.append_rules = Some(Arc::new(rules));
            }
            TenantChange::SetRetention { stream, retention_ms } => {
                self.stream_mut(&stream)?.retention_ms = retention_ms
            }
            TenantChange::TrimStream { stream, start, deleted_until } => {
                let record = self.stream_mut(&stream)?;
                if start.object > record.start.object {
                    record.start = start;
                }
                record.deleted_until = record.deleted_until.max(deleted_until).min(record.start.object);
            }
            TenantChange::RemoveStream { stream } => {
                self.stream_mut(&stream)?;
                self.streams.remove(&stream.name);
            }
            TenantChange::SetWebhook(webhook) => {
                let bytes = webhook.as_ref().map_or(0, |webhook| webhook.url.len() + webhook.secret.len());
                check_size("the webhook's URL", bytes as u64, URL_BYTES_MAX)?;
                self.webhook = webhook;
            }
            TenantChange::SetCatalog(catalog) => {
                check_size("the catalog", catalog.json.len() as u64, CATALOG_BYTES_MAX)?;
                if Some(catalog.revision) != self.catalog.revision.checked_add(1) {
                    return Err(Rejection::CatalogChanged);
                }
                self.catalog = catalog;
            }
            TenantChange::SetNamedJob { name, replaces, record } => {
                Arc::make_mut(&mut self.named_jobs).set(name, replaces, record)?;
            }
            TenantChange::CompleteImport { changes } => {
                let records = Arc::make_mut(&mut self.named_jobs);
                records.changes = records.changes.max(Some(changes));
            }
            TenantChange::AddFailures(failures) => add_failures(&mut self.failures, failures),
            TenantChange::RaiseAlert(alert) => self.raise(alert),
            TenantChange::SetDelivery { alert, delivery, error } => {
                if let Some(known) = self.alerts.iter_mut().find(|known| known.id == alert).map(Arc::make_mut) {
                    (known.delivery, known.error) = (delivery, error.map(clipped));
                }
            }
        }
        Ok(())
    }

    fn stream_mut(&mut self, stream: &StreamId) -> Result<&mut StreamRecord, Rejection> {
        let found = self.streams.get_mut(&stream.name).filter(|record| record.id == stream.id);
        found.ok_or_else(|| Rejection::NoSuchStream(stream.name.clone()))
    }

    fn raise(&mut self, alert: Alert) {
        if self.alerts.iter().any(|known| known.id == alert.id) {
            return;
        }
        let delivery = if self.webhook.is_some() { Delivery::Pending } else { Delivery::None };
        self.alerts.push_back(Arc::new(Alert { message: clipped(alert.message), delivery, ..alert }));
        while self.alerts.len() > ALERTS_KEPT {
            let settled = self.alerts.iter().position(|alert| alert.delivery != Delivery::Pending);
            let oldest = settled.or((self.alerts.len() > ALERTS_MAX).then_some(0));
            let Some(dropped) = oldest.and_then(|oldest| self.alerts.remove(oldest)) else { break };
            if dropped.kind == AlertKind::JobFailed {
                self.failures_reported_until = self.failures_reported_until.max(dropped.raised_at);
            }
        }
    }
}

impl NamedJobRecords {
    fn set(&mut self, name: String, replaces: u64, record: Option<Arc<NamedJobRecord>>) -> Result<(), Rejection> {
        check_size("the name of a job", name.len() as u64, NAME_BYTES_MAX as u64)?;
        if self.revision(&name) != replaces {
            return Err(Rejection::NamedJobChanged(name));
        }

        self.by_name.remove(&name);
        if let Some(record) = record {
            check_count("named jobs", self.by_name.len(), NAMED_JOBS_MAX, "remove unused ones")?;
            self.by_name.insert(name, record);
        }
        self.changes = self.changes.map(|changes| changes.saturating_add(1));
        Ok(())
    }
}

fn clipped(mut text: String) -> String {
    text.truncate(text.floor_char_boundary(ALERT_TEXT_BYTES_MAX));
    text
}
