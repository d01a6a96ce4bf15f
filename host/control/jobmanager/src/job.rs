//! Records and live data of jobs, and the settings of a run.

pub(crate) mod archive;
pub(crate) mod autoscaling;
pub(crate) mod declared_name;
pub(crate) mod dropped_inputs;
pub(crate) mod failed_record_options;
pub(crate) mod failed_record_store;
pub(crate) mod interface;
pub(crate) mod job_spec;
pub(crate) mod named_job_slots;
pub(crate) mod operations;
pub(crate) mod registry;
pub(crate) mod results;
pub(crate) mod run_settings;
pub(crate) mod runtime_mode;
pub(crate) mod slot_claim;
pub(crate) mod starved_timers;
pub(crate) mod stream_names;
pub(crate) mod unready_jobs;
pub(crate) mod views;
