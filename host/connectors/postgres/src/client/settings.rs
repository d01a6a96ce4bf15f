//! The settings under which the connectors' statements run.

use postgres_protocol::escape::escape_literal;

use super::connection::{Connection, Money};
use super::url::Url;
use crate::error::{Error, Result};

const VERSION_MIN: u32 = 15;

/// The first version with `transaction_timeout`.
const TRANSACTION_TIMEOUT_VERSION: u32 = 17;

const SYNTAX_ERROR: &str = "42601";

const FACTS: &str = "\
    SET LOCAL statement_timeout = 0; \
    SELECT current_setting('server_version_num')::int, scale(0::money::numeric), (1.1::money)::text, \
        current_setting('server_encoding') = 'UTF8', version() LIKE '%linux%', pg_backend_pid(), \
        extract(epoch FROM now()), current_setting('synchronous_commit')";

const FIXED: &[&str] = &[
    // The text form of values.
    "DateStyle = 'ISO, YMD'",
    "TimeZone = 'UTC'",
    "IntervalStyle = iso_8601",
    "extra_float_digits = 3",
    "bytea_output = hex",
    "array_nulls = on",
    "xmloption = content",
    "quote_all_identifiers = off",
    // Defaults of the user or the database could lose rows, or slow down or end long reads.
    "transform_null_equals = off",
    "jit = off",
    "statement_timeout = 0",
    "lock_timeout = 0",
    "idle_in_transaction_session_timeout = 0",
    "idle_session_timeout = 0",
    // The server has to notice a dead client, whose locks would hold up the next attempt.
    "tcp_keepalives_idle = 10",
    "tcp_keepalives_interval = 10",
    "tcp_keepalives_count = 5",
];

/// Examines the server of a new connection, and then applies the settings.
pub async fn apply(connection: &mut Connection, url: &Url, replicates: bool) -> Result<()> {
    let facts =
        connection.execute(FACTS).await?.pop().ok_or(Error::Protocol("the server did not report its version"))?;
    connection.exact_version = facts.get(0)?;
    connection.version = connection.exact_version / 10_000;
    if connection.version < VERSION_MIN {
        let message = format!("the server has version {}", connection.version);
        return Err(Error::unusable(message, "use PostgreSQL 15 or newer"));
    }
    connection.is_utf8 = facts.is(3);
    connection.is_linux = facts.is(4);
    connection.process_id = facts.get(5)?;
    connection.logged_in_at = facts.get(6)?;

    // A pooler makes up the process id that it announces, since it has to route cancel requests itself.
    let has_pooler = connection.announced_process_id != Some(connection.process_id);
    if has_pooler && replicates {
        check_replication(connection).await?;
    }
    connection.is_pooled = has_pooler && !replicates;

    let scope = if connection.is_pooled { "transaction" } else { "default_transaction" };
    let mut settings = vec![format!("{scope}_isolation = 'read committed'")];
    settings.extend(FIXED.iter().map(ToString::to_string));
    if url.is_read_only {
        settings.push(format!("{scope}_read_only = on"));
    }
    if !url.schemas.is_empty() {
        let schemas: Vec<String> = url.schemas.iter().map(|schema| escape_literal(schema)).collect();
        settings.push(format!("search_path = {}", schemas.join(", ")));
    }
    if connection.is_linux {
        settings.push("client_connection_check_interval = '5s'".to_owned());
    }
    if connection.version >= TRANSACTION_TIMEOUT_VERSION {
        settings.push("transaction_timeout = 0".to_owned());
    }

    let durability: String = facts.get(7)?;
    if durability == "off" {
        settings.push("synchronous_commit = on".to_owned());
    } else if connection.is_pooled {
        // Another client may turn it off in a session that this one gets later.
        settings.push(format!("synchronous_commit = {}", escape_literal(&durability)));
    }

    // Only the locale says what the stored number of `money` means, so it stays unless it has cents.
    let digits: u8 = facts.get(1)?;
    if digits == Money::CENTS.digits {
        settings.push("lc_monetary = 'C'".to_owned());
    } else {
        let point = facts.get::<String>(2)?.chars().skip_while(|sign| *sign != '1').nth(1).unwrap_or('.');
        connection.money = Money { digits, point };
    }

    let settings: Vec<&str> = settings.iter().map(String::as_str).collect();
    connection.set(&settings).await
}

/// A pooler either dedicates a session to a replication connection, or treats it like any other connection.
async fn check_replication(connection: &mut Connection) -> Result<()> {
    match connection.execute("IDENTIFY_SYSTEM").await {
        Err(error) if error.has_code(SYNTAX_ERROR) => Err(Error::unusable(
            "this address belongs to a connection pooler that does not support replication",
            "connect directly to PostgreSQL",
        )),
        answer => answer.map(drop),
    }
}
