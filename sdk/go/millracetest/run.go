// Package millracetest runs applications in tests, without a cluster. Their functions run in the test's own process.
// The program millrace, which has to be on the path, does everything else.
package millracetest

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"

	"millrace"
)

// Input is the records of a source, in one of these formats.
type Input struct {
	Text []string   `json:"text,omitempty"`
	JSON []any      `json:"json,omitempty"`
	CSV  [][]string `json:"csv,omitempty"`
}

// Options are the settings of a run.
type Options struct {
	// Args are the application's arguments.
	Args []string `json:"args,omitempty"`
	// Inputs are the records of each source, by its name.
	Inputs      map[string]Input `json:"inputs,omitempty"`
	Parallelism int              `json:"parallelism"`
	// DiscardInstances is a seed for discarding instances at random. Discarding must not change the results.
	DiscardInstances *int `json:"discardInstances"`
	// Sinks are the names of the sinks whose rows are returned.
	Sinks []string `json:"sinks"`
}

// Run runs an application until its input ends, and returns the rows of the named sinks as text.
func Run(build millrace.Builder, options Options) (rows map[string][]string, err error) {
	command := strings.Fields("millrace test-harness")
	if stated := os.Getenv("MILLRACE_HARNESS"); stated != "" {
		command = strings.Fields(stated)
	}
	options.Parallelism = max(options.Parallelism, 1)
	options.Sinks = append([]string{}, options.Sinks...)
	core := exec.Command(command[0], command[1:]...)
	core.Stderr = os.Stderr
	input, err := core.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := core.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := core.Start(); err != nil {
		return nil, fmt.Errorf("%s has to be on the path: %w", command[0], err)
	}
	rows, err = serve(millrace.NewApplication(build), options, json.NewEncoder(input), output)
	return rows, errors.Join(err, input.Close(), core.Wait())
}

// question is a request of the core, or the result of the run.
type question struct {
	Build  *string
	Call   []json.RawMessage
	Failed *string
	Done   *struct{ Sinks map[string][]string }
}

func serve(app *millrace.Application, options Options, core *json.Encoder, output io.Reader) (map[string][]string, error) {
	if err := core.Encode(options); err != nil {
		return nil, err
	}
	lines := bufio.NewReader(output)
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return nil, fmt.Errorf("millrace exited without a result: %w", err)
		}
		var asked question
		if err := json.Unmarshal(line, &asked); err != nil {
			return nil, err
		}
		if asked.Done != nil {
			return asked.Done.Sinks, nil
		}
		if asked.Failed != nil {
			return nil, errors.New(*asked.Failed)
		}
		text, err := reply(app, asked)
		told := map[string]string{"ok": string(text)}
		if err != nil {
			told = map[string]string{"error": err.Error()}
		}
		if err := core.Encode(told); err != nil {
			return nil, err
		}
	}
}

func reply(app *millrace.Application, asked question) ([]byte, error) {
	if asked.Build != nil {
		return app.Build([]byte(*asked.Build))
	}
	var (
		number int
		input  string
	)
	if err := json.Unmarshal(asked.Call[0], &number); err != nil {
		return nil, err
	}
	if err := json.Unmarshal(asked.Call[1], &input); err != nil {
		return nil, err
	}
	return app.Call(number, []byte(input))
}
