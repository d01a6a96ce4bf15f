//! The routes for hosted customers and their operator, with the roles that the manual gives them.

use millrace_types::Role;

const VIEWER: Option<Role> = Some(Role::Viewer);
const OPERATOR: Option<Role> = Some(Role::Operator);
const DEVELOPER: Option<Role> = Some(Role::Developer);
const ADMIN: Option<Role> = Some(Role::Admin);

/// Method, path and lowest role; `None`: everybody.
pub(crate) const ROUTES: [(&str, &str, Option<Role>); 40] = [
    ("GET", "/deployments/{deployment}/versions", VIEWER),
    ("POST", "/deployments/{deployment}", DEVELOPER),
    ("DELETE", "/deployments/{deployment}", DEVELOPER),
    ("POST", "/deployments/{deployment}/rollback", DEVELOPER),
    ("POST", "/deployments/{deployment}/pause", OPERATOR),
    ("POST", "/deployments/{deployment}/resume", OPERATOR),
    ("GET", "/streams", VIEWER),
    ("GET", "/streams/{stream}", VIEWER),
    ("POST", "/streams/{stream}", OPERATOR),
    ("PATCH", "/streams/{stream}", DEVELOPER),
    ("DELETE", "/streams/{stream}", DEVELOPER),
    ("GET", "/files", VIEWER),
    ("GET", "/files/{path}", VIEWER),
    ("PUT", "/files/{path}", DEVELOPER),
    ("DELETE", "/files/{path}", DEVELOPER),
    ("GET", "/secrets", VIEWER),
    ("PUT", "/secrets/{secret}", DEVELOPER),
    ("DELETE", "/secrets/{secret}", DEVELOPER),
    ("GET", "/savepoints", VIEWER),
    ("POST", "/savepoints", DEVELOPER),
    ("GET", "/savepoints/{savepointid}", DEVELOPER),
    ("DELETE", "/savepoints/{savepointid}", DEVELOPER),
    ("GET", "/alerts", VIEWER),
    ("PUT", "/alerts/webhook", DEVELOPER),
    ("DELETE", "/alerts/webhook", DEVELOPER),
    ("POST", "/alerts/test", DEVELOPER),
    ("GET", "/quotas", VIEWER),
    ("GET", "/tenants/{tenant}/usage.csv", VIEWER),
    ("DELETE", "/tokens", DEVELOPER),
    ("PATCH", "/tenants/{tenant}", ADMIN),
    ("DELETE", "/tenants/{tenant}/usage", ADMIN),
    ("GET", "/runtimes", VIEWER),
    ("POST", "/runtimes/{language}", ADMIN),
    ("GET", "/cluster/jobs", ADMIN),
    ("GET", "/cluster/failures", ADMIN),
    ("GET", "/cluster/usage", ADMIN),
    ("GET", "/cluster/usage.csv", ADMIN),
    ("GET", "/session/provider", None),
    ("POST", "/session/provider", None),
    ("POST", "/session/code", None),
];
