//! Ports for servers that must know their address before they listen, or keep it after a restart.
//!
//! The ports are below the ephemeral range, so the kernel assigns none of them while its server is down. All test
//! processes take them in turn from one counter, so a port comes again only after all others.

use std::fs::File;
use std::net::{Ipv4Addr, TcpListener};
use std::ops::Range;
use std::os::unix::fs::FileExt;

use anyhow::{Context, Result};

use crate::paths;

/// Linux assigns ephemeral ports from 32,768 on.
const PORTS: Range<u16> = 12_000..32_000;

/// Returns a free local port that no other test has.
pub fn free_port() -> Result<u16> {
    let path = paths::shared("port");
    let counter = File::options().read(true).write(true).create(true).truncate(false).open(&path);
    let counter = counter.with_context(|| format!("cannot open {}", path.display()))?;
    counter.lock()?;
    // A new file is empty, and reads as 0.
    let mut last = [0; 2];
    counter.read_at(&mut last, 0)?;
    let next = u16::from_le_bytes(last).saturating_add(1).clamp(PORTS.start, PORTS.end);
    let is_free = |port: &u16| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok();
    let port = (next..PORTS.end).chain(PORTS.start..next).find(is_free).context("no port is free")?;
    counter.write_all_at(&port.to_le_bytes(), 0)?;
    Ok(port)
}

/// Returns the address of a free port.
pub fn free_address() -> Result<String> {
    Ok(format!("{}:{}", Ipv4Addr::LOCALHOST, free_port()?))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn no_port_is_chosen_twice_and_none_that_is_taken() {
        let taken: Vec<TcpListener> =
            (0..9).map(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, free_port().unwrap())).unwrap()).collect();
        let taken: BTreeSet<u16> = taken.iter().map(|listener| listener.local_addr().unwrap().port()).collect();
        let choosers: Vec<_> = (0..3).map(|_| std::thread::spawn(|| [(); 33].map(|()| free_port().unwrap()))).collect();
        let chosen: BTreeSet<u16> = choosers.into_iter().flat_map(|chooser| chooser.join().unwrap()).collect();
        assert_eq!((taken.len(), chosen.len()), (9, 99));
        assert!(chosen.is_disjoint(&taken) && chosen.iter().all(|port| PORTS.contains(port)));
    }
}
