//! Authentication and authorization: tokens and roles.
//!
//! Invariants:
//! - Only the response that creates a token contains it. The cluster stores its SHA-256.
//! - A new token never has more rights or a later expiry than its creator's token. A browser's session does not
//!   limit the expiry, since it stands for a user.

use std::sync::Arc;

use millrace_metadata_core::{Command, Creator, Response, TokenRecord, TokenScope};
use millrace_storage::digest_of;
use millrace_types::{Digest, Role, TenantId, Timestamp, TokenId};

use crate::clock;
use crate::error::DispatcherError;
use crate::mandates::Mandate;
use crate::options::JobManagerOptions;
use crate::records::Records;
use crate::scoped::Scoped;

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
    pub scope: TokenScope,
}

impl Principal {
    /// Returns the principal of all requests to a cluster that requires no tokens.
    pub fn anonymous() -> Self {
        let (token, subject, expires_at, scope) = Default::default();
        Self { tenant: TenantId::default_tenant(), role: Role::Admin, token, subject, expires_at, scope }
    }

    fn as_creator(&self) -> Option<Creator> {
        self.subject.clone().map(Creator::User).or(self.token.map(Creator::Token))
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
    pub scope: TokenScope,
}

/// Identifies callers, and creates and revokes their tokens.
pub struct AccessControl {
    pub(crate) options: Arc<JobManagerOptions>,
    pub(crate) records: Records,
}

/// One tenant's tokens.
pub type TenantTokens = Scoped<AccessControl>;

impl AccessControl {
    /// Returns the owner of a token; `None` if it is unknown, expired or revoked.
    pub fn principal(&self, token: &str) -> Option<Principal> {
        let digest = digest_of(token.as_bytes());
        let id = Some(TokenId::from(digest));
        if self.options.admin_token.as_ref().is_some_and(|admin| admin.has_digest(&digest)) {
            return Some(Principal { token: id, ..Principal::anonymous() });
        }
        let state = self.records.state();
        let known = state.token(&digest).filter(|known| !known.has_expired(clock::now()))?;
        let subject = match (&known.scope, &known.created_by) {
            (TokenScope::Session, Some(Creator::User(subject))) => Some(subject.clone()),
            _ => None,
        };
        let TokenRecord { tenant, role, expires_at, scope, .. } = (**known).clone();
        Some(Principal { tenant, role, token: id, subject, expires_at, scope })
    }

    /// Refuses the users of a suspended tenant. An admin can still act for it.
    ///
    /// # Errors
    /// [`DispatcherError::Forbidden`].
    pub fn check_active(&self, principal: &Principal) -> Result<(), DispatcherError> {
        if principal.role < Role::Admin && self.records.state().is_suspended(&principal.tenant) {
            let tenant = &principal.tenant;
            return Err(DispatcherError::Forbidden(format!(
                "The tenant {tenant} is suspended: ask an admin of the cluster"
            )));
        }
        Ok(())
    }

    /// Waits until the principal's tenant is suspended or removed.
    pub async fn shuts_out(&self, principal: &Principal) {
        let mut states = self.records.watch();
        let exists = || self.records.state().knows_tenant(&principal.tenant);
        while exists() && self.check_active(principal).is_ok() && states.changed().await.is_some() {}
    }

    /// Waits until a token is no longer valid.
    pub async fn refuses(&self, token: &str) {
        let mut states = self.records.watch();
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
        let may = principal.role == Role::Admin && self.records.state().knows_tenant(&tenant);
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
        mandate: &Mandate,
        principal: &Principal,
        wanted: NewToken,
    ) -> Result<(String, TokenId, TokenRecord), DispatcherError> {
        let NewToken { role, name, lifetime_ms, scope } = wanted;
        if role > principal.role {
            let text = format!(
                "a token cannot have a higher role than its creator: you are {}, but requested {role}",
                principal.role
            );
            return Err(DispatcherError::Forbidden(text));
        }
        let created_at = clock::now();
        let wanted_end = lifetime_ms.map(|lifetime| Timestamp(created_at.0.saturating_add(lifetime)));
        let is_session = [&principal.scope, &scope].contains(&&TokenScope::Session);
        let expires_at = [wanted_end, principal.expires_at.filter(|_| !is_session)].into_iter().flatten().min();
        let (tenant, created_by) = (principal.tenant.clone(), principal.as_creator());
        let record =
            TokenRecord { tenant, role, name, created_at, expires_at, scope, parent: created_by.clone(), created_by };
        let token = format!("{TOKEN_PREFIX}{}", Digest::from_bytes(rand::random()));
        let digest = digest_of(token.as_bytes());
        // The admin token of the configuration is not recorded.
        let is_recorded = |id: &TokenId| self.options.admin_token.as_ref().is_none_or(|admin| admin.id() != *id);
        let asked_by = principal.token.filter(is_recorded);
        self.records.write(mandate, Command::AddToken { digest, token: Box::new(record.clone()), asked_by }).await?;
        Ok((token, digest.into(), record))
    }

    /// Creates an admin token if the cluster has no valid one. Without it, nobody could create further tokens.
    ///
    /// # Errors
    /// If the metadata log cannot record it.
    pub async fn first_token(&self) -> Result<Option<String>, DispatcherError> {
        let state = self.records.state();
        let now = clock::now();
        let has_admin = state.tokens().any(|(_, token)| token.role == Role::Admin && !token.has_expired(now));
        if has_admin || self.options.admin_token.is_some() {
            return Ok(None);
        }
        let wanted =
            NewToken { role: Role::Admin, name: FIRST_TOKEN.to_owned(), lifetime_ms: None, scope: TokenScope::Role };
        self.create_token(&Mandate::CLUSTER, &Principal::anonymous(), wanted).await.map(|(token, ..)| Some(token))
    }

    /// Revokes a token of the principal's tenant, and with `cascade` all that descend from it. Returns their ids.
    ///
    /// # Errors
    /// [`DispatcherError::Forbidden`] if the token allows more than the principal may do.
    pub async fn revoke_token(
        &self,
        mandate: &Mandate,
        principal: &Principal,
        token: TokenId,
        cascade: bool,
    ) -> Result<Vec<TokenId>, DispatcherError> {
        let tenant = principal.tenant.clone();
        let stronger =
            self.tokens_of(&tenant).into_iter().any(|(id, known)| id == token && known.role > principal.role);
        if stronger {
            let text = format!("the token {token} has a higher role than yours ({})", principal.role);
            return Err(DispatcherError::Forbidden(text));
        }
        let is_own = self.records.state().tokens_of(&tenant).any(|(id, _)| id == token);
        if cascade && is_own {
            return self.revoke_trees(mandate, vec![token]).await;
        }
        self.records.write(mandate, Command::RevokeToken { tenant, token }).await?;
        Ok(vec![token])
    }

    /// Revokes the tokens that somebody has made, and all that descend from them. An admin revokes those of all tenants.
    ///
    /// # Errors
    /// If the metadata log cannot record it.
    pub async fn revoke_made_by(
        &self,
        mandate: &Mandate,
        principal: &Principal,
        creator: Creator,
    ) -> Result<Vec<TokenId>, DispatcherError> {
        let creator = Some(creator);
        let state = self.records.state();
        let revocable: Vec<_> = if principal.role == Role::Admin {
            state.tokens().collect()
        } else {
            state.tokens_of(&principal.tenant).filter(|(_, token)| token.role <= principal.role).collect()
        };
        let made = revocable.into_iter().filter(|(_, token)| token.created_by == creator || token.parent == creator);
        let roots = made.map(|(id, _)| id).collect();
        self.revoke_trees(mandate, roots).await
    }

    fn tokens_of(&self, tenant: &TenantId) -> Vec<(TokenId, Arc<TokenRecord>)> {
        let state = self.records.state();
        let now = clock::now();
        let own = state.tokens_of(tenant).filter(|(_, token)| !token.has_expired(now));
        own.map(|(id, token)| (id, Arc::clone(token))).collect()
    }

    async fn revoke_trees(&self, mandate: &Mandate, roots: Vec<TokenId>) -> Result<Vec<TokenId>, DispatcherError> {
        match self.records.write(mandate, Command::RevokeTokenTrees { roots }).await? {
            Response::Revoked(revoked) => Ok(revoked),
            other => Err(DispatcherError::Internal(format!("revoking tokens was answered with {other:?}"))),
        }
    }
}

impl TenantTokens {
    /// Returns the tenant's valid tokens.
    pub fn tokens(&self) -> Vec<(TokenId, Arc<TokenRecord>)> {
        self.service.tokens_of(&self.tenant)
    }
}
