//! Large clusters on one machine (`just acceptance scale`). The tests check rows and counts, and print CPU time and
//! memory. They have their full size only with `MILLRACE_ACCEPTANCE`, and run one at a time.

mod business;
pub(crate) mod customers;
mod limits;
mod size;
mod storage_requests;
mod task_managers;
mod tenants;
mod watermarks;
