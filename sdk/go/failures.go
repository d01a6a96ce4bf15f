// Turns panics into errors that name the application's lines and the record.

package millrace

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
)

const (
	// shownCharsMax is the maximum length of the record that a failure shows.
	shownCharsMax = 500
	// framesMax is the maximum number of stack frames that a failure looks at.
	framesMax = 64
)

// mistake is a panic by which this package refuses something.
type mistake string

func (m mistake) Error() string { return string(m) }

func refuse(format string, values ...any) { panic(mistake(fmt.Sprintf(format, values...))) }

// subject is what a function is working on.
type subject struct {
	what string
	text []byte
}

func (s *subject) String() string {
	if s.text == nil {
		return ""
	}
	shown := string(untagged(s.text))
	if cut := fmt.Sprintf("%.*s", shownCharsMax, shown); len(cut) < len(shown) {
		shown = cut + "…"
	}
	return fmt.Sprintf("\nThe %s: %s", s.what, shown)
}

// stack is the program counters of a call. Looking up their lines is slow, so only failures do it.
type stack []uintptr

func callers() stack {
	counters := make([]uintptr, framesMax)
	return counters[:runtime.Callers(2, counters)]
}

// lines returns the application's frames, the innermost first.
func (s stack) lines() (lines []string) {
	frames := runtime.CallersFrames(s)
	for more := len(s) > 0; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		name := frame.Function
		if name == "millrace.(*Application).Call" || name == "millrace.(*Application).Build" {
			break
		}
		if !strings.HasPrefix(name, "runtime.") && !strings.HasPrefix(name, "millrace.") && !strings.HasPrefix(name, "millrace/internal/") {
			lines = append(lines, fmt.Sprintf("%s (%s:%d)", name, frame.File, frame.Line))
		}
	}
	return lines
}

// asStep returns the line of a message that says where the builder has added a step.
func (s stack) asStep() string {
	if lines := s.lines(); len(lines) > 0 {
		return "\n    in the step added at " + lines[0]
	}
	return ""
}

// failure describes a panic that is being recovered. added is where the builder has added the function, if one ran.
func failure(cause any, added stack, about *subject) error {
	var wrong argumentError
	if err, ok := cause.(error); ok && errors.As(err, &wrong) {
		return wrong
	}
	text := fmt.Sprint(cause)
	if _, isMistake := cause.(mistake); !isMistake {
		text = "panic: " + text
	}
	for _, line := range callers().lines() {
		text += "\n    at " + line
	}
	return errors.New(text + added.asStep() + about.String())
}
