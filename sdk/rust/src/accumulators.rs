//! Accumulators: figures that an operator reports to users, merged over its subtasks.
//!
//! The instance collects additions in memory and reports them once, at the end of each call. Adding is therefore as
//! cheap as adding to a plain variable, and discarding an instance loses nothing.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::rc::Rc;

use crate::error::{Error, Result};
use crate::host::{Addition, Host};

/// Maximum number of accumulators of an operator, as in `sdk/wit`.
const COUNT_MAX: usize = 32;
/// Maximum length of a name, in bytes.
const NAME_BYTES_MAX: usize = 100;

/// The additions to an accumulator.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Accumulated {
    /// The sum, which wraps around.
    LongCounter(i64),
    /// The sum.
    DoubleCounter(f64),
    /// The smallest number; infinity if there is none.
    DoubleMinimum(f64),
    /// The largest number; minus infinity if there is none.
    DoubleMaximum(f64),
    /// The sum and the count of the numbers.
    Average(f64, u64),
}

impl Accumulated {
    /// Merges two values in the same way as the host.
    #[cfg(not(target_arch = "wasm32"))]
    pub(crate) fn merged(self, later: Self) -> Self {
        match (self, later) {
            (Self::LongCounter(one), Self::LongCounter(other)) => Self::LongCounter(one.wrapping_add(other)),
            (Self::DoubleCounter(one), Self::DoubleCounter(other)) => Self::DoubleCounter(one + other),
            (Self::DoubleMinimum(one), Self::DoubleMinimum(other)) => Self::DoubleMinimum(one.min(other)),
            (Self::DoubleMaximum(one), Self::DoubleMaximum(other)) => Self::DoubleMaximum(one.max(other)),
            (Self::Average(sum, count), Self::Average(more, further)) => Self::Average(sum + more, count + further),
            _ => later,
        }
    }
}

mod kind {
    use super::Accumulated;

    /// Creates and resets an accumulator.
    pub trait Kind: Clone + 'static {
        /// The initial value.
        const NOTHING: Accumulated;
        fn new() -> Self;
        /// Returns the additions since the last call.
        fn take(&self) -> Accumulated;
    }
}

/// One of the kinds of accumulators: [`LongCounter`], [`DoubleCounter`], [`DoubleMinimum`], [`DoubleMaximum`] and
/// [`AverageAccumulator`].
pub trait Accumulator: kind::Kind {}

/// Declares an accumulator kind: its value type, its initial value, and its conversion to [`Accumulated`].
macro_rules! accumulator {
    ($(#[$doc:meta])* $name:ident($value:ty) = $nothing:expr, $told:expr) => {
        $(#[$doc])*
        #[derive(Debug, Clone)]
        pub struct $name(Rc<Cell<$value>>);

        impl kind::Kind for $name {
            const NOTHING: Accumulated = $told($nothing);

            fn new() -> Self {
                Self(Rc::new(Cell::new($nothing)))
            }

            fn take(&self) -> Accumulated {
                $told(self.0.replace($nothing))
            }
        }

        impl Accumulator for $name {}
    };
}

accumulator! {
    /// Adds up whole numbers, mostly counts. Flink's `LongCounter`.
    LongCounter(i64) = 0, Accumulated::LongCounter
}
accumulator! {
    /// Adds up numbers.
    DoubleCounter(f64) = 0.0, Accumulated::DoubleCounter
}
accumulator! {
    /// Keeps the smallest number.
    DoubleMinimum(f64) = f64::INFINITY, Accumulated::DoubleMinimum
}
accumulator! {
    /// Keeps the largest number.
    DoubleMaximum(f64) = f64::NEG_INFINITY, Accumulated::DoubleMaximum
}
accumulator! {
    /// Keeps the average of numbers.
    AverageAccumulator((f64, u64)) = (0.0, 0), average
}

const fn average((sum, count): (f64, u64)) -> Accumulated {
    Accumulated::Average(sum, count)
}

impl LongCounter {
    /// Adds a number; the sum wraps around.
    #[inline]
    pub fn add(&self, number: i64) {
        self.0.set(self.0.get().wrapping_add(number));
    }
}

impl DoubleCounter {
    /// Adds a number.
    #[inline]
    pub fn add(&self, number: f64) {
        self.0.set(self.0.get() + number);
    }
}

impl DoubleMinimum {
    /// Lowers the minimum if this number is smaller.
    #[inline]
    pub fn add(&self, number: f64) {
        self.0.set(self.0.get().min(number));
    }
}

impl DoubleMaximum {
    /// Raises the maximum if this number is larger.
    #[inline]
    pub fn add(&self, number: f64) {
        self.0.set(self.0.get().max(number));
    }
}

impl AverageAccumulator {
    /// Adds a number to the average.
    #[inline]
    pub fn add(&self, number: f64) {
        let (sum, count) = self.0.get();
        self.0.set((sum + number, count + 1));
    }

    /// Adds `count` numbers whose sum is `numbers`.
    #[doc(hidden)]
    pub fn add_many(&self, numbers: f64, count: u64) {
        let (sum, known) = self.0.get();
        self.0.set((sum + numbers, known + count));
    }
}

struct Known {
    node: u32,
    name: String,
    /// The accumulator, with its type erased.
    accumulator: Box<dyn Any>,
    take: Box<dyn Fn() -> Accumulated>,
    nothing: Accumulated,
    /// Whether the accumulator has yet to be reported to the host.
    is_new: bool,
}

/// The accumulators of an instance.
#[derive(Clone, Default)]
pub(crate) struct InstanceAccumulators(Rc<RefCell<Vec<Known>>>);

impl InstanceAccumulators {
    /// Returns the accumulators of one operator.
    pub fn of(&self, node: u32) -> Accumulators {
        Accumulators { node, all: self.clone() }
    }

    /// Reports the additions since the last call to the host.
    pub fn hand_over(&self, host: &dyn Host) {
        let mut all = self.0.borrow_mut();
        let additions = all.iter_mut().filter_map(|known| {
            let added = (known.take)();
            let is_new = std::mem::take(&mut known.is_new);
            (is_new || added != known.nothing).then_some(Addition { node: known.node, name: &known.name, added })
        });
        let additions: Vec<Addition<'_>> = additions.collect();
        if !additions.is_empty() {
            host.accumulate(&additions);
        }
    }
}

/// The accumulators of an operator.
#[derive(Clone, Default)]
pub(crate) struct Accumulators {
    node: u32,
    all: InstanceAccumulators,
}

impl Accumulators {
    /// Returns the accumulator of this name, and creates it if needed.
    pub fn get<A: Accumulator>(&self, name: &str) -> Result<A> {
        let mut all = self.all.0.borrow_mut();
        if let Some(known) = all.iter().find(|known| known.node == self.node && known.name == name) {
            let accumulator = known.accumulator.downcast_ref::<A>().cloned();
            let other =
                || Error::msg(format_args!("accumulator '{name}' is used as two kinds; give each its own name"));
            return accumulator.ok_or_else(other);
        }
        if !(1..=NAME_BYTES_MAX).contains(&name.len()) {
            let bytes = name.len();
            return Err(Error::msg(format_args!(
                "accumulator '{name}' has a name of {bytes} bytes: it may have 1 to {NAME_BYTES_MAX}"
            )));
        }
        if all.iter().filter(|known| known.node == self.node).count() >= COUNT_MAX {
            return Err(Error::msg(format_args!(
                "accumulator '{name}' exceeds the limit: an operator may have {COUNT_MAX}"
            )));
        }
        let accumulator = A::new();
        let taken = accumulator.clone();
        all.push(Known {
            node: self.node,
            name: name.to_owned(),
            accumulator: Box::new(accumulator.clone()),
            take: Box::new(move || taken.take()),
            nothing: A::NOTHING,
            is_new: true,
        });
        Ok(accumulator)
    }
}
