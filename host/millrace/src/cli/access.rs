//! The arguments of `millrace login`, `logout`, `token`, `tenant` and `certs`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use millrace_types::{GrantError, Quota, Role, parse_duration_ms, parse_quota};

use super::ClusterArgs;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  millrace login production -m jm-1.example:8081     prompt for a token
  millrace login                                     list the saved clusters
  millrace login staging                             switch to a saved cluster

A login at a JobManager also saves the other members of its group, and commands try them when it is
down. Log in again after the members have changed. A login at a proxy saves only that address.")]
pub(crate) struct Login {
    /// A local name to save the cluster under.
    pub(crate) name: Option<String>,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:
  millrace certs certs --host jm-1.example --host jm-2.example
  millrace jobmanager --listen 0.0.0.0:8081 -D security.ssl.rest.enabled=true -D \
security.ssl.rest.keystore=certs/rest \\
    -D security.ssl.internal.enabled=true -D security.ssl.internal.keystore=certs/internal
  millrace login production -m https://jm-1.example:8081 --certificate-authority certs/rest/ca.crt

Rerun the command to renew the certificates with the same CAs and host names; --host adds a name. To remove names, \
delete rest/tls.crt first. Processes reload certificates without a restart.")]
pub(crate) struct Certs {
    /// The output directory. Copy its subdirectories `rest` and `internal` to each machine. Keep `authorities` private:
    /// it holds the CA keys that sign new certificates.
    #[arg(value_name = "DIR")]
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
    /// The name that the cluster was saved under.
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
    /// Create a token and print it. The token cannot be shown again.
    #[command(
        after_help = "Examples:\n  MILLRACE_TOKEN=$(millrace token create --tenant acme --role developer --expires-in 90d)\n  millrace token create --stream orders"
    )]
    Create {
        /// The token's role: viewer, operator, developer or admin.
        #[arg(long, required_unless_present = "stream")]
        role: Option<Role>,
        /// Create a token that can only append to this stream, instead of a token with a role.
        #[arg(long, value_name = "NAME", conflicts_with = "role")]
        stream: Option<String>,
        /// A description of the token's purpose.
        #[arg(long, default_value = "")]
        name: String,
        /// The token's lifetime, such as 12h or 90d. By default, a token is valid until it is revoked.
        #[arg(long, value_name = "DURATION", value_parser = parse_duration_ms)]
        expires_in: Option<u64>,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// List the tenant's tokens and who created them.
    List {
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Revoke tokens with immediate effect.
    #[command(
        after_help = "Examples:\n  millrace token revoke --cascade 5f2a90c1d07b3e44\n  millrace token revoke --created-by user:ada"
    )]
    Revoke {
        /// The token's id, as shown by `millrace token list`.
        #[arg(required_unless_present = "created_by")]
        id: Option<String>,
        /// Also revoke all tokens that were created with this token, directly or indirectly.
        #[arg(long)]
        cascade: bool,
        /// Revoke all tokens created by a token (token:ID) or by an OIDC user (user:SUBJECT).
        #[arg(long, value_name = "WHO", conflicts_with_all = ["id", "cascade"])]
        created_by: Option<String>,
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
    /// Add a tenant, optionally with quotas.
    Add {
        /// The tenant's name: at most 40 lower-case letters, digits and '-', starting with a letter.
        name: String,
        #[arg(value_name = "QUOTA=NUMBER", value_parser = parse_quota, help = quota_help())]
        quotas: Vec<(Quota, Option<u64>)>,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// List tenants with their quotas and grants, including removed tenants that still have data or usage records.
    List {
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Show a tenant's quotas and grants.
    Show(NamedTenant),
    /// Change the quotas of a tenant.
    #[command(
        after_help = "Examples:\n  millrace tenant quota acme jobs=20 slots=8 memory=4gb\n  millrace tenant quota acme jobs=none"
    )]
    Quota {
        /// The tenant's name.
        name: String,
        #[arg(required = true, value_name = "QUOTA=NUMBER", value_parser = parse_quota, help = quota_help())]
        quotas: Vec<(Quota, Option<u64>)>,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Grant a tenant access to HTTP origins, environment variables, or connector endpoints such as Kafka brokers. User
    /// code can use an origin or variable only if its bundle also requests it. Other endpoints are available only to
    /// connectors.
    #[command(
        after_help = "Examples:\n  millrace tenant allow acme http=https://api.example.com env=API_URL\n  millrace tenant allow acme http=private:http://prices.internal:8080\n  millrace tenant allow acme kafka=broker:9092"
    )]
    Allow {
        /// The tenant's name.
        name: String,
        /// The grants to add: http=ORIGIN, env=NAME, or CONNECTOR=HOST:PORT such as kafka=broker:9092. Connectors can
        /// use a grant even if the bundle does not request it.
        #[arg(required = true, value_name = "KIND=WHAT", value_parser = grant)]
        what: Vec<Grant>,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Revoke grants added with `millrace tenant allow`. Takes effect the next time each job starts.
    Forbid {
        /// The tenant's name.
        name: String,
        /// The grants to revoke: http=ORIGIN, env=NAME or CONNECTOR=HOST:PORT.
        #[arg(required = true, value_name = "KIND=WHAT", value_parser = grant)]
        what: Vec<Grant>,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Show the resources that a tenant has used, by month and by job.
    Usage {
        /// The tenant's name. Defaults to the tenant that your token belongs to.
        name: Option<String>,
        /// Show the last 62 days, by day and by job name.
        #[arg(long)]
        days: bool,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Suspend a tenant: reject its tokens and stop its jobs with savepoints. Its data is kept.
    Suspend(NamedTenant),
    /// Resume a suspended tenant, so that its tokens work again.
    Resume {
        /// The tenant's name.
        name: String,
        /// Also resume the named jobs that the suspension stopped.
        #[arg(long)]
        jobs: bool,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Remove a tenant with its tokens, secrets, catalog, quotas and grants. The tenant must have no bundles, tables or
    /// running jobs. Its files, streams, savepoints, checkpoints and usage records are kept.
    Remove(NamedTenant),
    /// Cancel a tenant's jobs, remove the tenant, and delete all its data except usage records. Also works on a tenant
    /// that was already removed.
    Purge(NamedTenant),
    /// Delete the usage records of removed tenants with this name.
    ForgetUsage(NamedTenant),
}

/// The arguments of an action that needs only a tenant.
#[derive(Debug, Args)]
pub(crate) struct NamedTenant {
    /// The tenant's name.
    pub(crate) name: String,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

/// Access that a tenant's code can be granted, spelt as the REST API lists it.
#[derive(Debug, Clone)]
pub(crate) enum Grant {
    Http(String),
    Env(String),
    Kafka(String),
    Other(String),
}

fn grant(text: &str) -> Result<Grant, String> {
    let parsed = |text: &str| text.parse::<millrace_types::Grant>().map_err(|error: GrantError| error.to_string());
    let endpoint = match text.split_once('=') {
        Some(("env", name)) if !name.is_empty() => return Ok(Grant::Env(name.to_owned())),
        Some(("http", origin)) => Some(parsed(origin)?).filter(|origin| origin.is_http()),
        Some((scheme, address)) if scheme != "env" => Some(match address.strip_prefix("private:") {
            // Without a further colon, that is the name of a host.
            Some(address) if address.contains(':') => parsed(&format!("private:{scheme}://{address}"))?,
            _ => parsed(&format!("{scheme}://{address}"))?,
        }),
        _ => None,
    };
    match endpoint {
        Some(origin) if origin.is_http() => Ok(Grant::Http(origin.to_string())),
        Some(broker) if broker.scheme == "kafka" => Ok(Grant::Kafka(broker.authority())),
        Some(other) => Ok(Grant::Other(other.to_string())),
        None => {
            Err("write http=https://HOST, env=NAME, or CONNECTOR=HOST:PORT such as kafka=broker:9092 or tcp=redis:6379"
                .to_owned())
        }
    }
}

fn quota_help() -> String {
    let names = Quota::ALL.map(Quota::name).join(", ");
    format!("A quota and its limit; `none` removes the limit. Available quotas: {names}")
}
