// Restores what encoding/json drops from common values: the zone of a time, the difference between nil and empty, and the like.

package millrace

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"time"
)

// supplement is what a value needs besides its JSON. It is stored with states, so its names in JSON must not change.
type supplement struct {
	// Parts has the supplements of fields, elements or entries, by their names in Go, indexes or keys.
	Parts   map[string]*supplement `json:"parts,omitempty"`
	Zone    *zone                  `json:"zone,omitempty"`
	IsEmpty bool                   `json:"empty,omitempty"`
	IsNil   bool                   `json:"nil,omitempty"`
	// IsAllocated is set for a pointer that would come back nil.
	IsAllocated    bool `json:"allocated,omitempty"`
	IsNegativeZero bool `json:"negative,omitempty"`
	// Bytes is the content of a slice of bytes, or the binary form of a big.Float.
	Bytes []byte `json:"bytes,omitempty"`
	// Aliases are only in the supplement of a whole value.
	Aliases []alias `json:"aliases,omitempty"`

	// refusal says why the part of the value at path cannot be restored.
	refusal, path string
}

// with adds the supplement of a part to a supplement, which may be nil. A refusal replaces it, and shows the name in this format.
func (m *supplement) with(name, format string, part *supplement) *supplement {
	switch {
	case m != nil && m.refusal != "":
		return m
	case part.refusal != "":
		part.path = fmt.Sprintf(format, name) + part.path
		return part
	case m == nil:
		m = &supplement{Parts: map[string]*supplement{}}
	}
	m.Parts[name] = part
	return m
}

// allocated makes the supplement of a value, which may be nil, that of a pointer to it.
func (m *supplement) allocated() *supplement {
	if m == nil {
		m = &supplement{}
	}
	m.IsAllocated = true
	return m
}

// apply completes a value that encoding/json has read. It skips parts that a later version of the type no longer has.
func (m *supplement) apply(v reflect.Value) {
	if m == nil || !v.IsValid() {
		return
	}
	switch kind := v.Kind(); {
	case kind == reflect.Pointer:
		if m.IsAllocated && v.IsNil() && v.CanSet() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		m.apply(v.Elem())
	case m.Zone != nil && v.Type() == timeType && v.CanSet():
		location, err := m.Zone.location()
		if err != nil {
			panic(err)
		}
		dropped := time.Duration(m.Zone.OffsetSeconds%60) * time.Second
		v.Set(reflect.ValueOf(v.Interface().(time.Time).Add(-dropped).In(location)))
	case m.IsNil && v.CanSet():
		v.SetZero()
	case m.IsNegativeZero && v.CanFloat() && v.CanSet():
		v.SetFloat(math.Copysign(0, -1))
	case m.Bytes != nil && kind == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		v.SetBytes(slices.Clone(m.Bytes))
	case m.Bytes != nil && isBigFloat(v.Type()) && v.CanSet():
		// Otherwise the number would be rounded to the precision that it has now.
		v.SetZero()
		if err := v.Addr().Interface().(binary).GobDecode(m.Bytes); err != nil {
			panic(err)
		}
	case m.IsEmpty && kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
	case m.IsEmpty && kind == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
	case kind == reflect.Struct:
		fields := shapeOf(v.Type()).fields
		for at := range fields {
			f := &fields[at]
			part := m.Parts[f.Name]
			if part == nil && m.Parts[f.name] != nil && f.wasNamed(f.name, v.Type()) {
				part = m.Parts[f.name]
			}
			if part != nil {
				part.apply(v.Field(f.Index[0]))
			}
		}
	case kind == reflect.Slice || kind == reflect.Array:
		for at := range v.Len() {
			m.Parts[strconv.Itoa(at)].apply(v.Index(at))
		}
	case kind == reflect.Map:
		for _, key := range v.MapKeys() {
			if part := m.Parts[nameOf(key)]; part != nil {
				entry := reflect.New(v.Type().Elem()).Elem()
				entry.Set(v.MapIndex(key))
				part.apply(entry)
				v.SetMapIndex(key, entry)
			}
		}
	}
}
