// Gives a time its own *Location back. The operator == compares that pointer, so an equal zone is not enough.

package millrace

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// zone describes a *time.Location. It is stored with states, so its names in JSON must not change.
type zone struct {
	Name string `json:"name"`
	// OffsetSeconds is more precise than RFC 3339, which has only minutes.
	OffsetSeconds int  `json:"offset"`
	IsFixed       bool `json:"fixed,omitempty"`
}

func (o *outlet) inspectTime(t time.Time) *supplement {
	location := t.Location()
	// The component's local time is UTC, so an instant is one key in both.
	if !o.mustComeBack() || location == time.UTC || location == time.Local && o.has(asKey) {
		return nil
	}
	abbreviation, offset := t.Zone()
	start, end := t.ZoneBounds()
	z := &zone{location.String(), offset, abbreviation == location.String() && start.IsZero() && end.IsZero()}
	if location == time.Local {
		// With TZ set, it has the name of another zone.
		z.Name, z.IsFixed = "Local", false
	}
	// A mere offset comes back by itself, unless it is taken for UTC or the local time, or gets a new *Location.
	_, local := t.Local().Zone()
	isOffset := z.IsFixed && z.Name == "" && offset%60 == 0
	if isOffset && (o.has(asKey) || offset != 0 && offset != local && time.FixedZone("", offset) == location) {
		return nil
	}
	back, err := z.location()
	if isInComponent && z.IsFixed && back != location {
		// A zone of the database may look fixed, as EST does. A key has to keep its text.
		if back, err = time.LoadLocation(z.Name); !o.has(asKey) {
			z.IsFixed = false
		}
	}
	switch {
	case !isInComponent && err != nil:
		return refused("is in a time zone that cannot be loaded again: %v", err)
	case isInComponent && back != location:
		return refused("would not be == to itself when it is deserialized in the zone %q: use UTC(), or take the zone from "+
			"time.LoadLocation or time.FixedZone and let `millrace build` run `go build` of an installed Go, without -o", z.Name)
	case !isInComponent && location != time.Local:
		testZones.remember(*z, location)
	}
	return &supplement{Zone: z}
}

// isInComponent is false in a test's process. In a component, the package time itself has one *Location for each zone
// (internal/component/zoneinfo.go.txt).
const isInComponent = runtime.GOOS == "wasip1"

func (z zone) location() (*time.Location, error) {
	if known := testZones.find(z); known != nil {
		return known, nil
	}
	if z.IsFixed {
		return time.FixedZone(z.Name, z.OffsetSeconds), nil
	}
	return time.LoadLocation(z.Name)
}

// writtenZones has the *Location that was last written for each zone. Only a test's process fills it: no state there is
// older than the process.
type writtenZones struct {
	locations sync.Map
	writes    atomic.Int64
}

var testZones writtenZones

// identity leaves out the offset of a zone that has several.
func (z zone) identity() zone {
	if z.IsFixed {
		return z
	}
	return zone{Name: z.Name}
}

func (w *writtenZones) remember(z zone, location *time.Location) {
	w.locations.Store(z.identity(), location)
	w.writes.Add(1)
}

func (w *writtenZones) find(z zone) *time.Location {
	known, _ := w.locations.Load(z.identity())
	location, _ := known.(*time.Location)
	return location
}
