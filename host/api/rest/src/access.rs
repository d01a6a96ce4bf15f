//! `/session`, `/tokens` and `/tenants`: Millrace extensions.

mod session;
pub(crate) mod tenants;
mod tokens;

use aide::axum::ApiRouter;

use crate::state::RestState;

pub(crate) fn routes() -> ApiRouter<RestState> {
    session::routes().merge(tokens::routes()).merge(tenants::routes())
}
