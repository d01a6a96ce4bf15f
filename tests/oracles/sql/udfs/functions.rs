//! The functions of `user_functions.py` in Rust.

use std::collections::BTreeMap;

use millrace::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
struct Sample {
    big: i64,
    price: Option<String>,
    ratios: Vec<Option<f64>>,
    label: String,
    flag: bool,
    born: String,
    clock: String,
    nanos: String,
    instant: String,
    blobs: BTreeMap<i64, Option<Vec<u8>>>,
}

#[millrace::application]
pub fn functions(env: &Environment, _args: &Args) -> Result<()> {
    env.scalar_function("step", |sample: Option<Sample>| Ok(sample.map(|it| Sample { big: it.big + 1, ..it })))?;
    env.scalar_function("parse", |text: String| Ok(text.parse::<i64>()?))?;
    env.table_function("words", |line: String| Ok(Vec::from_iter(line.split_whitespace().map(String::from).zip(0..))))
}
