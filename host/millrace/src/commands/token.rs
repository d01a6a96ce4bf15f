//! `millrace token`: the tokens of a tenant.

use anyhow::Result;
use millrace_client::api::{NewToken, TokenInfo};
use millrace_jobmanager::now;
use millrace_types::Timestamp;

use crate::cli::{Token, TokenAction};
use crate::commands::{client, print_done, print_json};
use crate::progress::{println_stdout, rough_span};

const TOKENS_IGNORED: &str = "Warning: this cluster has no authentication, so it ignores tokens. Every client is an admin, \
                              and acts as the tenant `default` unless it passes --tenant.";

pub(crate) async fn run(options: Token) -> Result<()> {
    match options.action {
        TokenAction::Create { role, stream, name, expires_in, cluster } => {
            // Fractions of a second are rounded up.
            let expires_in_seconds = expires_in.map(|span| span.div_ceil(1_000));
            let client = client(&cluster)?;

            let ignores_tokens = client.session().await.is_ok_and(|it| !it.authentication);
            let created = client.create_token(&NewToken { role, stream, name, expires_in_seconds }).await?;
            if ignores_tokens {
                eprintln!("{TOKENS_IGNORED}");
            }
            print_done(&cluster, &created, &created.token)
        }
        TokenAction::List { cluster } => {
            let found = client(&cluster)?.tokens().await?;
            if cluster.json {
                return print_json(&found);
            }
            found.tokens.iter().for_each(|token| println_stdout(line(token).trim_end()));
            if found.tokens.is_empty() {
                println_stdout("No tokens. Create one with `millrace token create --role ROLE`.");
            }
            Ok(())
        }
        TokenAction::Revoke { id, cascade, created_by, cluster } => {
            let (client, id) = (client(&cluster)?, id.unwrap_or_default());
            let answer = match created_by {
                Some(creator) => client.revoke_tokens_created_by(&creator).await?,
                None if cascade => client.revoke_token_cascading(&id).await?,
                None => client.revoke_token(&id).await?,
            };
            let done = match answer.revoked.as_slice() {
                [] => "No token was revoked. `millrace token list` shows who created each token.".to_owned(),
                [only] => format!("The token {only} was revoked."),
                several => format!("The tokens {} were revoked.", several.join(", ")),
            };
            print_done(&cluster, &answer, &done)
        }
    }
}

fn line(token: &TokenInfo) -> String {
    let may = token.stream.as_ref().map_or_else(|| token.role.name().to_owned(), |name| format!("stream {name}"));
    let left = |end| format!("expires in {}", rough_span(Timestamp(end).since_ms(now())));
    let end = token.expires_at.map_or_else(|| "never expires".to_owned(), left);
    let creator = token.created_by.as_ref().map(|creator| format!("by {creator}")).unwrap_or_default();
    format!("{}  {may:<20} {end:<20} {creator:<26} {}", token.id, token.name)
}
