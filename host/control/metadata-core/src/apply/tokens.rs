//! Adds and revokes tokens.

use std::collections::BTreeSet;
use std::sync::Arc;

use millrace_types::{Digest, TenantId, TokenId};

use crate::access::{Creator, TokenRecord, TokenRule};
use crate::command::{Applied, Response};
use crate::limits::{NAME_BYTES_MAX, TOKENS_PER_TENANT_MAX};
use crate::rejection::{Rejection, check_count, check_size};
use crate::state::MetadataState;

impl MetadataState {
    /// Adds a token. Expired ones are removed to make room.
    pub(super) fn add_token(
        &mut self,
        digest: Digest,
        token: TokenRecord,
        asked_by: Option<TokenId>,
    ) -> Result<Applied, Rejection> {
        if !self.knows_tenant(&token.tenant) {
            return Err(Rejection::NoSuchTenant(token.tenant));
        }
        if let Some(asking) = asked_by.filter(|asking| self.tokens.with_id(*asking).next().is_none()) {
            return Err(Rejection::NoSuchToken(asking));
        }
        check_size("the token's name", token.name.len() as u64, NAME_BYTES_MAX as u64)?;
        if let Some(Creator::User(subject)) = &token.created_by {
            check_size("the user's subject", subject.len() as u64, NAME_BYTES_MAX as u64)?;
        }
        let valid = self.tokens_of(&token.tenant).filter(|(_, other)| !other.has_expired(token.created_at)).count();
        check_count("tokens", valid, TOKENS_PER_TENANT_MAX, "revoke unused ones")?;
        self.tokens.remove_expired(token.created_at);
        self.tokens.insert(digest, Arc::new(token));
        self.token_rule = TokenRule::Required;
        Ok(Applied::done())
    }

    pub(super) fn decide_tokens(&mut self, may_waive: bool) -> Applied {
        let waives = may_waive && self.token_rule != TokenRule::Required && self.tokens.is_empty();
        let rule = if waives { TokenRule::Waived } else { TokenRule::Required };
        if std::mem::replace(&mut self.token_rule, rule) == rule { Applied::nothing() } else { Applied::done() }
    }

    pub(super) fn revoke_token(&mut self, tenant: &TenantId, id: TokenId) -> Result<Applied, Rejection> {
        let found = self.tokens.with_id(id).find(|(_, token)| token.tenant == *tenant);
        let (digest, parent) =
            found.map(|(digest, token)| (*digest, token.parent.clone())).ok_or(Rejection::NoSuchToken(id))?;
        self.tokens.remove(digest);

        for digest in self.tokens.children_of(id) {
            if let Some(mut child) = self.tokens.remove(digest) {
                Arc::make_mut(&mut child).parent.clone_from(&parent);
                self.tokens.insert(digest, child);
            }
        }
        Ok(Applied::done())
    }

    pub(super) fn revoke_token_trees(&mut self, roots: Vec<TokenId>) -> Applied {
        let mut revoked = Vec::new();
        let mut generation: BTreeSet<TokenId> = roots.into_iter().collect();
        while !generation.is_empty() {
            for id in &generation {
                let digests: Vec<Digest> = self.tokens.with_id(*id).map(|(digest, _)| *digest).collect();
                for digest in digests {
                    self.tokens.remove(digest);
                    revoked.push(*id);
                }
            }
            generation = generation.into_iter().flat_map(|id| self.tokens.children_of(id)).map(TokenId::from).collect();
        }
        Applied { changed: !revoked.is_empty(), ..Applied::new(Response::Revoked(revoked)) }
    }
}
