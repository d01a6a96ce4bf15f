package millrace

import "unsafe"

// This file exports the interface functions of sdk/core/wit in the canonical ABI of the component model.

// begun reports whether Go's runtime has started. Before it starts, the WASI adapter allocates two pages for the
// adapter's own state and stack.
var begun bool

func init() { begun = true }

var (
	early     [4 * 64 * 1024]byte
	earlyUsed uintptr
)

// incoming is the buffer for a call's input. All calls share it: each function takes one string and reads it before the
// next call. The buffer is outside Go's heap, because Go's allocator sometimes reads the clock. A component must not
// call imports while it allocates.
var incoming, incomingBytes uintptr

// incomingBytesMin is the minimum size of the memory at incoming.
const incomingBytesMin = 64 * 1024

//go:linkname sbrk runtime.sbrk
func sbrk(bytes uintptr) unsafe.Pointer

//go:wasmexport cabi_realloc
func allocate(_ unsafe.Pointer, _, align, size uint32) unsafe.Pointer {
	if !begun {
		start := uintptr(unsafe.Pointer(&early)) + earlyUsed
		start += (uintptr(align) - start%uintptr(align)) % uintptr(align)
		earlyUsed = start + uintptr(size) - uintptr(unsafe.Pointer(&early))
		if earlyUsed > uintptr(len(early)) {
			return nil
		}
		return unsafe.Pointer(start)
	}
	if incomingBytes < uintptr(size) {
		incomingBytes = max(2*incomingBytes, incomingBytesMin)
		for incomingBytes < uintptr(size) {
			incomingBytes *= 2
		}
		incoming = uintptr(sbrk(incomingBytes))
	}
	return unsafe.Pointer(incoming)
}

// outcome is a result<string, string>. It avoids Go pointers, which have 64 bits: Wasm addresses have 32.
type outcome struct{ isError, text, length uint32 }

// last is the result of the last call, which the caller reads after the call.
var (
	last     outcome
	lastText []byte
)

func answer(text []byte, err error) unsafe.Pointer {
	last = outcome{}
	if err != nil {
		last.isError, text = 1, []byte(err.Error())
	}
	lastText = text
	last.text, last.length = uint32(uintptr(unsafe.Pointer(unsafe.SliceData(text)))), uint32(len(text))
	return unsafe.Pointer(&last)
}

// mainOfApplication is the application's main function. In a component, only exportedBuild calls it.
//
//go:linkname mainOfApplication main.main
func mainOfApplication()

var running *Application

//go:wasmexport millrace:functions/functions@0.1.0#build
func exportedBuild(context unsafe.Pointer, length uint32) unsafe.Pointer {
	mainOfApplication()
	running = NewApplication(described)
	return answer(running.Build(unsafe.Slice((*byte)(context), length)))
}

//go:wasmexport millrace:functions/functions@0.1.0#call
func exportedCall(number uint32, input unsafe.Pointer, length uint32) unsafe.Pointer {
	return answer(running.Call(int(number), unsafe.Slice((*byte)(input), length)))
}
