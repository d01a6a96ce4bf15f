//! The OIDs of built-in types in `pg_type`, which are the same on every server.

pub const BOOLEAN: u32 = 16;
pub const BYTEA: u32 = 17;
pub const BIGINT: u32 = 20;
pub const SMALLINT: u32 = 21;
pub const INTEGER: u32 = 23;
pub const TEXT: u32 = 25;
pub const OID: u32 = 26;
pub const REAL: u32 = 700;
pub const DOUBLE: u32 = 701;
pub const MONEY: u32 = 790;
pub const CHARACTER: u32 = 1042;
pub const VARCHAR: u32 = 1043;
pub const DATE: u32 = 1082;
pub const TIME: u32 = 1083;
pub const TIMESTAMP: u32 = 1114;
pub const TIMESTAMPTZ: u32 = 1184;
pub const INTERVAL: u32 = 1186;
pub const TIMETZ: u32 = 1266;
pub const BIT: u32 = 1560;
pub const VARBIT: u32 = 1562;
pub const NUMERIC: u32 = 1700;
pub const UUID: u32 = 2950;
