//! TaskManagers: how they are started, reached and commanded, and which slots they offer.

pub(crate) mod driver;
pub(crate) mod gateway;
pub(crate) mod notes;
pub(crate) mod resource_manager;
pub(crate) mod router;
mod task_failures;
pub(crate) mod task_managers;
