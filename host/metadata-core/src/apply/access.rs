//! Tenants and tokens.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_types::{BrokerAddress, Digest, Grants, Quota, TenantId, Timestamp, TokenId};

use crate::access::{TenantRecord, TokenRecord, TokenRule};
use crate::command::Applied;
use crate::limits::{GRANTS_MAX, NAME_BYTES_MAX, TENANTS_MAX, TOKENS_PER_TENANT_MAX};
use crate::rejection::{Rejection, check_at_most, check_count, check_size};
use crate::state::MetadataState;

impl MetadataState {
    pub(super) fn add_tenant(&mut self, tenant: TenantId, at: Timestamp) -> Result<Applied, Rejection> {
        if self.knows_tenant(&tenant) {
            return Err(Rejection::TenantExists(tenant));
        }
        check_count("tenants", self.access.tenants.len(), TENANTS_MAX, "remove unused ones")?;
        self.access.tenants.insert(tenant, Arc::new(TenantRecord { added_at: at, quotas: BTreeMap::new() }));
        Ok(Applied::done())
    }

    /// Removes a tenant and its tokens. The tenant must have no bundles and no unfinished jobs.
    pub(super) fn remove_tenant(&mut self, tenant: TenantId) -> Result<Applied, Rejection> {
        if tenant == TenantId::default_tenant() {
            return Err(Rejection::TenantStays(tenant));
        }
        if !self.knows_tenant(&tenant) {
            return Err(Rejection::NoSuchTenant(tenant));
        }
        let has_something =
            self.bundles(&tenant).next().is_some() || self.unfinished_jobs().any(|(owner, _)| *owner == tenant);
        if has_something {
            return Err(Rejection::TenantInUse(tenant));
        }
        self.access.tenants.remove(&tenant);
        self.access.tokens.retain(|_, token| token.tenant != tenant);
        // The next tenant of this name must not see the ended jobs.
        let expired = self.tenant_mut(&tenant).map_or_else(Vec::new, |state| state.forget_history(&tenant));
        self.forget_empty_tenants();
        self.usage.remove(&tenant);
        self.grants.remove(&tenant);
        self.brokers.remove(&tenant);
        Ok(Applied { expired, ..Applied::done() })
    }

    pub(super) fn set_quotas(
        &mut self,
        tenant: TenantId,
        quotas: BTreeMap<Quota, Option<u64>>,
    ) -> Result<Applied, Rejection> {
        if !self.knows_tenant(&tenant) {
            return Err(Rejection::NoSuchTenant(tenant));
        }
        let record = Arc::make_mut(self.access.tenants.entry(tenant).or_default());
        for (quota, limit) in quotas {
            match limit {
                Some(limit) => record.quotas.insert(quota, limit),
                None => record.quotas.remove(&quota),
            };
        }
        Ok(Applied::done())
    }

    pub(super) fn set_grants(&mut self, tenant: TenantId, grants: Grants) -> Result<Applied, Rejection> {
        if !self.knows_tenant(&tenant) {
            return Err(Rejection::NoSuchTenant(tenant));
        }
        check_at_most("the number of origins", grants.http.len(), GRANTS_MAX)?;
        check_at_most("the number of variables", grants.env.len(), GRANTS_MAX)?;
        let longest = grants.env.iter().map(String::len).max().unwrap_or(0);
        check_size("the name of a variable", longest as u64, NAME_BYTES_MAX as u64)?;
        self.grants.insert(tenant, Arc::new(grants));
        Ok(Applied::done())
    }

    pub(super) fn set_brokers(
        &mut self,
        tenant: TenantId,
        brokers: BTreeSet<BrokerAddress>,
    ) -> Result<Applied, Rejection> {
        if !self.knows_tenant(&tenant) {
            return Err(Rejection::NoSuchTenant(tenant));
        }
        check_at_most("the number of brokers", brokers.len(), GRANTS_MAX)?;
        self.brokers.insert(tenant, Arc::new(brokers));
        Ok(Applied::done())
    }

    /// Adds a token. Expired ones are removed to make room.
    pub(super) fn add_token(&mut self, digest: Digest, token: TokenRecord) -> Result<Applied, Rejection> {
        if !self.knows_tenant(&token.tenant) {
            return Err(Rejection::NoSuchTenant(token.tenant));
        }
        check_size("the token's name", token.name.len() as u64, NAME_BYTES_MAX as u64)?;
        let others = self.access.tokens.values().filter(|other| other.tenant == token.tenant);
        let valid = others.filter(|other| !other.has_expired(token.created_at)).count();
        check_count("tokens", valid, TOKENS_PER_TENANT_MAX, "revoke unused ones")?;
        self.access.tokens.retain(|_, other| !other.has_expired(token.created_at));
        self.access.tokens.insert(digest, Arc::new(token));
        self.token_rule = TokenRule::Required;
        Ok(Applied::done())
    }

    pub(super) fn decide_tokens(&mut self, may_waive: bool) -> Applied {
        let waives = may_waive && self.token_rule != TokenRule::Required && self.access.tokens.is_empty();
        let rule = if waives { TokenRule::Waived } else { TokenRule::Required };
        if std::mem::replace(&mut self.token_rule, rule) == rule { Applied::nothing() } else { Applied::done() }
    }

    pub(super) fn revoke_token(&mut self, tenant: &TenantId, id: TokenId) -> Result<Applied, Rejection> {
        let found =
            self.access.tokens.iter().find(|(digest, token)| TokenId::from(**digest) == id && token.tenant == *tenant);
        let digest = found.map(|(digest, _)| *digest).ok_or(Rejection::NoSuchToken(id))?;
        self.access.tokens.remove(&digest);
        Ok(Applied::done())
    }

    /// Fails if `count` has reached the tenant's quota.
    pub(super) fn check_quota(&self, tenant: &TenantId, quota: Quota, count: usize) -> Result<(), Rejection> {
        match self.quota(tenant, quota) {
            Some(limit) if count as u64 >= limit => Err(Rejection::OverQuota { quota, limit }),
            _ => Ok(()),
        }
    }
}
