//! Random numbers that depend only on their seed: SplitMix64.

pub struct Random(u64);

impl Random {
    /// Returns the generator for one value of a table.
    pub fn new(row: u64, column_seed: u64) -> Self {
        Self(Self(row).bits() ^ column_seed)
    }

    pub fn seed_of(name: &str) -> u64 {
        name.bytes().fold(0, |seed, byte| Self(seed ^ u64::from(byte)).bits())
    }

    pub fn bits(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// Returns a number from 0 to below 1.
    pub fn fraction(&mut self) -> f64 {
        (self.bits() >> 11) as f64 / (1u64 << 53) as f64
    }

    /// Both bounds are included.
    pub fn between(&mut self, least: i128, greatest: i128) -> i128 {
        let count = greatest.abs_diff(least).saturating_add(1);
        least.wrapping_add_unsigned(match u32::try_from(count) {
            Ok(count) => (self.bits() % u64::from(count)).into(),
            Err(_) => (u128::from(self.bits()) << 64 | u128::from(self.bits())) % count,
        })
    }
}
