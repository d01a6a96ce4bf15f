"""Uses sockets in many ways. As a script, compares CPython's results with those of the runtime's sockets.

usage: socket_checks.py PORT, of a server that returns each line in capitals and hangs up after "bye"
"""

import importlib
import select
import selectors
import socket
import sys


def outcome(function, *arguments):
    try:
        return function(*arguments)
    except (OSError, ValueError) as error:
        return type(error).__name__


def observations(port):
    with socket.socket() as unconnected:
        yield outcome(unconnected.recv, 1), outcome(unconnected.getpeername)
    with socket.create_connection(("127.0.0.1", port), 20) as one, socket.create_connection(("127.0.0.1", port)) as other:
        one.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        yield one.gettimeout(), other.gettimeout(), one.getpeername(), one.family, one.type
        for timeout in (0, 0.001):
            one.settimeout(timeout)
            yield outcome(one.recv, 1)
        one.settimeout(20)
        yield [len(ready) for ready in select.select([one, other], [one], [], 0)]
        other.sendall(b"abc\n")
        yield select.select([one, other], [], [], 20)[0] == [other]
        with selectors.PollSelector() as selector:
            selector.register(one, selectors.EVENT_READ, "one")
            selector.register(other, selectors.EVENT_READ, "other")
            yield [key.data for key, _ in selector.select(20)]
        buffer = bytearray(2)
        yield other.recv(1, socket.MSG_PEEK), other.recv_into(buffer), buffer, other.recv(2, socket.MSG_WAITALL)
        file = one.makefile("rwb")
    # The file keeps its socket open.
    with file:
        file.write(b"x" * 100_000 + b"\nbye\n")
        file.flush()
        yield file.readline() == b"X" * 100_000 + b"\n", file.read()
    yield one.fileno(), outcome(one.send, b"x"), outcome(select.select, [one], [], [], 0)
    with socket.socket() as listener, socket.socket() as writer:
        listener.bind(("127.0.0.1", 0))
        listener.listen()
        writer.connect(listener.getsockname())
        reader, address = listener.accept()
        yield address == writer.getsockname(), select.select([reader], [], [], 0)
        writer.send(b"wake")
        yield select.select([reader], [], [], 20)[0] == [reader], reader.recv(9)
    with reader:
        yield "closed", reader.recv(9)


def main(port):
    import millrace_select
    import millrace_socket

    from millrace import Polled, SourceReader
    from millrace.testing import check_source

    expected = [repr(found) for found in observations(port)]
    millrace_socket.install()
    millrace_select.install()
    importlib.reload(socket)
    importlib.reload(selectors)
    assert outcome(socket.socket) == "PermissionError"

    class Observing(SourceReader):
        def poll(self, split, offset):
            return Polled(map(repr, observations(port)), "end", "finished")

    check_source(lambda _context: Observing(), expected)


if __name__ == "__main__":
    main(int(sys.argv[1]))
