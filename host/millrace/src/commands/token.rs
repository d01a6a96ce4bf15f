//! `millrace token`: the tokens of a tenant.

use anyhow::Result;
use millrace_client::api::NewToken;
use millrace_jobmanager::now;
use millrace_types::Timestamp;

use crate::cli::{Token, TokenAction};
use crate::commands::{client, print_json};
use crate::progress::{println_stdout, span};

pub(crate) async fn run(options: Token) -> Result<()> {
    match options.action {
        TokenAction::Create { role, name, expires_in, cluster } => {
            // Fractions of a second are rounded up.
            let expires_in_seconds = expires_in.map(|span| span.div_ceil(1_000));
            let created = client(&cluster)?.create_token(&NewToken { role, name, expires_in_seconds }).await?;
            if cluster.json {
                return print_json(&created);
            }
            println_stdout(&created.token);
        }
        TokenAction::List { cluster } => {
            let found = client(&cluster)?.tokens().await?;
            if cluster.json {
                return print_json(&found);
            }
            for token in &found.tokens {
                let left = |end| span(i64::try_from(Timestamp(end).since_ms(now())).unwrap_or(i64::MAX));
                let end = token.expires_at.map_or_else(|| "no end".to_owned(), |end| format!("ends in {}", left(end)));
                println_stdout(&format!("{}  {:<10} {end:<20} {}", token.id, token.role.name(), token.name));
            }
            if found.tokens.is_empty() {
                println_stdout("No tokens. `millrace token create --role ROLE` makes one.");
            }
        }
        TokenAction::Revoke { id, cluster } => {
            client(&cluster)?.revoke_token(&id).await?;
            if !cluster.json {
                println_stdout(&format!("The token {id} was revoked."));
            }
        }
    }
    Ok(())
}
