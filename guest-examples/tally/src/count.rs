//! The counting function of each release. The releases share a state.

use millrace::prelude::*;

use crate::Numbered;

/// The output record for one number.
#[derive(Clone, Debug, PartialEq, Data)]
pub struct Seen {
    pub number: u64,
    pub count: u64,
    pub read_by: u32,
    pub counted_by: u32,
}

impl Seen {
    fn new(read: &Numbered, count: u64, counted_by: u32) -> Self {
        Self { number: read.number, count, read_by: read.release, counted_by }
    }
}

/// Accumulators that show the job's progress.
pub struct Figures {
    counted: LongCounter,
    largest: DoubleMaximum,
}

impl Figures {
    fn open(states: &mut States) -> Result<Self> {
        Ok(Self { counted: states.accumulator("counted")?, largest: states.accumulator("largest")? })
    }

    fn add(&self, read: &Numbered) {
        self.counted.add(1);
        self.largest.add(read.number as f64);
    }
}

mod first {
    use millrace::prelude::*;

    /// The state of a class.
    #[derive(Clone, Debug, PartialEq, Data)]
    pub struct Class {
        pub count: u64,
    }
}

mod second {
    use millrace::prelude::*;

    /// The state of a class, with the release that counted last.
    #[derive(Clone, Debug, PartialEq, Data)]
    pub struct Class {
        pub count: u64,
        #[data(default)]
        pub last: u32,
    }
}

/// Counts the numbers of each class.
pub struct Tally {
    pub release: u32,
}

impl KeyedProcessFunction<u64, Numbered> for Tally {
    type Output = Seen;
    type States = (ValueState<first::Class>, Figures);

    fn open(&self, states: &mut States) -> Result<Self::States> {
        Ok((states.value("class")?, Figures::open(states)?))
    }

    fn process(&self, states: &Self::States, read: Numbered, ctx: &mut KeyedContext<u64, Seen>) -> Result<()> {
        let (class, figures) = states;
        figures.add(&read);
        let count = class.modify(|class| {
            let count = class.as_ref().map_or(0, |class| class.count) + 1;
            *class = Some(first::Class { count });
            count
        });
        ctx.collect(Seen::new(&read, count, self.release));
        Ok(())
    }
}

/// Counts, and stores which release counted last.
pub struct TallySince {
    pub release: u32,
}

impl KeyedProcessFunction<u64, Numbered> for TallySince {
    type Output = Seen;
    type States = (ValueState<second::Class>, Figures);

    fn open(&self, states: &mut States) -> Result<Self::States> {
        Ok((states.value("class")?, Figures::open(states)?))
    }

    fn process(&self, states: &Self::States, read: Numbered, ctx: &mut KeyedContext<u64, Seen>) -> Result<()> {
        let (class, figures) = states;
        figures.add(&read);
        let count = class.modify(|class| {
            let count = class.as_ref().map_or(0, |class| class.count) + 1;
            *class = Some(second::Class { count, last: self.release });
            count
        });
        ctx.collect(Seen::new(&read, count, self.release));
        Ok(())
    }
}

/// Counts in a state whose type is incompatible with the other releases.
pub struct TallyText {
    pub release: u32,
}

impl KeyedProcessFunction<u64, Numbered> for TallyText {
    type Output = Seen;
    type States = ValueState<String>;

    fn open(&self, states: &mut States) -> Result<Self::States> {
        states.value("class")
    }

    fn process(&self, class: &Self::States, read: Numbered, ctx: &mut KeyedContext<u64, Seen>) -> Result<()> {
        let count = class.modify(|class| {
            let count = class.as_ref().and_then(|text| text.parse().ok()).unwrap_or(0u64) + 1;
            *class = Some(count.to_string());
            count
        });
        ctx.collect(Seen::new(&read, count, self.release));
        Ok(())
    }
}
