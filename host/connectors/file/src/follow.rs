//! Plans the splits of local text, which may grow, be rotated and be corrected. A file is known by its content.

pub mod candidate;
pub mod corrected;
pub mod known;
pub mod locate;
pub mod monitor;
pub mod moved;
pub mod originals;
pub mod planning;
pub mod revision;
pub mod scan;
