//! The names of the properties that SASL uses. `sasl.jaas.config` is another way to write them.

pub const MECHANISM: &str = "sasl.mechanism";
pub const USERNAME: &str = "sasl.username";
pub const PASSWORD: &str = "sasl.password";
pub const TOKEN: &str = "sasl.oauthbearer.token";
pub const ENDPOINT: &str = "sasl.oauthbearer.token.endpoint.url";
pub const CLIENT_ID: &str = "sasl.oauthbearer.client.id";
pub const CLIENT_SECRET: &str = "sasl.oauthbearer.client.secret";
pub const SCOPE: &str = "sasl.oauthbearer.scope";
pub const EXTENSIONS: &str = "sasl.oauthbearer.extensions";
