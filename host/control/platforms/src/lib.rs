//! The drivers that get TaskManagers: as processes on this machine, from Kubernetes and from YARN
//! (`docs/decisions/066-kubernetes.md`, `067-yarn.md`).
//!
//! The ResourceManager decides which workers should exist; a driver only follows orders,
//! and reports what the platform says.

mod answer;
pub mod kubernetes;
pub mod processes;
pub mod yarn;
