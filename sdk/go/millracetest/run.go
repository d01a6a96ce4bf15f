// Package millracetest runs applications in tests, without a cluster. Their functions run in the test's own process.
// The program millrace, which has to be on the path, does everything else.
//
// With MILLRACE_TEST_BUILT=1 in the environment, the same tests run the project's built component on a cluster.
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
	// Batch limits the records in one call of a function; 0: no limit. It must not change the results either.
	Batch int `json:"batch,omitempty"`
	// Lookups are the responses of each look-up, by its name and the record's text. Other records get the status 404.
	Lookups map[string]map[string]Response `json:"lookups,omitempty"`
	// Built runs the built component of the project in the current folder on a cluster, instead of the builder.
	// DiscardInstances then sends it through a savepoint. If it is nil, MILLRACE_TEST_BUILT decides.
	Built *bool `json:"built"`
	// Origins are those that the built component may send requests to, such as the URL of an httptest.Server.
	Origins []string `json:"origins,omitempty"`
	// HasExactValues overrides the setting values of millrace.toml.
	HasExactValues *bool `json:"hasExactValues"`
}

// Run runs an application until its input ends, and returns the rows of the named sinks as text. Bytes are in
// base64, and whole Kafka records in JSON.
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
	app.AnswerRequests(func(request []byte) ([]byte, error) {
		if err := core.Encode(map[string]string{"request": string(request)}); err != nil {
			return nil, err
		}
		var answer struct {
			OK    string
			Error *string
		}
		if err := receive(lines, &answer); err != nil {
			return nil, err
		}
		if answer.Error != nil {
			return nil, errors.New(*answer.Error)
		}
		return []byte(answer.OK), nil
	})
	for {
		var asked question
		if err := receive(lines, &asked); err != nil {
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

func receive(lines *bufio.Reader, message any) error {
	line, err := lines.ReadBytes('\n')
	if err != nil {
		return fmt.Errorf("millrace exited without a result: %w", err)
	}
	return json.Unmarshal(line, message)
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
