// Talks to sdk/core/src/harness.rs, with one JSON value per line.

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
	"sync"
)

// question is a request of the core, or the result of the run.
type question struct {
	Build *string
	Call  []json.RawMessage
	// Instance says which build a call belongs to.
	Instance int
	Failed   *string
	Done     *Step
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
	turn    sync.Mutex
	process *exec.Cmd
	input   io.Closer
	core    *json.Encoder
	lines   *bufio.Reader
	// instance counts the instances that have ended.
	instance int
}

// replier answers a question of the core.
type replier func(question) ([]byte, error)

// run starts the program, sends it the first line, and replies to its questions until it has a result.
func (h *harness) run(first any, reply replier) (rows map[string][]string, err error) {
	line, err := json.Marshal(first)
	if err != nil {
		return nil, err
	}
	if err := h.start(); err != nil {
		return nil, err
	}
	// Deferred, because t.Fatal in one of the test's functions leaves through here.
	defer func() { err = errors.Join(err, h.stop()) }()
	result, err := h.serve(json.RawMessage(line), reply)
	return result.Rows, err
}

// start starts the program, and takes the turn until stop.
func (h *harness) start() error {
	command := strings.Fields("millrace test-harness")
	if stated := os.Getenv("MILLRACE_HARNESS"); stated != "" {
		command = strings.Fields(stated)
	}
	h.process = exec.Command(command[0], command[1:]...)
	h.process.Stderr = os.Stderr
	input, err := h.process.StdinPipe()
	if err != nil {
		return err
	}
	output, err := h.process.StdoutPipe()
	if err != nil {
		return err
	}
	if err := h.process.Start(); err != nil {
		return fmt.Errorf("%s has to be on the path: %w", command[0], err)
	}
	h.turn.Lock()
	h.input, h.core, h.lines = input, json.NewEncoder(input), bufio.NewReader(output)
	return nil
}

func (h *harness) stop() error {
	h.instance++
	h.turn.Unlock()
	return errors.Join(h.input.Close(), h.process.Wait())
}

// serve sends a line, and replies to questions until the program has a result.
func (h *harness) serve(told any, reply replier) (Step, error) {
	for {
		var asked question
		if err := h.exchange(told, &asked); err != nil {
			return Step{}, err
		}
		if asked.Done != nil {
			return *asked.Done, nil
		}
		if asked.Failed != nil {
			return Step{}, errors.New(*asked.Failed)
		}
		told = h.answer(asked, reply)
	}
}

func (h *harness) answer(asked question, reply replier) map[string]string {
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
