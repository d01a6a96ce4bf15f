//! Tells a handler that changes something when to stop waiting. Such a handler is not dropped when its client leaves.

use tokio::sync::watch;

/// An extension of each request that the leader handles.
#[derive(Clone)]
pub(crate) struct Patience {
    client: watch::Receiver<()>,
    stopping: watch::Receiver<bool>,
}

/// Must be held for as long as the client waits for the response.
pub(crate) struct WaitingClient {
    _sender: watch::Sender<()>,
}

impl Patience {
    pub(crate) fn new(stopping: watch::Receiver<bool>) -> (Self, WaitingClient) {
        let (sender, client) = watch::channel(());
        (Self { client, stopping }, WaitingClient { _sender: sender })
    }

    /// Waits until the client has left, or the server is stopping.
    pub(crate) async fn ended(mut self) {
        tokio::select! {
            _ = self.client.changed() => {}
            _ = self.stopping.wait_for(|stopping| *stopping) => {}
        }
    }
}
