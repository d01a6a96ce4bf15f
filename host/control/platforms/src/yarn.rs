//! A cluster as a YARN service: one component for the JobManager, and one for the TaskManagers.
//!
//! YARN replaces containers that end, on any node. What has to outlive them is in a [`ClusterFolder`] that all nodes
//! share.

mod driver;
mod folder;
mod services;
mod spec;

pub use driver::YarnDriver;
pub use folder::ClusterFolder;
pub use services::{Component, Container, Service, Services};
pub use spec::{JOB_MANAGER, ServiceOptions, TASK_MANAGER};
