//! The source and the sink `mqtt`. Version 3.1.1 is never chosen by itself: it cannot raise the number of unacknowledged
//! messages, so with a broker's defaults a client that acknowledges at checkpoints is slow, and the broker drops messages.

mod filters;
mod packet;
mod publisher;
mod session;
mod subscriber;
mod subscription;

pub use publisher::Publisher;
pub use subscriber::Subscriber;
