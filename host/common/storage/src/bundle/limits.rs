//! Limits on the size of bundles.

/// The default of `rest.upload.size-max`.
const SIZE_DEFAULT_BYTES: u64 = 128 * 1024 * 1024;

/// The highest effective value of that option. A TaskManager fetches no larger component.
const SIZE_CEILING_BYTES: u64 = 1024 * 1024 * 1024;

/// Limits on the size of a bundle and its content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BundleLimits {
    /// Maximum size of the uploaded bundle, in bytes.
    pub bundle_bytes_max: u64,
    /// Maximum number of files and folders.
    pub entries_max: usize,
    /// Maximum size of one inflated file, and of a component with its files, in bytes.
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
        Self::for_upload_size(SIZE_DEFAULT_BYTES)
    }
}

impl BundleLimits {
    /// Returns the limits that follow from `rest.upload.size-max`. A low value restricts only the packed size.
    pub fn for_upload_size(bytes_max: u64) -> Self {
        let entry_bytes_max = bytes_max.clamp(SIZE_DEFAULT_BYTES, SIZE_CEILING_BYTES);
        Self {
            bundle_bytes_max: bytes_max.min(SIZE_CEILING_BYTES),
            entries_max: 100_000,
            entry_bytes_max,
            uncompressed_bytes_max: 2 * entry_bytes_max,
            compression_ratio_max: 100,
            ratio_free_bytes: 1024 * 1024,
            path_bytes_max: 255,
        }
    }

    /// Returns the highest limits that a cluster can have. They apply to local files and to bundles that are stored already.
    pub fn highest() -> Self {
        Self::for_upload_size(SIZE_CEILING_BYTES)
    }

    /// Returns the maximum inflated size for this compressed size.
    pub(super) fn inflated_bytes_max(&self, compressed_bytes: u64) -> u64 {
        compressed_bytes.saturating_mul(self.compression_ratio_max).max(self.ratio_free_bytes)
    }
}
