"""A network in which each machine has a namespace, and a link to a router in the suite's own.

The router's nftables drops packets. vde's wirefilter delays them, since not every kernel has netem.
"""

import contextlib
import itertools
import socket
from collections.abc import Iterable, Iterator

from machines import Machine
from suite import sh, until

# Faults may overlap, so each has its own table of rules.
TABLE_NUMBERS = itertools.count()

Direction = tuple[Iterable[Machine], Iterable[Machine]]


def connect(name: str, number: int) -> Machine:
    """Returns a machine with a network of its own."""
    near, far = f"to-{name}", f"of-{name}"
    # Between pipes, wirefilter loses the bounds of packets under load. Switches give it datagrams.
    sh(f"""
        for end in {near} {far}; do vde_switch --daemon --hub --tap $end --sock "$PWD/$end"; done
        until [[ -S {near}/ctl && -S {far}/ctl ]]; do sleep 0.1; done
        wirefilter --daemon -M "$PWD/{name}.wire" -v "$PWD/{near}:$PWD/{far}"
    """)
    until(f"the link of {name}", lambda: {near, far} <= {device for _, device in socket.if_nameindex()})
    return attach(name, number, near, far)


def connect_directly(name: str, number: int) -> Machine:
    """Like `connect`, with a link that takes less CPU time but cannot be delayed."""
    near, far = f"to-{name}", f"of-{name}"
    sh(f"ip link add {near} type veth peer name {far}")
    return attach(name, number, near, far)


def attach(name: str, number: int, near: str, far: str) -> Machine:
    """Moves the far end of a link into a new namespace, and gives both ends their addresses."""
    net = f"10.77.{number}"
    sh(f"""
        sysctl -qw net.ipv4.ip_forward=1
        ip netns add {name} && ip link set {far} netns {name}
        ip address add {net}.1/24 dev {near} && ip link set {near} up
        ip -n {name} address add {net}.2/24 dev {far} && ip -n {name} link set {far} up && ip -n {name} link set lo up
        ip -n {name} route add default via {net}.1
    """)
    return Machine(name, f"{net}.2", enter=["ip", "netns", "exec", name])


@contextlib.contextmanager
def filtering(directions: Iterable[Direction], action: str) -> Iterator[str]:
    """Applies an action of nftables to the packets from the first machines of each pair to the second. Yields the table."""

    def hosts(machines: Iterable[Machine]) -> str:
        return "{ " + ", ".join(machine.host for machine in machines) + " }"

    table = f"faults{next(TABLE_NUMBERS)}"
    rules = "".join(f"ip saddr {hosts(senders)} ip daddr {hosts(receivers)} {action}\n" for senders, receivers in directions)
    chain = f"chain passing {{\ntype filter hook forward priority 0\n{rules}}}"
    sh('nft -f - <<<"$RULES"', RULES=f"table ip {table} {{\n{chain}\n}}")
    yield table
    sh(f"nft delete table ip {table}")


def drop(percent: int = 100) -> str:
    """Returns the action that drops a share of the packets."""
    if percent < 100:
        return f"numgen random mod 100 < {percent} counter drop"
    return "counter drop"


@contextlib.contextmanager
def dropping(*directions: Direction, percent: int = 100) -> Iterator[None]:
    """Drops packets in these directions, and checks that there were some. The suite itself still reaches all machines."""
    with filtering(directions, drop(percent)) as table:
        yield
        counters = sh(f"nft list table ip {table}")
    assert counters.count("counter packets 0 ") < len(directions), f"no packet was dropped: {counters}"


@contextlib.contextmanager
def delaying(machines: Iterable[Machine], ms: int, jitter_ms: int) -> Iterator[None]:
    """Delays the packets on the links of some machines, in both directions."""

    def tell(delay: str) -> None:
        for machine in machines:
            with socket.socket(socket.AF_UNIX) as wire, wire.makefile("rw") as lines:
                wire.connect(f"{machine.name}.wire")
                print(f"delay {delay}", file=lines, flush=True)
                assert any(line.split("$ ")[-1].startswith("1000") for line in lines), f"the link of {machine.name} refuses"

    tell(f"{ms}+{jitter_ms}")
    yield
    tell("0")
