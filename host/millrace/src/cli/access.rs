//! The arguments of `millrace login`, `logout`, `token`, `tenant` and `certs`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use millrace_types::{
    BrokerAddress, BrokerAddressError, GrantError, HttpGrant, Quota, Role, parse_bytes, parse_duration_ms,
};

use super::ClusterArgs;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  millrace login production -m jm-1.example:8081,jm-2.example:8081     asks for the token
  millrace login                                                       lists the clusters that are known
  millrace login staging                                               switches to another known cluster")]
pub(crate) struct Login {
    /// The name for the cluster on this machine.
    pub(crate) name: Option<String>,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:
  millrace certs certs --host jm-1.example --host jm-2.example
  millrace jobmanager --listen 0.0.0.0:8081 -D security.ssl.rest.enabled=true -D security.ssl.rest.keystore=certs/rest \\
    -D security.ssl.internal.enabled=true -D security.ssl.internal.keystore=certs/internal
  millrace login production -m https://jm-1.example:8081 --certificate-authority certs/rest/ca.crt

Run again, it renews the certificates under the same authorities. Processes reload them without a restart.")]
pub(crate) struct Certs {
    /// The output folder. Copy its subfolders `rest` and `internal` to each machine. Do not copy `authorities`, which
    /// signs new certificates.
    pub(crate) folder: PathBuf,
    /// A name or address at which clients reach the REST API, in addition to this machine's own; may be repeated.
    #[arg(long, value_name = "NAME")]
    pub(crate) host: Vec<String>,
    /// Validity of the certificates in days.
    #[arg(long, default_value_t = 365, value_parser = clap::value_parser!(u32).range(1..=3650))]
    pub(crate) days: u32,
}

#[derive(Debug, Args)]
pub(crate) struct Logout {
    /// The cluster's name on this machine.
    pub(crate) name: String,
}

#[derive(Debug, Args)]
pub(crate) struct Token {
    #[command(subcommand)]
    pub(crate) action: TokenAction,
}

/// Actions on tokens.
#[derive(Debug, Subcommand)]
pub(crate) enum TokenAction {
    /// Create a token and print only the token. It cannot be shown again.
    #[command(
        after_help = "Example:\n  MILLRACE_TOKEN=$(millrace token create --tenant acme --role developer --expires-in 90d)"
    )]
    Create {
        /// The token's role: viewer, operator, developer or admin.
        #[arg(long)]
        role: Role,
        /// A description of the token's purpose.
        #[arg(long, default_value = "")]
        name: String,
        /// The token's lifetime, such as 12h or 90d. By default, a token is valid until it is revoked.
        #[arg(long, value_name = "DURATION", value_parser = parse_duration_ms)]
        expires_in: Option<u64>,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// List the tokens of the tenant.
    List {
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Revoke a token at once.
    Revoke {
        /// The token's id, as `millrace token list` shows it.
        id: String,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
}

#[derive(Debug, Args)]
pub(crate) struct Tenant {
    #[command(subcommand)]
    pub(crate) action: TenantAction,
}

/// Actions on tenants. All require an admin, except viewing one's own usage.
#[derive(Debug, Subcommand)]
pub(crate) enum TenantAction {
    /// Add a tenant.
    Add {
        /// At most 40 lower-case letters, digits and '-', beginning with a letter.
        name: String,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// List the tenants with their quotas and grants.
    List {
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Change the quotas of a tenant.
    #[command(
        after_help = "Examples:\n  millrace tenant quota acme jobs=20 slots=8 memory=4gb\n  millrace tenant quota acme jobs=none"
    )]
    Quota {
        /// The tenant.
        name: String,
        /// A quota and its limit; `none` removes the limit. The quotas are jobs, slots, parallelism, weight, instances,
        /// instance-memory, memory, log-lines, bundles, bundle-bytes, checkpoint-bytes and uploads.
        #[arg(required = true, value_name = "QUOTA=NUMBER", value_parser = quota)]
        quotas: Vec<(Quota, Option<u64>)>,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Grant a tenant access to HTTP origins, environment variables or Kafka brokers. User code gets an origin or a
    /// variable only if its bundle requests it. Only connectors can use brokers.
    #[command(
        after_help = "Examples:\n  millrace tenant allow acme http=https://api.example.com env=API_URL\n  millrace tenant allow acme http=private:http://prices.internal:8080\n  millrace tenant allow acme kafka=broker:9092"
    )]
    Allow {
        /// The tenant.
        name: String,
        /// http=ORIGIN, env=NAME or kafka=HOST:PORT. Connectors may use a grant without requesting it.
        #[arg(required = true, value_name = "KIND=WHAT", value_parser = grant)]
        what: Vec<Grant>,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Revoke grants of `millrace tenant allow`. This affects jobs that start from now on.
    Forbid {
        /// The tenant.
        name: String,
        /// http=ORIGIN, env=NAME or kafka=HOST:PORT.
        #[arg(required = true, value_name = "KIND=WHAT", value_parser = grant)]
        what: Vec<Grant>,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Show the resources that a tenant has used, by month and by job.
    Usage {
        /// The tenant; by default that of the token.
        name: Option<String>,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Remove a tenant and its tokens; it must have no bundles and no running jobs.
    Remove {
        /// The tenant.
        name: String,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
}

/// Access that a tenant's code can be granted.
#[derive(Debug, Clone)]
pub(crate) enum Grant {
    Http(String),
    Env(String),
    Kafka(String),
}

fn grant(text: &str) -> Result<Grant, String> {
    match text.split_once('=') {
        Some(("http", origin)) => {
            let origin: HttpGrant = origin.parse().map_err(|error: GrantError| error.to_string())?;
            Ok(Grant::Http(origin.to_string()))
        }
        Some(("env", name)) if !name.is_empty() => Ok(Grant::Env(name.to_owned())),
        Some(("kafka", broker)) => {
            let broker: BrokerAddress = broker.parse().map_err(|error: BrokerAddressError| error.to_string())?;
            Ok(Grant::Kafka(broker.to_string()))
        }
        _ => Err("write http=https://HOST, env=NAME or kafka=HOST:PORT".to_owned()),
    }
}

fn quota(text: &str) -> Result<(Quota, Option<u64>), String> {
    let (name, limit) = text.split_once('=').ok_or("write QUOTA=NUMBER, such as jobs=20")?;
    let quota = name.parse().map_err(|error: millrace_types::QuotaError| error.to_string())?;
    if limit == "none" {
        return Ok((quota, None));
    }
    if quota.is_bytes() {
        return Ok((quota, Some(parse_bytes(limit).map_err(|error| error.to_string())?)));
    }
    let limit = limit.parse().map_err(|_| format!("\"{limit}\" is neither a whole number nor `none`"))?;
    Ok((quota, Some(limit)))
}
