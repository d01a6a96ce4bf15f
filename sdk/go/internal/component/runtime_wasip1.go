// Gives Go's runtime the host's random numbers and time zones.

package component

import (
	_ "time"   // has to be initialised first
	_ "unsafe" // for go:linkname
)

// zoneSources are the folders in which time.LoadLocation looks. Go knows none for WASI.
//
//go:linkname zoneSources time.platformZoneSources
var zoneSources []string

func init() { zoneSources = append(zoneSources, "/usr/share/zoneinfo/") }

// globalRand has the layout of the runtime's variable, from which it seeds the generator behind math/rand, math/rand/v2
// and hash/maphash. The runtime has no function that seeds it twice.
//
//go:linkname globalRand runtime.globalRand
var globalRand struct {
	lock  uintptr
	seed  [32]byte
	state struct {
		buffer              [32]uint64
		seed                [4]uint64
		used, size, counter uint32
	}
	isSeeded bool
}

//go:linkname randinit runtime.randinit
func randinit()

//go:linkname mrandinit runtime.mrandinit
func mrandinit(thread uintptr)

//go:linkname getm runtime.getm
func getm() uintptr

// SeedAnew seeds the runtime's random numbers from the host's, which were constant when the runtime started. It returns
// false, and changes nothing, if this version of Go keeps its seed in another way.
func SeedAnew() bool {
	g := &globalRand
	if !g.isSeeded || g.seed != [32]byte{} || int(g.state.size) != len(g.state.buffer) {
		return false
	}
	g.isSeeded = false
	randinit()
	mrandinit(getm())
	return true
}
