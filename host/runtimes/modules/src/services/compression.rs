use millrace::Result;
use serde::Deserialize;
use serde_json::Value;

#[derive(Deserialize)]
pub enum Request {}

pub fn answer(request: Request) -> Result<Value> {
    match request {}
}
