// Exports the interface functions of sdk/core/wit in the canonical ABI of the component model.

package millrace

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"unsafe"

	"millrace/internal/component"
)

// last is the result of the last call, which the caller reads after the call.
var (
	last     component.Outcome
	lastText []byte
)

func answer(text []byte, err error) unsafe.Pointer {
	last = component.Outcome{}
	if err != nil {
		// The component model traps on a string that is not UTF-8.
		last.IsError, text = 1, []byte(strings.ToValidUTF8(err.Error(), "\ufffd"))
	}
	lastText = text
	last.Text, last.Length = uint32(uintptr(unsafe.Pointer(unsafe.SliceData(text)))), uint32(len(text))
	return unsafe.Pointer(&last)
}

// mainOfApplication is the application's main function. In a component, only exportedBuild calls it.
//
//go:linkname mainOfApplication main.main
func mainOfApplication()

var (
	running  *Application
	isSeeded bool
)

//go:wasmexport millrace:functions/functions@0.1.0#build
func exportedBuild(context unsafe.Pointer, length uint32) unsafe.Pointer {
	mainOfApplication()
	if described == nil {
		return answer(nil, mistake("the function main has to call millrace.Main"))
	}
	running, isSeeded = NewApplication(described), false
	return answer(running.Build(unsafe.Slice((*byte)(context), length)))
}

//go:wasmexport millrace:functions/functions@0.1.0#call
func exportedCall(number uint32, input unsafe.Pointer, length uint32) unsafe.Pointer {
	if !isSeeded {
		if isSeeded = true; !component.SeedAnew() {
			fmt.Fprintf(os.Stderr, "warning: with %s, math/rand gives all subtasks the same numbers; use crypto/rand\n", runtime.Version())
		}
	}
	if err := component.LoadVariables(); err != nil {
		return answer(nil, err)
	}
	component.FinishCollection()
	return answer(running.Call(int(number), unsafe.Slice((*byte)(input), length)))
}
