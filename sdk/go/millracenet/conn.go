// A net.Conn whose socket is in the host.
//
// A request stops all goroutines of a component. So Read waits in short requests, and lets the others run in between:
// they may write, close the connection or move its deadline, as client libraries do.

package millracenet

import (
	"io"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"millrace"
)

const (
	// receivedBytesMax is how much one request asks for, so that small reads need no request each.
	receivedBytesMax = 64 * 1024
	// sentBytesMax is how much one request sends. The deadline is checked between the requests.
	sentBytesMax = 256 * 1024
	// waitMax is the longest time for which a Read holds up other goroutines.
	waitMax = 16 * time.Millisecond
)

// addr is an address as it was dialled.
type addr string

func (addr) Network() string  { return "tcp" }
func (a addr) String() string { return string(a) }

type deadline struct{ at atomic.Pointer[time.Time] }

// left returns the time until the deadline, up to a limit.
func (d *deadline) left(limit time.Duration) time.Duration {
	if at := d.at.Load(); at != nil && !at.IsZero() {
		return min(time.Until(*at), limit)
	}
	return limit
}

type conn struct {
	connector                   *millrace.ConnectorContext
	remote                      addr
	handle                      uint64
	readDeadline, writeDeadline deadline
	// writing keeps the parts of one Write together.
	writing sync.Mutex

	// turn is held during a request, and guards the fields below.
	turn     sync.Mutex
	unread   []byte
	isClosed bool
}

func (c *conn) Read(into []byte) (int, error) {
	for wait := time.Millisecond; ; wait = min(2*wait, waitMax) {
		count, err := c.readWithin(into, wait)
		if err == io.EOF {
			return 0, err
		}
		if count > 0 || err != nil || len(into) == 0 {
			return count, c.failure("read", err)
		}
		runtime.Gosched()
	}
}

// readWithin returns 0 and no error if nothing has arrived in time.
func (c *conn) readWithin(into []byte, wait time.Duration) (int, error) {
	c.turn.Lock()
	defer c.turn.Unlock()
	if c.isClosed {
		return 0, net.ErrClosed
	}
	if wait = c.readDeadline.left(wait); wait <= 0 {
		return 0, os.ErrDeadlineExceeded
	}
	if len(c.unread) == 0 && len(into) > 0 {
		var received *[]byte
		err := c.ask("receive", []any{c.handle, receivedBytesMax, max(wait.Milliseconds(), 1)}, &received)
		if err != nil || received == nil {
			return 0, err
		}
		if c.unread = *received; len(c.unread) == 0 {
			return 0, io.EOF
		}
	}
	count := copy(into, c.unread)
	c.unread = c.unread[count:]
	return count, nil
}

func (c *conn) Write(bytes []byte) (written int, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	for written < len(bytes) {
		part := bytes[written:min(written+sentBytesMax, len(bytes))]
		if err := c.send(part); err != nil {
			return written, c.failure("write", err)
		}
		written += len(part)
	}
	return written, nil
}

func (c *conn) send(part []byte) error {
	c.turn.Lock()
	defer c.turn.Unlock()
	if !c.isClosed && c.writeDeadline.left(waitMax) <= 0 {
		return os.ErrDeadlineExceeded
	}
	return c.askIfOpen("send", []any{c.handle, part}, new(any))
}

func (c *conn) Close() error {
	c.turn.Lock()
	defer c.turn.Unlock()
	err := c.askIfOpen("close", c.handle, new(any))
	c.isClosed, c.unread = true, nil
	return c.failure("close", err)
}

// askIfOpen sends no request for a closed connection, whose handle may belong to another by now.
func (c *conn) askIfOpen(verb string, arguments, answer any) error {
	if c.isClosed {
		return net.ErrClosed
	}
	return c.ask(verb, arguments, answer)
}

// failure wraps an error as package net does, so that callers recognise a timeout.
func (c *conn) failure(operation string, err error) error {
	if err == nil {
		return nil
	}
	return &net.OpError{Op: operation, Net: "tcp", Addr: c.remote, Err: err}
}

// LocalAddr returns an empty address, because only the host knows the real one.
func (c *conn) LocalAddr() net.Addr { return &net.TCPAddr{} }

func (c *conn) RemoteAddr() net.Addr { return c.remote }

func (c *conn) SetDeadline(at time.Time) error {
	c.readDeadline.at.Store(&at)
	return c.SetWriteDeadline(at)
}

func (c *conn) SetReadDeadline(at time.Time) error {
	c.readDeadline.at.Store(&at)
	return nil
}

func (c *conn) SetWriteDeadline(at time.Time) error {
	c.writeDeadline.at.Store(&at)
	return nil
}
