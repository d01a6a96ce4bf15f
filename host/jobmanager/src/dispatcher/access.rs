//! Authentication and authorization: tokens, roles and tenants.
//!
//! Invariants:
//! - Only the response that creates a token contains it. The cluster stores its SHA-256.
//! - A new token never has more rights or a later expiry than its creator's token.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_metadata_core::{Command, TenantRecord, TokenRecord, TokenRule};
use millrace_storage::digest_of;
use millrace_types::{BrokerAddress, Digest, Grants, Quota, Role, TenantId, Timestamp, TokenId};

use crate::clock;
use crate::dispatcher::{Dispatcher, TenantDispatcher};
use crate::error::DispatcherError;

/// Prefix of all tokens, by which secret scanners recognize them.
const TOKEN_PREFIX: &str = "mrt_";

/// Name of the token that a cluster creates for its first admin.
const FIRST_TOKEN: &str = "first admin";

/// An authenticated user of the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Principal {
    /// The tenant that the user acts for.
    pub tenant: TenantId,
    pub role: Role,
    /// The token that the user presented; `None` if this cluster requires none.
    pub token: Option<TokenId>,
    /// The user's subject at the identity provider, if the login used one.
    pub subject: Option<String>,
    /// When the token expires, if it does.
    pub expires_at: Option<Timestamp>,
}

impl Principal {
    /// Returns the principal of all requests to a cluster that requires no tokens.
    pub fn anonymous() -> Self {
        Self { tenant: TenantId::default_tenant(), role: Role::Admin, token: None, subject: None, expires_at: None }
    }
}

/// A request for a new token.
#[derive(Debug, Clone)]
pub struct NewToken {
    pub role: Role,
    /// Name chosen by its creator.
    pub name: String,
    /// Lifetime in milliseconds; `None`: valid until revoked.
    pub lifetime_ms: Option<u64>,
}

impl Dispatcher {
    /// Returns the owner of a token; `None` if it is unknown, expired or revoked.
    pub fn principal(&self, token: &str) -> Option<Principal> {
        let digest = digest_of(token.as_bytes());
        let id = Some(TokenId::from(digest));
        if self.services.options.admin_token.as_ref().is_some_and(|admin| admin.has_digest(&digest)) {
            return Some(Principal { token: id, ..Principal::anonymous() });
        }
        let state = self.services.records.state();
        let known = state.token(&digest).filter(|known| !known.has_expired(clock::now()))?;
        Some(Principal {
            tenant: known.tenant.clone(),
            role: known.role,
            token: id,
            subject: None,
            expires_at: known.expires_at,
        })
    }

    /// Returns whether the cluster is from a release without tokens, and has never had one.
    pub fn waives_tokens(&self) -> bool {
        self.services.records.state().token_rule() == TokenRule::Waived
    }

    /// Waits until the cluster no longer waives tokens.
    pub async fn ends_waiver(&self) {
        let mut states = self.services.records.watch();
        while self.waives_tokens() && states.changed().await.is_some() {}
    }

    /// Waits until a token is no longer valid.
    pub async fn refuses(&self, token: &str) {
        let mut states = self.services.records.watch();
        while let Some(principal) = self.principal(token) {
            let left = principal.expires_at.map(|end| std::time::Duration::from_millis(end.since_ms(clock::now())));
            let expired = async {
                match left {
                    Some(left) => tokio::time::sleep(left).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                state = states.changed() => if state.is_none() { return },
                () = expired => (),
            }
        }
    }

    /// Returns the same principal, acting for another tenant.
    ///
    /// # Errors
    /// [`DispatcherError::NotFound`] if the tenant does not exist, or if a non-admin names another tenant.
    pub fn acting_for(&self, principal: &Principal, tenant: TenantId) -> Result<Principal, DispatcherError> {
        let may = principal.role == Role::Admin && self.services.records.state().knows_tenant(&tenant);
        if may || principal.tenant == tenant {
            return Ok(Principal { tenant, ..principal.clone() });
        }
        Err(DispatcherError::NotFound(format!("There is no tenant {tenant}.")))
    }

    /// Creates a token for the principal's tenant. Returns its text, which cannot be retrieved later.
    ///
    /// # Errors
    /// [`DispatcherError::Forbidden`] if the token would allow more than the principal may do.
    pub async fn create_token(
        &self,
        principal: &Principal,
        wanted: NewToken,
    ) -> Result<(String, TokenId, TokenRecord), DispatcherError> {
        let NewToken { role, name, lifetime_ms } = wanted;
        if role > principal.role {
            let text = format!(
                "a token cannot have a higher role than its creator: you are {}, but requested {role}",
                principal.role
            );
            return Err(DispatcherError::Forbidden(text));
        }
        let created_at = clock::now();
        let wanted_end = lifetime_ms.map(|lifetime| Timestamp(created_at.0.saturating_add(lifetime)));
        let expires_at = [wanted_end, principal.expires_at].into_iter().flatten().min();
        let record = TokenRecord { tenant: principal.tenant.clone(), role, name, created_at, expires_at };
        let token = format!("{TOKEN_PREFIX}{}", Digest::from_bytes(rand::random()));
        let digest = digest_of(token.as_bytes());
        self.services.records.write(Command::AddToken { digest, token: record.clone() }).await?;
        Ok((token, digest.into(), record))
    }

    /// Creates an admin token if the cluster has no valid one. Without it, nobody could create further tokens.
    ///
    /// # Errors
    /// If the metadata log cannot record it.
    pub async fn first_token(&self) -> Result<Option<String>, DispatcherError> {
        let state = self.services.records.state();
        let now = clock::now();
        let has_admin = state.tokens().any(|(_, token)| token.role == Role::Admin && !token.has_expired(now));
        if has_admin || self.services.options.admin_token.is_some() {
            return Ok(None);
        }
        let wanted = NewToken { role: Role::Admin, name: FIRST_TOKEN.to_owned(), lifetime_ms: None };
        self.create_token(&Principal::anonymous(), wanted).await.map(|(token, ..)| Some(token))
    }

    /// Revokes a token of the principal's tenant.
    ///
    /// # Errors
    /// [`DispatcherError::Forbidden`] if the token allows more than the principal may do.
    pub async fn revoke_token(&self, principal: &Principal, token: TokenId) -> Result<(), DispatcherError> {
        let tenant = principal.tenant.clone();
        let stronger = self
            .as_tenant(tenant.clone())
            .tokens()
            .into_iter()
            .any(|(id, known)| id == token && known.role > principal.role);
        if stronger {
            let text = format!("the token {token} has a higher role than yours ({})", principal.role);
            return Err(DispatcherError::Forbidden(text));
        }
        self.services.records.write(Command::RevokeToken { tenant, token }).await?;
        Ok(())
    }

    /// Returns all tenants, with their quotas and grants.
    pub fn tenants(&self) -> BTreeMap<TenantId, Arc<TenantRecord>> {
        let state = self.services.records.state();
        let added = state.added_tenants().map(|(id, record)| (id.clone(), Arc::clone(record)));
        std::iter::once((TenantId::default_tenant(), Arc::default())).chain(added).collect()
    }

    /// Adds a tenant.
    ///
    /// # Errors
    /// [`DispatcherError::Conflict`] if it exists already.
    pub async fn add_tenant(&self, tenant: TenantId) -> Result<(), DispatcherError> {
        self.services.records.write(Command::AddTenant { tenant, at: clock::now() }).await?;
        Ok(())
    }

    /// Removes a tenant with its tokens and its history.
    ///
    /// # Errors
    /// [`DispatcherError::Conflict`] if it has bundles or unfinished jobs.
    pub async fn remove_tenant(&self, tenant: TenantId) -> Result<(), DispatcherError> {
        self.services.records.write(Command::RemoveTenant { tenant }).await?;
        Ok(())
    }

    /// Changes which hosts, variables and brokers a tenant's code may access, for jobs that start from now on.
    ///
    /// # Errors
    /// [`DispatcherError::NotFound`] if there is no such tenant.
    pub async fn set_grants(
        &self,
        tenant: TenantId,
        grants: Grants,
        brokers: BTreeSet<BrokerAddress>,
    ) -> Result<(), DispatcherError> {
        self.services.records.write(Command::SetGrants { tenant: tenant.clone(), grants }).await?;
        self.services.records.write(Command::SetBrokers { tenant, brokers }).await?;
        Ok(())
    }

    /// Changes a tenant's quotas; `None` removes a limit.
    ///
    /// # Errors
    /// [`DispatcherError::NotFound`] if there is no such tenant.
    pub async fn set_quotas(
        &self,
        tenant: TenantId,
        quotas: BTreeMap<Quota, Option<u64>>,
    ) -> Result<(), DispatcherError> {
        self.services.records.write(Command::SetQuotas { tenant, quotas }).await?;
        self.services.resources.set_slot_quotas(&self.services.records.state()).await;
        Ok(())
    }
}

impl TenantDispatcher {
    /// Returns the tenant's valid tokens.
    pub fn tokens(&self) -> Vec<(TokenId, Arc<TokenRecord>)> {
        let state = self.services.records.state();
        let now = clock::now();
        let own = state.tokens().filter(|(_, token)| token.tenant == self.tenant && !token.has_expired(now));
        own.map(|(id, token)| (id, Arc::clone(token))).collect()
    }

    /// Returns the tenant's grants: the hosts and variables that its code may access.
    pub fn grants(&self) -> Grants {
        self.services.records.state().grants(&self.tenant)
    }

    /// Returns the Kafka brokers that the tenant's connectors may access.
    pub fn brokers(&self) -> Vec<String> {
        self.services.records.state().brokers(&self.tenant).map(ToString::to_string).collect()
    }
}
