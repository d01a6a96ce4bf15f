//! Limits on the size of bundles.

/// Limits on the size of a bundle and its content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BundleLimits {
    /// Maximum size of the uploaded bundle, in bytes.
    pub bundle_bytes_max: u64,
    /// Maximum number of files and folders.
    pub entries_max: usize,
    /// Maximum size of one inflated file, in bytes.
    pub entry_bytes_max: u64,
    /// Maximum size of all inflated files together, in bytes.
    pub uncompressed_bytes_max: u64,
    /// Maximum ratio of inflated to compressed size, for each file and for all files together.
    pub compression_ratio_max: u64,
    /// The ratio limit applies only above this inflated size in bytes, because small files compress well.
    pub ratio_free_bytes: u64,
    /// Maximum length of a path, in bytes.
    pub path_bytes_max: usize,
}

impl Default for BundleLimits {
    fn default() -> Self {
        Self {
            bundle_bytes_max: 128 * 1024 * 1024,
            entries_max: 512,
            entry_bytes_max: 128 * 1024 * 1024,
            uncompressed_bytes_max: 256 * 1024 * 1024,
            compression_ratio_max: 100,
            ratio_free_bytes: 1024 * 1024,
            path_bytes_max: 255,
        }
    }
}

impl BundleLimits {
    /// Returns the maximum inflated size for this compressed size.
    pub(super) fn inflated_bytes_max(&self, compressed_bytes: u64) -> u64 {
        compressed_bytes.saturating_mul(self.compression_ratio_max).max(self.ratio_free_bytes)
    }
}
