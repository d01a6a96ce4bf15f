//! Options of TCP sockets.

use std::io;
use std::os::fd::AsFd;
use std::time::Duration;

/// Makes Linux close a connection whose peer has accepted none of the pending data for this long. Does nothing elsewhere.
///
/// # Errors
/// If the socket is not a TCP socket.
#[cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "only Linux has this option"))]
pub fn set_user_timeout(socket: &impl AsFd, timeout: Duration) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if crate::system::is_linux() {
        socket2::SockRef::from(socket).set_tcp_user_timeout(Some(timeout))?;
    }
    Ok(())
}
