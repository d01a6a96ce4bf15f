//! What a story with Kafka adds to the plan.

use std::fmt;

use rand::RngExt;
use rand::rngs::StdRng;

/// The topics and the options of all jobs of a story.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KafkaPlan {
    /// Number of partitions that the input begins with.
    pub partitions: u32,
    /// The sink's option `lost`.
    pub lost: &'static str,
    /// The source's option `missing`.
    pub missing: &'static str,
    /// Whether transactions time out within seconds.
    pub has_short_timeout: bool,
}

/// What happens to the topics or their broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OwnerStep {
    AddPartition,
    /// Deletes the input. Creates it again when a running job has noticed.
    Delete,
    /// Deletes the input and creates it again at once.
    MakeAnew,
    Compact,
    RestartBroker,
    /// Suspends the cluster until its open transactions have timed out.
    TimeOut,
}

impl KafkaPlan {
    pub fn draw(random: &mut StdRng, has_short_timeout: bool) -> Self {
        Self {
            partitions: random.random_range(1..=4),
            lost: ["fail", "log", "rewrite"][random.random_range(0..3)],
            missing: if random.random_ratio(1, 3) { "fail" } else { "earliest" },
            has_short_timeout,
        }
    }
}

impl OwnerStep {
    /// How often each step follows a user's step, in percent.
    pub const WEIGHTS: [(Self, u32); 6] = [
        (Self::AddPartition, 8),
        (Self::Delete, 2),
        (Self::MakeAnew, 3),
        (Self::Compact, 5),
        (Self::RestartBroker, 1),
        (Self::TimeOut, 2),
    ];

    /// Draws what follows a user's step. A timeout matters most after a cancel, which may leave transactions open.
    pub fn draw(random: &mut StdRng, is_after_cancel: bool) -> Option<Self> {
        if is_after_cancel && random.random_ratio(1, 3) {
            return Some(Self::TimeOut);
        }
        let mut drawn = random.random_range(0..100);
        for (step, weight) in Self::WEIGHTS {
            if drawn < weight {
                return Some(step);
            }
            drawn -= weight;
        }
        None
    }
}

impl fmt::Display for KafkaPlan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { partitions, lost, missing, .. } = self;
        write!(f, "Kafka, partitions={partitions}, lost={lost}, missing={missing}")
    }
}

impl fmt::Display for OwnerStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::AddPartition => "add a partition",
            Self::Delete => "delete the input, and create it when the job has noticed",
            Self::MakeAnew => "delete the input and create it at once",
            Self::Compact => "compact the input",
            Self::RestartBroker => "kill the broker and start it again",
            Self::TimeOut => "let open transactions time out",
        })
    }
}
