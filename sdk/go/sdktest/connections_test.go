// The connections of package millracenet, against servers of package net.

package main

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"millrace"
	"millrace/millracenet"
	"millrace/millracetest"
)

// inConnector runs a function once, while a source opens.
func inConnector(t *testing.T, f func(*millrace.ConnectorContext)) {
	t.Helper()
	var once sync.Once
	open := func(c *millrace.ConnectorContext) (millrace.SourceReader[int], error) {
		once.Do(func() { f(c) })
		return polling[int]{poll: func(offset string) (millrace.Polled[int], error) { return oneOf([]int{1}, len(offset)) }}, nil
	}
	test := millracetest.SourceCheck[int]{Expected: []int{1}, Secrets: map[string]string{"pw": "sesame"}}
	if err := millracetest.CheckSource(open, test); err != nil {
		t.Error(err)
	}
}

// echoing returns the address of a server that sends back this many bytes, and then closes the connection.
func echoing(t *testing.T, count int) string {
	server := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { server.Close() })
	go func() {
		if conn, err := server.Accept(); err == nil {
			defer conn.Close()
			all, _ := io.ReadAll(io.LimitReader(conn, int64(count)))
			conn.Write(all)
		}
	}()
	return server.Addr().String()
}

func TestAConnectionCarriesMoreThanItsBuffersAndOutlastsADeadline(t *testing.T) {
	sent := make([]byte, 300_001)
	must(rand.NewChaCha8([32]byte{1}).Read(sent))
	inConnector(t, func(c *millrace.ConnectorContext) {
		conn := must(millracenet.NewDialer(c).Dial("tcp", echoing(t, len(sent))))
		conn.SetDeadline(time.Now().Add(5 * time.Millisecond))
		_, reading := conn.Read(make([]byte, 1))
		_, writing := conn.Write(sent)
		if !os.IsTimeout(reading) || !errors.Is(writing, os.ErrDeadlineExceeded) {
			t.Errorf("after the deadline, Read gave %v, and Write %v", reading, writing)
		}
		conn.SetDeadline(time.Time{})
		must(conn.Write(sent))
		if received := must(io.ReadAll(conn)); !bytes.Equal(received, sent) {
			t.Errorf("%d bytes came back, which differ from the %d sent", len(received), len(sent))
		}
	})
}

func TestCloseEndsAReadOfAnotherGoroutine(t *testing.T) {
	inConnector(t, func(c *millrace.ConnectorContext) {
		conn := must(millracenet.NewDialer(c).Dial("tcp", echoing(t, 1)))
		time.AfterFunc(5*time.Millisecond, func() { conn.Close() })
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
			t.Errorf("Read gave %v", err)
		}
	})
}

// The client reads and writes in goroutines of its own, and goes on reading after the call has returned.
func TestAClientLibraryTakesTheDialer(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.URL.Path) }))
	defer server.Close()
	inConnector(t, func(c *millrace.ConnectorContext) {
		client := http.Client{Transport: &http.Transport{DialContext: millracenet.NewDialer(c).DialContext}}
		response := must(client.Get(server.URL + "/" + must(c.Secret("pw"))))
		defer response.Body.Close()
		if body := string(must(io.ReadAll(response.Body))); body != "/sesame" {
			t.Errorf("the answer is %q", body)
		}
	})
}

func TestMistakesOfAConnectorAreErrors(t *testing.T) {
	inConnector(t, func(c *millrace.ConnectorContext) {
		_, err := millracenet.NewDialer(c).Dial("udp", echoing(t, 1))
		expectError(t, err, `only "tcp"`)
		_, err = millracenet.NewDialer(c).Dial("tcp", "127.0.0.1:65536")
		expectError(t, err, "a number up to 65535")
		_, err = c.Secret("unknown")
		expectError(t, err, "unknown")
	})
}

func TestOtherApplicationsDoNotContainPackageNet(t *testing.T) {
	list := exec.Command("go", "list", "-deps", "millrace")
	list.Env = append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm")
	if slices.Contains(strings.Fields(string(must(list.Output()))), "net") {
		t.Error("package millrace imports package net")
	}
}
