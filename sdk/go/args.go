// The arguments of a run.

package millrace

import (
	"fmt"
	"maps"
	"slices"
)

// Args are the arguments of a run, given after -- on the command line. Arguments that the application never reads are
// rejected. A missing or invalid argument ends the [Builder] with an error that names it.
type Args struct {
	given map[string][]*string
	asked map[string]bool
}

// argumentError describes a missing or invalid argument. It is reported without a stack trace.
type argumentError string

func (e argumentError) Error() string { return string(e) }

func wrong(format string, values ...any) { panic(argumentError(fmt.Sprintf(format, values...))) }

func (a *Args) names() []string { return slices.AppendSeq([]string{}, maps.Keys(a.asked)) }

// All returns all values of an argument that may be repeated.
func (a *Args) All(name string) []string {
	a.asked[name] = true
	values := make([]string, 0, len(a.given[name]))
	for _, value := range a.given[name] {
		if value == nil {
			wrong("argument --%s needs a value", name)
		}
		values = append(values, *value)
	}
	return values
}

// Get returns the value of a required argument.
func (a *Args) Get(name string) string {
	if !a.Has(name) {
		wrong("argument --%s is missing", name)
	}
	return a.GetOr(name, "")
}

// GetOr returns the value of an argument, or the default if it was not given.
func (a *Args) GetOr(name, otherwise string) string {
	values := a.All(name)
	switch len(values) {
	case 0:
		return otherwise
	case 1:
		return values[0]
	}
	wrong("argument --%s is given more than once", name)
	return ""
}

// Has returns whether an argument was given.
func (a *Args) Has(name string) bool {
	a.asked[name] = true
	_, ok := a.given[name]
	return ok
}

// Inputs returns the paths given by --input, which is required and may be repeated.
func (a *Args) Inputs() []string {
	inputs := a.All("input")
	if len(inputs) == 0 {
		wrong("argument --input is missing; give it once for each path")
	}
	return inputs
}

// Output returns the folder given by --output, which is required.
func (a *Args) Output() string { return a.Get("output") }
