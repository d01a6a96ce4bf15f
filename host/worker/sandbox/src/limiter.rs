//! Limits the linear memory, the files in `/tmp` and the tables of an instance.
//!
//! A refused growth is not an error by itself, because the guest's allocator may cope with it. The limiter remembers
//! the refusal until the next call. If the guest aborts, the error names the refusal as the cause.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use millrace_types::{Quota, SandboxLimits, format_bytes};
use wasmtime::ResourceLimiter;

use crate::memory_budget::Charge;

/// Maximum number of core instances of a component.
pub(crate) const CORE_INSTANCES_MAX: u32 = 100;
/// Maximum number of linear memories of a component.
pub(crate) const MEMORIES_MAX: u32 = 16;
/// Maximum number of tables of a component.
pub(crate) const TABLES_MAX: u32 = 64;

/// A growth that was refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// All linear memories and `/tmp` together would have exceeded the limit.
    Memory { asked_bytes: u64, limit_bytes: u64 },
    /// A linear memory would have exceeded the maximum that its module declares.
    DeclaredMemory { asked_bytes: u64, declared_bytes: u64 },
    /// The memories of all instances of the tenant would have exceeded its quota.
    TenantMemory { asked_bytes: u64, limit_bytes: u64 },
    /// All tables together would have exceeded the limit.
    Table { asked_elements: u64, limit_elements: u64 },
    /// The files in `/tmp` would have exceeded their share of the memory limit.
    TmpBytes { limit_bytes: u64 },
    /// `/tmp` would have had too many files and directories.
    TmpEntries { limit: u64 },
}

impl Refusal {
    /// Describes the refusal in a sentence.
    pub(crate) fn message(self) -> String {
        match self {
            Self::Memory { asked_bytes, limit_bytes } => format!(
                "asked for {asked_bytes} bytes ({}) of linear memory, limit {limit_bytes} ({}) (the lowest of \
                 limits.memory in millrace.toml, taskmanager.sandbox.memory and the tenant's quota instance-memory)",
                format_bytes(asked_bytes),
                format_bytes(limit_bytes)
            ),
            Self::DeclaredMemory { asked_bytes, declared_bytes } => format!(
                "asked for {asked_bytes} bytes ({}) of linear memory, but the component itself declares at most \
                 {declared_bytes} ({})",
                format_bytes(asked_bytes),
                format_bytes(declared_bytes)
            ),
            Self::TenantMemory { asked_bytes, limit_bytes } => format!(
                "asked for memory that would bring the tenant's total on this TaskManager to {}; its quota {} is {}",
                format_bytes(asked_bytes),
                Quota::Memory,
                format_bytes(limit_bytes)
            ),
            Self::Table { asked_elements, limit_elements } => {
                format!("asked for tables of {asked_elements} elements, limit {limit_elements}")
            }
            Self::TmpBytes { limit_bytes } => {
                format!("filled /tmp, which holds {} (a quarter of the memory limit)", format_bytes(limit_bytes))
            }
            Self::TmpEntries { limit } => {
                format!("filled /tmp, which holds {limit} files and directories whatever the memory limit")
            }
        }
    }
}

/// Counts and limits an instance's memory and tables.
#[derive(Debug)]
pub(crate) struct Limiter {
    account: Arc<MemoryAccount>,
    /// Size of the last admitted growth, in case it fails after all.
    last_growth_bytes: u64,
    /// Size of the garbage-collected heap. Wasmtime reports it only between calls, so the limiter follows it during one.
    pub gc_heap_bytes: usize,
    table_elements: u64,
    table_elements_max: u64,
    is_program: bool,
}

/// The memory of one instance, shared by its limiter and its `/tmp`. Dropping this returns it to the tenant's quota.
#[derive(Debug)]
pub(crate) struct MemoryAccount {
    /// Memory of all instances of the tenant, in bytes.
    tenant_bytes: Arc<AtomicU64>,
    tenant_bytes_max: u64,
    bytes: AtomicU64,
    pub bytes_max: u64,
    /// The same bytes, if the instance runs within a memory budget.
    charge: Mutex<Charge>,
    refusal: Mutex<Option<Refusal>>,
    usage: Arc<Usage>,
}

/// What a task learns about an instance together with its WASI programs.
#[derive(Debug, Default)]
struct Usage {
    memory_bytes: AtomicU64,
    /// The memory of the last program, until the next one starts. Tasks meter memory between calls, and would miss it.
    ended_program_bytes: AtomicU64,
    was_crowded_out: AtomicBool,
}

impl MemoryAccount {
    /// Takes more memory, if the instance's limit and the tenant's quota allow it.
    pub(crate) fn reserve(&self, growth: u64) -> Result<(), Refusal> {
        self.check_limit(growth)?;

        let of_tenant = self.tenant_bytes.fetch_add(growth, Ordering::Relaxed).saturating_add(growth);
        if of_tenant > self.tenant_bytes_max {
            self.tenant_bytes.fetch_sub(growth, Ordering::Relaxed);
            self.usage.was_crowded_out.store(true, Ordering::Relaxed);
            return Err(Refusal::TenantMemory { asked_bytes: of_tenant, limit_bytes: self.tenant_bytes_max });
        }

        self.bytes.fetch_add(growth, Ordering::Relaxed);
        self.usage.memory_bytes.fetch_add(growth, Ordering::Relaxed);
        self.charge().add(growth);
        Ok(())
    }

    fn charge(&self) -> MutexGuard<'_, Charge> {
        self.charge.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Charges the memory to the current work, instead of the work that has created the instance.
    pub(crate) fn move_to_current_work(&self) {
        let mut charge = self.charge();
        let bytes = charge.bytes();
        *charge = Charge::to_current_work();
        charge.add(bytes);
    }

    fn check_limit(&self, growth: u64) -> Result<(), Refusal> {
        let asked_bytes = self.bytes.load(Ordering::Relaxed).saturating_add(growth);
        if asked_bytes > self.bytes_max {
            return Err(Refusal::Memory { asked_bytes, limit_bytes: self.bytes_max });
        }
        Ok(())
    }

    pub(crate) fn release(&self, bytes: u64) {
        self.bytes.fetch_sub(bytes, Ordering::Relaxed);
        self.usage.memory_bytes.fetch_sub(bytes, Ordering::Relaxed);
        self.tenant_bytes.fetch_sub(bytes, Ordering::Relaxed);
        self.charge().remove(bytes);
    }

    /// Remembers a refusal, to explain a failure that may follow.
    pub(crate) fn remember(&self, refusal: Refusal) {
        *self.refusal.lock().unwrap_or_else(PoisonError::into_inner) = Some(refusal);
    }
}

impl Drop for MemoryAccount {
    fn drop(&mut self) {
        self.release(self.bytes.load(Ordering::Relaxed));
    }
}

impl Limiter {
    pub(crate) fn new(limits: &SandboxLimits, tenant_bytes: Arc<AtomicU64>) -> Self {
        Self::with_usage(limits, tenant_bytes, Arc::default())
    }

    fn with_usage(limits: &SandboxLimits, tenant_bytes: Arc<AtomicU64>, usage: Arc<Usage>) -> Self {
        let account = MemoryAccount {
            tenant_bytes,
            tenant_bytes_max: limits.tenant_memory_bytes_max,
            bytes: AtomicU64::new(0),
            bytes_max: limits.memory_bytes_max,
            charge: Mutex::new(Charge::to_current_work()),
            refusal: Mutex::default(),
            usage,
        };
        Self {
            account: Arc::new(account),
            last_growth_bytes: 0,
            gc_heap_bytes: 0,
            table_elements: 0,
            table_elements_max: u64::from(limits.table_elements_max),
            is_program: false,
        }
    }

    /// Returns the limiter of a program that this instance runs. The program has its own limits, within the tenant's quota.
    pub(crate) fn for_program(&self, limits: &SandboxLimits) -> Self {
        let usage = Arc::clone(&self.account.usage);
        usage.ended_program_bytes.store(0, Ordering::Relaxed);

        let mut limiter = Self::with_usage(limits, Arc::clone(&self.account.tenant_bytes), usage);
        limiter.is_program = true;
        limiter
    }

    pub(crate) fn account(&self) -> Arc<MemoryAccount> {
        Arc::clone(&self.account)
    }

    /// Returns the memory of the instance and its programs, in bytes.
    pub(crate) fn memory_bytes(&self) -> u64 {
        let usage = &self.account.usage;
        usage.memory_bytes.load(Ordering::Relaxed) + usage.ended_program_bytes.load(Ordering::Relaxed)
    }

    /// Returns whether there is room for a growth that only saves time. Memory is never given back, so a quarter of the
    /// instance's limit and half of the tenant's quota are kept for growth that is necessary.
    pub(crate) fn can_spare(&self, growth: u64) -> bool {
        let account = &self.account;
        let of_instance = account.bytes.load(Ordering::Relaxed).saturating_add(growth);
        let of_tenant = account.tenant_bytes.load(Ordering::Relaxed).saturating_add(growth);
        of_instance <= account.bytes_max / 4 * 3 && of_tenant <= account.tenant_bytes_max / 2
    }

    /// Returns whether the instance or one of its programs was ever refused memory that its own limit allows.
    pub(crate) fn was_crowded_out(&self) -> bool {
        self.account.usage.was_crowded_out.load(Ordering::Relaxed)
    }

    /// Returns the last growth that was refused since the previous call of this function.
    pub(crate) fn take_refusal(&mut self) -> Option<Refusal> {
        self.account.refusal.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    fn grow_memory(&mut self, current: usize, desired: usize, maximum: Option<usize>) -> Result<(), Refusal> {
        let growth = desired.saturating_sub(current) as u64;
        self.account.check_limit(growth)?;
        if let Some(declared) = maximum
            && desired > declared
        {
            return Err(Refusal::DeclaredMemory { asked_bytes: desired as u64, declared_bytes: declared as u64 });
        }

        self.account.reserve(growth)?;
        self.last_growth_bytes = growth;

        // Wasmtime does not say which memory grows, but the heap always at least doubles.
        if current > 0 && current == self.gc_heap_bytes && desired / 2 >= current {
            self.gc_heap_bytes = desired;
        }
        Ok(())
    }
}

impl Drop for Limiter {
    fn drop(&mut self) {
        if self.is_program {
            let bytes = self.account.bytes.load(Ordering::Relaxed);
            self.account.usage.ended_program_bytes.store(bytes, Ordering::Relaxed);
        }
    }
}

impl ResourceLimiter for Limiter {
    fn memory_growing(&mut self, current: usize, desired: usize, maximum: Option<usize>) -> wasmtime::Result<bool> {
        let outcome = self.grow_memory(current, desired, maximum);
        if let Err(refusal) = outcome {
            self.account.remember(refusal);
        }
        Ok(outcome.is_ok())
    }

    fn memory_grow_failed(&mut self, error: wasmtime::Error) -> wasmtime::Result<()> {
        // The limit allowed the growth, but the machine has no memory left.
        tracing::warn!(error = %error, "a linear memory could not grow though its limit allows it");
        self.account.usage.was_crowded_out.store(true, Ordering::Relaxed);
        let growth = std::mem::take(&mut self.last_growth_bytes);
        self.account.release(growth);
        Ok(())
    }

    fn table_growing(&mut self, current: usize, desired: usize, maximum: Option<usize>) -> wasmtime::Result<bool> {
        let asked = self.table_elements.saturating_add(desired.saturating_sub(current) as u64);
        if asked > self.table_elements_max {
            self.account.remember(Refusal::Table { asked_elements: asked, limit_elements: self.table_elements_max });
            return Ok(false);
        }
        if maximum.is_some_and(|maximum| desired > maximum) {
            return Ok(false);
        }
        self.table_elements = asked;
        Ok(true)
    }

    fn instances(&self) -> usize {
        CORE_INSTANCES_MAX as usize
    }

    fn tables(&self) -> usize {
        TABLES_MAX as usize
    }

    fn memories(&self) -> usize {
        MEMORIES_MAX as usize
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn memories_count_together_and_a_refusal_is_told_once() {
        let limits = SandboxLimits { memory_bytes_max: 300_000, ..SandboxLimits::default() };
        let mut limiter = Limiter::new(&limits, Arc::default());
        assert!(limiter.memory_growing(0, 131_072, None).unwrap());
        assert!(limiter.memory_growing(0, 131_072, None).unwrap());
        assert!(!limiter.memory_growing(131_072, 196_608, None).unwrap());
        assert_eq!(limiter.memory_bytes(), 262_144);
        let refusal = limiter.take_refusal().unwrap();
        assert_eq!(refusal, Refusal::Memory { asked_bytes: 327_680, limit_bytes: 300_000 });
        assert!(refusal.message().contains("asked for 327680 bytes"), "{}", refusal.message());
        assert_eq!(limiter.take_refusal(), None);
    }

    #[test]
    fn instances_of_a_tenant_share_its_quota() {
        let limits = SandboxLimits { tenant_memory_bytes_max: 200_000, ..SandboxLimits::default() };
        let all = Arc::default();
        let mut one = Limiter::new(&limits, Arc::clone(&all));
        let mut other = Limiter::new(&limits, all);
        assert!(one.memory_growing(0, 131_072, None).unwrap());
        assert!(!other.memory_growing(0, 131_072, None).unwrap());
        assert!(other.take_refusal().unwrap().message().contains("quota"));
        drop(one);
        assert!(other.memory_growing(0, 131_072, None).unwrap());
    }

    #[test]
    fn a_program_is_metered_after_its_end_but_returns_its_quota() {
        let limits = SandboxLimits { tenant_memory_bytes_max: 200_000, ..SandboxLimits::default() };
        let mut adapter = Limiter::new(&limits, Arc::default());
        assert!(adapter.memory_growing(0, 65_536, None).unwrap());

        for _ in 0..2 {
            let mut program = adapter.for_program(&limits);
            assert!(program.memory_growing(0, 131_072, None).unwrap());
            assert!(!program.memory_growing(131_072, 196_608, None).unwrap());
            assert_eq!(adapter.memory_bytes(), 196_608);
            drop(program);
            assert_eq!(adapter.memory_bytes(), 196_608);
        }
        assert!(adapter.was_crowded_out());
    }

    #[test]
    fn a_growth_that_fails_is_not_counted() {
        let mut limiter = Limiter::new(&SandboxLimits::default(), Arc::default());
        assert!(limiter.memory_growing(0, 65_536, None).unwrap());
        assert!(limiter.memory_growing(65_536, 131_072, None).unwrap());
        limiter.memory_grow_failed(wasmtime::Error::msg("no")).unwrap();
        assert_eq!(limiter.memory_bytes(), 65_536);
        assert!(!limiter.memory_growing(65_536, 131_072, Some(65_536)).unwrap());
        assert!(limiter.take_refusal().unwrap().message().contains("declares"));
    }
}
