// Package millracenet gives custom sources and sinks TCP connections. It is a package of its own, so that other
// applications do not contain package net.
//
//	dialer := millracenet.NewDialer(c)
//	conn, err := dialer.Dial("tcp", "localhost:6379")
//
// Give dialer.Dial or dialer.DialContext to a client library in place of net.Dial. The host resolves names, and has to
// have granted the address to the tenant.
package millracenet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"strconv"

	"millrace"
)

// Dialer opens the connections of one connector.
type Dialer struct {
	connector *millrace.ConnectorContext
	// tls is nil for plain connections.
	tls map[string]any
}

// NewDialer returns a dialer for the connector that has got this context.
func NewDialer(c *millrace.ConnectorContext) Dialer { return Dialer{connector: c} }

// WithTLS returns a dialer whose connections begin with [StartTLS].
func (d Dialer) WithTLS(options map[string]any) Dialer {
	d.tls = map[string]any{}
	maps.Copy(d.tls, options)
	return d
}

// Dial connects to an address of the form host:port. The network has to be "tcp".
func (d Dialer) Dial(network, address string) (net.Conn, error) {
	return d.DialContext(context.Background(), network, address)
}

// DialContext is like [Dialer.Dial], but fails if the context has ended. Once it has begun to connect, only the host's
// time limit interrupts it.
func (d Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	c := &conn{connector: d.connector, remote: addr(address)}
	if err := c.connect(ctx, network); err != nil {
		return nil, c.failure("dial", err)
	}
	if d.tls != nil {
		if err := StartTLS(c, d.tls); err != nil {
			_ = c.Close() // The first error says more.
			return nil, err
		}
	}
	return c, nil
}

func (c *conn) connect(ctx context.Context, network string) error {
	if c.connector == nil {
		return errors.New("the Dialer has no connector: use NewDialer")
	}
	// The host chooses the version of IP.
	if network != "tcp" {
		return fmt.Errorf("the network is %q, but a connector has only \"tcp\"", network)
	}
	host, digits, err := net.SplitHostPort(string(c.remote))
	if err != nil {
		return err
	}
	port, err := strconv.ParseUint(digits, 10, 16)
	if err != nil {
		return fmt.Errorf("the port is %q, but has to be a number up to 65535", digits)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return c.ask("connect", []any{host, port}, &c.handle)
}

// StartTLS switches a connection of a [Dialer] to TLS, and checks that the server's certificate names the host. The
// options may be nil, or are like the option tls in docs/connect/connectors.md. The host does the work, so keys never enter the
// component. It is not available in a test's process.
func StartTLS(connection net.Conn, options map[string]any) error {
	c, ok := connection.(*conn)
	if !ok {
		return fmt.Errorf("StartTLS needs a connection of a millracenet.Dialer, but got a %T", connection)
	}
	if options == nil {
		options = map[string]any{}
	}
	c.turn.Lock()
	defer c.turn.Unlock()
	// These bytes would pass for encrypted ones.
	if len(c.unread) > 0 {
		return c.failure("start TLS", errors.New("the server has sent bytes that were not read: read them first"))
	}
	return c.failure("start TLS", c.askIfOpen("startTls", []any{c.handle, options}, new(any)))
}

// ask sends a request to the services, and reads their answer.
func (c *conn) ask(verb string, arguments, answer any) error {
	request, err := json.Marshal(map[string]any{verb: arguments})
	if err != nil {
		return err
	}
	text, err := c.connector.Request(request)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, answer)
}
