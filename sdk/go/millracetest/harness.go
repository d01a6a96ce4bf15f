// Talks to sdk/core/src/harness.rs, with one JSON value per line.

package millracetest

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
)

// question is a request of the core, or the result of the run.
type question struct {
	Build  *string
	Call   []json.RawMessage
	Failed *string
	Done   *struct{ Sinks map[string][]string }
}

// call returns the function and the input of a call.
func (q question) call() (number int, input string, err error) {
	if len(q.Call) != 2 {
		return 0, "", errors.New("millrace has sent an unknown message: is it of the same version as the SDK?")
	}
	err = errors.Join(json.Unmarshal(q.Call[0], &number), json.Unmarshal(q.Call[1], &input))
	return number, input, err
}

// harness is one run of the program.
type harness struct {
	// turn guards all fields. It is free only while a function runs, since the core answers requests only then. Other
	// goroutines wait for the next call, as they would in a component.
	turn  sync.Mutex
	core  *json.Encoder
	lines *bufio.Reader
	// instance counts the instances that have ended.
	instance int
}

// run starts the program, sends it the first line, and replies to its questions until it has a result.
func (h *harness) run(first any, reply func(question) ([]byte, error)) (rows map[string][]string, err error) {
	command := strings.Fields("millrace test-harness")
	if stated := os.Getenv("MILLRACE_HARNESS"); stated != "" {
		command = strings.Fields(stated)
	}
	line, err := json.Marshal(first)
	if err != nil {
		return nil, err
	}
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
	// Deferred, because t.Fatal in one of the test's functions leaves through here.
	defer func() { err = errors.Join(err, input.Close(), core.Wait()) }()
	h.turn.Lock()
	defer h.turn.Unlock()
	defer func() { h.instance++ }()
	h.core, h.lines = json.NewEncoder(input), bufio.NewReader(output)
	return h.serve(line, reply)
}

func (h *harness) serve(first json.RawMessage, reply func(question) ([]byte, error)) (map[string][]string, error) {
	for told := any(first); ; {
		var asked question
		if err := h.exchange(told, &asked); err != nil {
			return nil, err
		}
		if asked.Done != nil {
			return asked.Done.Sinks, nil
		}
		if asked.Failed != nil {
			return nil, errors.New(*asked.Failed)
		}
		told = h.answer(asked, reply)
	}
}

func (h *harness) answer(asked question, reply func(question) ([]byte, error)) map[string]string {
	h.turn.Unlock()
	defer h.turn.Lock()
	text, err := reply(asked)
	if err != nil {
		return map[string]string{"error": err.Error()}
	}
	return map[string]string{"ok": string(text)}
}

// newInstance returns the function that answers the requests of a new instance. Those of earlier instances fail from
// now on: their goroutines cannot be stopped, but must not reach the connections of this one.
func (h *harness) newInstance() func([]byte) ([]byte, error) {
	h.turn.Lock()
	defer h.turn.Unlock()
	h.instance++
	instance := h.instance
	return func(request []byte) ([]byte, error) {
		h.turn.Lock()
		defer h.turn.Unlock()
		if instance != h.instance {
			return nil, errors.New("the instance has ended")
		}
		var answer struct {
			OK    string
			Error *string
		}
		if err := h.exchange(map[string]string{"request": string(request)}, &answer); err != nil {
			return nil, err
		}
		if answer.Error != nil {
			return nil, errors.New(*answer.Error)
		}
		return []byte(answer.OK), nil
	}
}

// exchange sends a line and reads the next.
func (h *harness) exchange(told, heard any) error {
	if err := h.core.Encode(told); err != nil {
		return err
	}
	line, err := h.lines.ReadBytes('\n')
	if err != nil {
		return fmt.Errorf("millrace exited without a result: %w", err)
	}
	return json.Unmarshal(line, heard)
}
