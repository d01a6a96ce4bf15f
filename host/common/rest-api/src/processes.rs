//! The processes of a cluster: their options and logs, and Flink's endpoints for JVMs.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An option and its value, in `GET /jobmanager/config` and `GET /jobs/:jobid/jobmanager/config`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ConfigEntry {
    /// Its name.
    pub key: String,
    /// Its value; `******` if it is secret.
    pub value: String,
}

/// `GET /jobmanager/environment`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EnvironmentInfo {
    /// The Millrace binary. Flink describes its JVM here.
    pub jvm: JvmInfo,
    /// Present for Flink compatibility; always empty.
    pub classpath: Vec<String>,
}

/// The Millrace binary. Flink describes its JVM here.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct JvmInfo {
    /// Millrace's version.
    pub version: String,
    /// The CPU architecture.
    pub arch: String,
    /// Present for Flink compatibility; always empty.
    pub options: Vec<String>,
}

/// `GET /jobmanager/logs` and `GET /taskmanagers/:taskmanagerid/logs`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogList {
    /// The logs.
    pub logs: Vec<LogInfo>,
}

/// A log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogInfo {
    /// The name used to request the log.
    pub name: String,
    /// Its size, in bytes.
    pub size: u64,
    /// When it was last written to, in milliseconds since 1970. For a TaskManager: when its last heartbeat arrived.
    pub mtime: i64,
}

/// `GET /jobmanager/thread-dump` and `GET /taskmanagers/:taskmanagerid/thread-dump`. Empty: there is no JVM.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ThreadDump {
    /// Always empty.
    pub thread_infos: Vec<ThreadInfo>,
}

/// A thread.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ThreadInfo {
    /// Its name.
    pub thread_name: String,
    /// Its stack trace.
    pub stringified_thread_info: String,
}

/// `GET /datasets`: results kept for later jobs, which Millrace does not support.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DataSets {
    /// Always empty.
    pub data_sets: Vec<serde_json::Value>,
}

/// `GET /jobmanager/profiler` and `GET /taskmanagers/:taskmanagerid/profiler`: profiles of a JVM. Empty: there is no
/// JVM.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProfileList {
    /// Always empty.
    pub profiling_list: Vec<serde_json::Value>,
}

/// `GET /jobs/:jobid/jobmanager/log-url` and `GET /jobs/:jobid/taskmanagers/:taskmanagerid/log-url`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogUrl {
    /// Path of the log on the same server.
    pub url: String,
}

/// Body of `PATCH /jobs/:jobid/clientHeartbeat`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct ClientHeartbeat {
    /// When Flink would consider the client gone, in milliseconds since 1970. Ignored: a job does not end with its
    /// client.
    pub expired_timestamp: i64,
}
