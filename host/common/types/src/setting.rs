//! Options that are declared by the code that uses them. The binary lists, validates and applies them generically.

use std::collections::BTreeMap;

use crate::quota::Quota;

/// An option of a process that sets a field of `T`.
#[derive(Debug)]
pub struct Setting<T> {
    pub key: &'static str,
    /// Default value; empty: not set.
    pub default: &'static str,
    pub description: &'static str,
    pub setter: Setter<T>,
}

/// The kind of an option's value, with the function that stores it.
#[derive(Debug)]
pub enum Setter<T> {
    /// `None`: the option is not set.
    Flag(fn(&mut T, Option<bool>)),
    Count(fn(&mut T, u32)),
    /// An amount of memory, in bytes.
    Memory(fn(&mut T, u64)),
    /// A duration, in milliseconds.
    Duration(fn(&mut T, u64)),
    /// Like `Duration`, but a bare number means seconds.
    Seconds(fn(&mut T, u64)),
    Text(fn(&mut T, String)),
    /// An `http` or `https` URL; `None`: the option is not set.
    Url(fn(&mut T, Option<String>)),
    /// A comma-separated list of `QUOTA=LIMIT`.
    Quotas(fn(&mut T, BTreeMap<Quota, Option<u64>>)),
}
