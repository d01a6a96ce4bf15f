//! Tests a connector's guarantees: runs it again and again, and kills it at another call each time.

mod run;
mod sink;
mod source;

pub use run::CheckOptions;
pub use sink::check_sink;
pub use source::check_source;
