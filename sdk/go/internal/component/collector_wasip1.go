// Shortens the cycles of Go's garbage collector.

package component

import (
	"runtime/debug"
	_ "unsafe" // for go:linkname
)

// writeBarrier is enabled while the collector is marking. The runtime promises to keep it (go.dev/issue/67401).
//
//go:linkname writeBarrier runtime.writeBarrier
var writeBarrier struct {
	isEnabled bool
	_         uint64
}

// FinishCollection completes a garbage collection that has started. With only one thread, the collector would spread
// its work over many calls, during which every write of a pointer is slow.
func FinishCollection() {
	if writeBarrier.isEnabled {
		// Turning the collector off waits for its marking to end.
		percent := debug.SetGCPercent(-1)
		debug.SetGCPercent(percent)
	}
}
