// Sends requests through the services (host/runtimes/modules/src/services/http.rs).

package millracehttp

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"millrace/internal/component"
)

func init() { http.DefaultTransport = transport{} }

type transport struct{}

// outgoing is a request as the services take it. Each character of a header's value stands for one byte.
type outgoing struct {
	Method    string      `json:"method"`
	URL       string      `json:"url"`
	Headers   [][2]string `json:"headers"`
	Body      []byte      `json:"body"`
	TimeoutMs int64       `json:"timeoutMs,omitempty"`
}

type incoming struct {
	Status  int
	Headers [][2]string
	Body    []byte
}

// RoundTrip sends a request and waits for the whole response.
func (transport) RoundTrip(request *http.Request) (*http.Response, error) {
	text, err := encoded(request)
	if err != nil {
		return nil, err
	}
	answer, err := component.Request(text)
	// No timer has run while the request blocked, so the context does not know yet.
	if deadline, ok := request.Context().Deadline(); ok && !time.Now().Before(deadline) {
		return nil, context.DeadlineExceeded
	}
	if err != nil {
		return nil, err
	}
	var got incoming
	if err := json.Unmarshal(answer, &got); err != nil {
		return nil, err
	}
	response := &http.Response{
		Status: fmt.Sprintf("%d %s", got.Status, http.StatusText(got.Status)), StatusCode: got.Status,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Header: http.Header{}, Request: request,
		Body: io.NopCloser(bytes.NewReader(got.Body)), ContentLength: int64(len(got.Body)),
	}
	for _, header := range got.Headers {
		response.Header.Add(header[0], fromLatin1(header[1]))
	}
	return response, nil
}

func encoded(request *http.Request) ([]byte, error) {
	sent := outgoing{Method: request.Method, URL: request.URL.String(), Headers: [][2]string{}, Body: []byte{}}
	if sent.Method == "" {
		sent.Method = http.MethodGet
	}
	if request.Body != nil {
		body, err := io.ReadAll(request.Body)
		if err := errors.Join(err, request.Body.Close()); err != nil {
			return nil, err
		}
		sent.Body = append(sent.Body, body...)
	}
	if request.Host != "" && !strings.EqualFold(request.Host, request.URL.Host) {
		return nil, fmt.Errorf("the request's Host is %q, but a component can only send that of the URL, %q; leave Host empty", request.Host, request.URL.Host)
	}
	if err := request.Context().Err(); err != nil {
		return nil, err
	}
	if deadline, ok := request.Context().Deadline(); ok {
		// Rounded up, so that the host does not give up before the deadline.
		sent.TimeoutMs = max(time.Until(deadline).Milliseconds(), 0) + 1
	}
	for name, values := range request.Header {
		for _, value := range values {
			sent.Headers = append(sent.Headers, [2]string{name, toLatin1(value)})
		}
	}
	return json.Marshal(map[string]outgoing{"http": sent})
}

func toLatin1(value string) string {
	var text strings.Builder
	for _, b := range []byte(value) {
		text.WriteRune(rune(b))
	}
	return text.String()
}

func fromLatin1(text string) string {
	var value []byte
	for _, r := range text {
		value = append(value, byte(r))
	}
	return string(value)
}
