// Imports the interface services of sdk/core/wit.

package component

import (
	"bytes"
	"errors"
	"sync"
	"unsafe"
)

//go:wasmimport millrace:functions/services@0.1.0 request
func request(text unsafe.Pointer, length uint32, outcome unsafe.Pointer)

// The arguments of a request are not on the stack, which may move when the import calls allocate.
var (
	turn     sync.Mutex
	asked    []byte
	answered Outcome
)

// stackReserveBytes is more than allocate needs.
const stackReserveBytes = 2048

// reserveStack lets the stack grow and other goroutines run now. Both may read the clock, which allocate must not.
//
//go:noinline
func reserveStack(at int) byte {
	var reserve [stackReserveBytes]byte
	reserve[at%stackReserveBytes] = 1
	return reserve[0]
}

// Request sends a request to the services and returns their answer. Both are JSON.
func Request(text []byte) ([]byte, error) {
	// Another goroutine could run, and overwrite the answer, before it is copied.
	turn.Lock()
	defer turn.Unlock()
	reserveStack(len(text))
	asked, isRequesting = text, true
	request(unsafe.Pointer(unsafe.SliceData(asked)), uint32(len(asked)), unsafe.Pointer(&answered))
	asked, isRequesting = nil, false
	answer := unsafe.Slice((*byte)(unsafe.Pointer(uintptr(answered.Text))), answered.Length)
	if uint8(answered.IsError) != 0 {
		return nil, errors.New(string(answer))
	}
	return bytes.Clone(answer), nil
}
