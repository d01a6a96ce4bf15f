// Compares what the component adds to Go's runtime with Go on this machine.

package main

import (
	"bytes"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"millrace/millracetest"
)

func TestBuiltComponentHasFilesRequestsAndItsOwnRandomNumbers(t *testing.T) {
	paths := http.NewServeMux()
	paths.Handle("/moved", http.RedirectHandler("/gone", http.StatusFound))
	paths.HandleFunc("/never", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	paths.HandleFunc("POST /echo", func(w http.ResponseWriter, r *http.Request) {
		body := must(io.ReadAll(r.Body))
		w.Header().Set("X-Seen", r.URL.RawQuery+" "+r.Header.Get("X-Name"))
		must(io.Copy(w, bytes.NewReader(body)))
	})
	server := httptest.NewServer(paths)
	defer server.Close()

	rows := run(t, tests, millracetest.Options{
		Args:   []string{"--case", "runtime", "--server", server.URL},
		Inputs: map[string]millracetest.Input{"names": {Text: slices.Sorted(maps.Keys(checks))}},
		Built:  &yes, Parallelism: 2, Origins: []string{server.URL}, Sinks: []string{"checks", "random", "churn", "host"},
	})
	var expected []string
	for name, check := range checks {
		expected = append(expected, name+" "+check(server.URL))
	}
	expectRows(t, "checks", rows["checks"], expected)
	expectRows(t, "churn", rows["churn"], []string{"300"})
	if refusal := strings.Join(rows["host"], ""); !strings.Contains(refusal, `Host is "shop.invalid"`) {
		t.Errorf("a request with another Host gave %q", refusal)
	}
	numbers := strings.Fields(strings.Join(rows["random"], " "))
	if slices.Sort(numbers); len(slices.Compact(numbers)) != 6 {
		t.Errorf("two subtasks did not draw three numbers of their own: %q", rows["random"])
	}
}

func TestBuiltComponentNamesTheLineAndTheRecordOfAFailure(t *testing.T) {
	_, err := millracetest.Run(tests, millracetest.Options{
		Args: []string{"--case", "runtime", "--server", ""}, Built: &yes,
		Inputs: map[string]millracetest.Input{"names": {Text: []string{"unknown"}}},
	})
	expectError(t, err, "nil pointer dereference", "sdktest/runtime.go:", `The record: "unknown"`)
}
