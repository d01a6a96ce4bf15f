//! The address on which a TaskManager listens for records, and the one that it announces to the others.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket};

use anyhow::{Context, Result, ensure};
use millrace_taskmanager::DataPlaneOptions;

use crate::config::{self, Configuration};
use crate::roles::machine;

/// Returns the options of the data plane, with both addresses.
pub(super) fn options(configuration: &Configuration) -> Result<DataPlaneOptions> {
    let listen = machine::address(configuration, config::DATA_ADDRESS, config::DATA_PORT);
    let stated = configuration.text(config::ADVERTISED_ADDRESS);
    if stated.is_empty() {
        let is_wildcard = ip_of(configuration.text(config::DATA_ADDRESS)).is_some_and(|ip| ip.is_unspecified());
        ensure!(
            !is_wildcard,
            "this TaskManager listens on all interfaces ({listen}), so it has no address to announce: pass the name at \
             which other TaskManagers reach it as --advertise HOST[:PORT] ({})",
            config::ADVERTISED_ADDRESS
        );
        return Ok(DataPlaneOptions::new(listen));
    }

    let (host, port) = parse(stated).with_context(|| {
        format!(
            "--advertise ({}) is \"{stated}\": expected the HOST or HOST:PORT at which other TaskManagers reach this one",
            config::ADVERTISED_ADDRESS
        )
    })?;
    ensure!(
        port.is_none() || configuration.count(config::DATA_PORT)? != 0,
        "--advertise {stated} names a port, but this TaskManager listens on a random one: choose it with --listen \
         HOST:PORT ({})",
        config::DATA_PORT
    );
    Ok(DataPlaneOptions {
        advertised_host: Some(host.to_owned()),
        advertised_port: port,
        ..DataPlaneOptions::new(listen)
    })
}

/// Parses `HOST` or `HOST:PORT`. An IPv6 address needs brackets before a port.
fn parse(text: &str) -> Option<(&str, Option<u16>)> {
    let (host, port) = match text.rsplit_once(':') {
        Some((host, port)) if ip_of(text).is_none() => (host, Some(port.parse().ok().filter(|port| *port > 0)?)),
        _ => (text, None),
    };

    let is_valid = match ip_of(host) {
        Some(ip) => !ip.is_unspecified(),
        None => !host.is_empty() && host.chars().all(|letter| letter.is_ascii_alphanumeric() || "-._".contains(letter)),
    };
    is_valid.then_some((host, port))
}

/// Parses an IP address, with or without brackets.
fn ip_of(host: &str) -> Option<IpAddr> {
    let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    bare.parse().ok()
}

/// Returns a warning if only this machine can send records to the TaskManager, although a JobManager is on another one.
/// Blocks while it resolves names.
pub(super) fn loopback_warning(options: &DataPlaneOptions, job_managers: &[String]) -> Option<String> {
    let problem = loopback_problem(options)?;
    let remote = job_managers.iter().find(|address| is_on_another_machine(address))?;
    Some(format!(
        "{problem}, but the JobManager {remote} is on another machine. Jobs that span machines will fail: start this \
         TaskManager with --listen HOST:PORT, or with --listen 0.0.0.0:PORT --advertise HOST, where HOST is an address \
         that other machines can reach"
    ))
}

fn loopback_problem(options: &DataPlaneOptions) -> Option<String> {
    // The name is resolved, because Debian maps a machine's own name to 127.0.1.1.
    if let Some(bound) = machine::resolve(&options.listen).ok().filter(|bound| bound.ip().is_loopback()) {
        return Some(format!("this TaskManager receives records only on the loopback address {}", bound.ip()));
    }

    // Other machines resolve this name, so its meaning here does not matter.
    let host = options.advertised_host.as_deref()?;
    let is_loopback = host.eq_ignore_ascii_case("localhost") || ip_of(host).is_some_and(|ip| ip.is_loopback());
    is_loopback.then(|| format!("this TaskManager announces the loopback address {host}"))
}

fn is_on_another_machine(address: &str) -> bool {
    let Ok(resolved) = address.to_socket_addrs() else { return false };
    let resolved: Vec<SocketAddr> = resolved.collect();
    !resolved.is_empty() && !resolved.into_iter().any(is_own)
}

/// Returns whether an address belongs to this machine, which then also uses it as the source of packets to it.
fn is_own(address: SocketAddr) -> bool {
    if address.ip().is_loopback() || address.ip().is_unspecified() {
        return true;
    }

    // Connecting a UDP socket selects a route, and sends nothing.
    let any: IpAddr = if address.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let source = UdpSocket::bind((any, 0)).and_then(|socket| {
        socket.connect(address)?;
        socket.local_addr()
    });
    source.is_ok_and(|source| source.ip() == address.ip())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn of(host: &str, port: u16, advertised: &str) -> Result<DataPlaneOptions> {
        let define = [
            format!("{}={host}", config::DATA_ADDRESS),
            format!("{}={port}", config::DATA_PORT),
            format!("{}={advertised}", config::ADVERTISED_ADDRESS),
        ];
        options(&Configuration::load(None, &define).unwrap())
    }

    #[test]
    fn the_announced_address_may_have_its_own_port() {
        for (stated, host, port) in [
            ("tm-1.example", "tm-1.example", None),
            ("tm-1.example:7000", "tm-1.example", Some(7000)),
            ("fd00::1", "fd00::1", None),
            ("[fd00::1]", "[fd00::1]", None),
            ("[fd00::1]:7000", "[fd00::1]", Some(7000)),
        ] {
            let options = of("0.0.0.0", 6121, stated).unwrap();
            assert_eq!(options.listen, "0.0.0.0:6121");
            assert_eq!((options.advertised_host.as_deref(), options.advertised_port), (Some(host), port));
        }
    }

    #[test]
    fn an_address_that_nobody_can_reach_is_an_error_that_names_the_flag() {
        for stated in ["", "0.0.0.0", "[::]:7000", ":7000", "tm:0", "tm:70000", "tm:", "http://tm:7000", "a b"] {
            let error = of("0.0.0.0", 6121, stated).unwrap_err().to_string();
            assert!(error.contains("--advertise") && error.contains(config::ADVERTISED_ADDRESS), "{stated}: {error}");
        }
        assert!(of("[::]", 6121, "").unwrap_err().to_string().contains("--advertise"));
        assert!(of("0.0.0.0", 0, "tm:7000").unwrap_err().to_string().contains("--listen"));
    }

    #[test]
    fn loopback_gets_a_warning_only_if_a_jobmanager_is_on_another_machine() {
        let warning = |host, advertised, job_manager: &str| {
            loopback_warning(&of(host, 0, advertised).unwrap(), &["127.0.0.1:6123".to_owned(), job_manager.to_owned()])
        };
        // This range is reserved for documentation.
        let remote = "203.0.113.1:6123";

        for (host, advertised) in [("127.0.0.1", ""), ("localhost", ""), ("127.0.1.1", "tm"), ("0.0.0.0", "localhost")]
        {
            assert!(warning(host, advertised, remote).unwrap().contains("--listen"), "{host} {advertised}");
            assert_eq!(warning(host, advertised, "localhost:6124"), None);
        }
        assert_eq!(warning("203.0.113.2", "", remote), None);
        assert_eq!(warning("0.0.0.0", "tm", remote), None);
    }
}
