//! The source and the sink `mqtt`, for version 5. Version 3.1.1 cannot raise the number of unacknowledged messages, so a
//! client that acknowledges at checkpoints would stall, and brokers would drop messages.

mod packet;
mod publisher;
mod session;
mod subscriber;
mod subscription;

pub use publisher::Publisher;
pub use subscriber::Subscriber;
