//! Tokens and tenants, with their quotas, grants and usage.

use std::collections::BTreeMap;
use std::time::Duration;

use millrace_types::Quota;
use reqwest::Method;

use crate::names::{encoded, route};
use crate::transport::Call;
use crate::{Client, ClientError, api};

/// Timeout of a request that ends a tenant's jobs, or deletes its data.
const ENDED_WITHIN: Duration = Duration::from_secs(30 * 60);

impl Client {
    /// `GET /tokens`.
    pub async fn tokens(&self) -> Result<api::TokenList, ClientError> {
        self.transport.get("/tokens").await
    }

    /// `POST /tokens`.
    pub async fn create_token(&self, wanted: &api::NewToken) -> Result<api::TokenCreated, ClientError> {
        self.transport.json(Call::new(Method::POST, "/tokens"), wanted).await
    }

    /// `DELETE /tokens/:id`.
    pub async fn revoke_token(&self, id: &str) -> Result<api::TokensRevoked, ClientError> {
        self.transport.delete(&route("tokens", id)?).await
    }

    /// `DELETE /tokens/:id?cascade=true`: also revokes the tokens that this one made, and theirs.
    pub async fn revoke_token_cascading(&self, id: &str) -> Result<api::TokensRevoked, ClientError> {
        self.transport.delete(&format!("{}?cascade=true", route("tokens", id)?)).await
    }

    /// `DELETE /tokens?created-by=…`: revokes all that `token:ID` or `user:SUBJECT` has made.
    pub async fn revoke_tokens_created_by(&self, creator: &str) -> Result<api::TokensRevoked, ClientError> {
        self.transport.delete(&format!("/tokens?created-by={}", encoded(creator))).await
    }

    /// `GET /tenants`.
    pub async fn tenants(&self) -> Result<api::TenantList, ClientError> {
        self.transport.get("/tenants").await
    }

    /// `GET /tenants/:tenant`.
    pub async fn tenant(&self, name: &str) -> Result<api::TenantInfo, ClientError> {
        self.transport.get(&route("tenants", name)?).await
    }

    /// `POST /tenants`.
    pub async fn add_tenant(&self, name: &str) -> Result<api::Empty, ClientError> {
        self.add_tenant_with(name, BTreeMap::new()).await
    }

    /// `POST /tenants`, with quotas; `None` lifts a default limit.
    pub async fn add_tenant_with(
        &self,
        name: &str,
        quotas: BTreeMap<Quota, Option<u64>>,
    ) -> Result<api::Empty, ClientError> {
        let tenant = api::NewTenant { name: name.to_owned(), quotas };
        self.transport.json(Call::new(Method::POST, "/tenants"), &tenant).await
    }

    /// Suspends a tenant, or resumes it without its jobs.
    pub async fn suspend_tenant(&self, name: &str, suspended: bool) -> Result<api::TenantChanged, ClientError> {
        self.change_tenant(name, &api::TenantChange { suspended, resume_jobs: false }).await
    }

    /// `PATCH /tenants/:tenant`.
    pub async fn change_tenant(
        &self,
        name: &str,
        change: &api::TenantChange,
    ) -> Result<api::TenantChanged, ClientError> {
        let path = route("tenants", name)?;
        let call = Call::new(Method::PATCH, &path);
        self.transport.answer(&call, |request| request.json(change).timeout(ENDED_WITHIN)).await
    }

    /// `DELETE /tenants/:tenant`.
    pub async fn remove_tenant(&self, name: &str) -> Result<api::TenantRemoval, ClientError> {
        let path = route("tenants", name)?;
        self.transport.answer(&Call::new(Method::DELETE, &path), |request| request.timeout(ENDED_WITHIN)).await
    }

    /// `DELETE /tenants/:tenant?purge=true`: cancels its jobs and deletes all its data, which may take minutes.
    pub async fn purge_tenant(&self, name: &str) -> Result<api::TenantRemoval, ClientError> {
        let path = format!("{}?purge=true", route("tenants", name)?);
        self.transport.answer(&Call::new(Method::DELETE, &path), |request| request.timeout(ENDED_WITHIN)).await
    }

    /// `GET /quotas`: the quotas of the caller's tenant beside their use.
    pub async fn quotas(&self) -> Result<api::QuotaList, ClientError> {
        self.transport.get("/quotas").await
    }

    /// `PATCH /tenants/:tenant/quotas`; `None` lifts a limit.
    pub async fn set_quotas(
        &self,
        name: &str,
        quotas: &BTreeMap<Quota, Option<u64>>,
    ) -> Result<api::Empty, ClientError> {
        self.transport.json(Call::new(Method::PATCH, &format!("{}/quotas", route("tenants", name)?)), quotas).await
    }

    /// `PUT /tenants/:tenant/grants`.
    pub async fn set_grants(&self, tenant: &str, grants: &api::TenantGrants) -> Result<api::Empty, ClientError> {
        self.transport.json(Call::new(Method::PUT, &format!("{}/grants", route("tenants", tenant)?)), grants).await
    }

    /// `GET /tenants/:tenant/usage`.
    pub async fn usage(&self, tenant: &str) -> Result<api::TenantUsage, ClientError> {
        self.transport.get(&format!("{}/usage", route("tenants", tenant)?)).await
    }

    /// `GET /tenants/:tenant/usage/days`.
    pub async fn daily_usage(&self, tenant: &str) -> Result<api::DailyUsage, ClientError> {
        self.transport.get(&format!("{}/usage/days", route("tenants", tenant)?)).await
    }

    /// `DELETE /tenants/:tenant/usage`: deletes the usage of removed tenants of this name.
    pub async fn forget_usage(&self, name: &str) -> Result<api::Empty, ClientError> {
        self.transport.delete(&format!("{}/usage", route("tenants", name)?)).await
    }
}
