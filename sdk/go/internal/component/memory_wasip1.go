// Memory for the strings that other components pass to this one.

package component

import "unsafe"

// begun reports whether Go's runtime has started. Before it starts, the WASI adapter allocates two pages for the
// adapter's own state and stack.
var begun bool

func init() { begun = true }

var (
	early     [4 * 64 * 1024]byte
	earlyUsed uintptr
)

// buffer holds one string at a time. It is outside Go's heap, because Go's allocator sometimes reads the clock. A
// component must not call imports while it allocates.
type buffer struct{ start, bytes uintptr }

// bufferBytesMin is the minimum size of a buffer.
const bufferBytesMin = 64 * 1024

// A function still reads its input while it gets answers to its requests, so each has a buffer.
var (
	input, answers buffer
	isRequesting   bool
)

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
	b := &input
	if isRequesting {
		b = &answers
	}
	if b.bytes < uintptr(size) {
		b.bytes = max(2*b.bytes, bufferBytesMin)
		for b.bytes < uintptr(size) {
			b.bytes *= 2
		}
		if b.start = uintptr(sbrk(b.bytes)); b.start == 0 {
			panic("out of memory")
		}
	}
	return unsafe.Pointer(b.start)
}

// Outcome is a result<string, string>. It avoids Go pointers, which have 64 bits: Wasm addresses have 32.
type Outcome struct{ IsError, Text, Length uint32 }
