// Keeps what two references in one value share. JSON has a copy for each, and an alias says which copy to replace.

package millrace

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// alias says that a reference refers to the memory of another. It is stored with states, so its names in JSON must not
// change.
type alias struct {
	At []string `json:"at"`
	// To leads to a map, to what a pointer points to, or to the slice or array that a slice is a part of.
	To []string `json:"to"`
	// From is the index at which that part begins.
	From int `json:"from,omitempty"`
}

// withAliases adds the aliases of a value to its supplement, which may be nil.
func (m *supplement) withAliases(v reflect.Value) *supplement {
	if referenceCount(v.Type()) < manyReferences || overlapping(referencesIn(v, false)) == nil {
		return m
	}
	m = cmp.Or(m, &supplement{})
	for _, group := range overlapping(referencesIn(v, true)) {
		aliases, ok := aliasesIn(group)
		if !ok {
			return refused("has references that share a part of their memory, at %s and %s; copy one of them, as slices.Clone does",
				shownPath(group[0].path), shownPath(group[len(group)-1].path))
		}
		m.Aliases = append(m.Aliases, aliases...)
	}
	// The longest paths come first, so that no path leads through a reference that has been replaced.
	slices.SortFunc(m.Aliases, func(one, other alias) int {
		return cmp.Or(cmp.Compare(len(other.At), len(one.At)), slices.Compare(one.At, other.At))
	})
	return m
}

func shownPath(path []string) string {
	return "." + strings.Join(slices.DeleteFunc(slices.Clone(path), func(step string) bool { return step == pointeeStep }), ".")
}

// aliasesIn finds a reference whose memory has that of all others in a group, and returns the aliases of those.
func aliasesIn(group []reference) (aliases []alias, ok bool) {
	tried := map[reflect.Type]bool{}
	for at, owner := range group {
		if owner.start != group[0].start || owner.end != group[0].end || tried[owner.value.Type()] {
			continue
		}
		tried[owner.value.Type()], aliases, ok = true, nil, true
		for other := 0; other < len(group) && ok; other++ {
			if other != at {
				var found alias
				found, ok = group[other].within(owner)
				aliases = append(aliases, found)
			}
		}
		if ok {
			break
		}
	}
	return aliases, ok
}

// within descends from the owner to the memory of a reference.
func (r reference) within(owner reference) (alias, bool) {
	found, v, start := alias{At: r.path, To: slices.Clone(owner.path)}, owner.value, owner.start
	if v.Kind() == reflect.Pointer {
		found.To, v = append(found.To, pointeeStep), v.Elem()
	}
	for wanted := r.value.Type(); r.end <= owner.end; {
		isList, step := v.Kind() == reflect.Slice || v.Kind() == reflect.Array, ""
		switch {
		case wanted.Kind() == reflect.Map:
			return found, true
		case wanted.Kind() == reflect.Pointer && start == r.start && v.CanAddr() && v.Addr().Type().ConvertibleTo(wanted):
			return found, true
		case wanted.Kind() == reflect.Slice && isList && v.Type().Elem() == wanted.Elem():
			found.From = int((r.start - start) / wanted.Elem().Size())
			return found, true
		case shapeOf(v.Type()).writesItself(v.CanAddr()):
			return found, false
		case isList:
			at := int((r.start - start) / v.Type().Elem().Size())
			step, v = strconv.Itoa(at), v.Index(at)
		default:
			fields := shapeOf(v.Type()).fields
			at := slices.IndexFunc(fields, func(f field) bool { return r.start < start+f.Offset+f.Type.Size() })
			if at < 0 || fields[at].isHidden || fields[at].isSkipped {
				return found, false
			}
			step, v = fields[at].Name, v.Field(fields[at].Index[0])
		}
		found.To, start = append(found.To, step), v.UnsafeAddr()
	}
	return found, false
}

// applyAliases replaces the copies in a value. It skips those that a later version of the type no longer has.
func applyAliases(aliases []alias, v reflect.Value) {
	targets := make([]reflect.Value, len(aliases))
	for at, a := range aliases {
		follow(v, a.To, func(target reflect.Value) { targets[at] = target })
	}
	for at, a := range aliases {
		follow(v, a.At, func(place reflect.Value) { a.replace(place, targets[at]) })
	}
}

func (a alias) replace(place, target reflect.Value) {
	copied := held(place)
	if !copied.IsValid() || !target.IsValid() || !place.CanSet() {
		return
	}
	if copied.Kind() != reflect.Pointer {
		target = held(target)
	}
	switch kind := target.Kind(); {
	case copied.Kind() == reflect.Pointer && target.CanAddr():
		target = target.Addr()
	case copied.Kind() == reflect.Slice && (kind == reflect.Slice || kind == reflect.Array && target.CanAddr()):
		end := a.From + copied.Len()
		if end > target.Len() {
			return
		}
		target = target.Slice3(a.From, end, end)
	}
	if target.Kind() == copied.Kind() && target.CanInterface() && target.Type().ConvertibleTo(copied.Type()) {
		place.Set(target.Convert(copied.Type()))
	}
}

// held returns what an interface holds, or any other value itself.
func held(v reflect.Value) reflect.Value {
	if v.Kind() == reflect.Interface {
		return v.Elem()
	}
	return v
}

// follow calls f with the part of a value that a path leads to, if there is one. f may change the part.
func follow(v reflect.Value, path []string, f func(reflect.Value)) {
	if len(path) == 0 {
		f(v)
		return
	}
	switch v = held(v); v.Kind() {
	case reflect.Pointer:
		if path[0] == pointeeStep && !v.IsNil() {
			follow(v.Elem(), path[1:], f)
		}
	case reflect.Struct:
		for _, field := range shapeOf(v.Type()).fields {
			if field.wasNamed(path[0], v.Type()) {
				follow(v.Field(field.Index[0]), path[1:], f)
			}
		}
	case reflect.Slice, reflect.Array:
		if at, err := strconv.Atoi(path[0]); err == nil && at < v.Len() {
			follow(v.Index(at), path[1:], f)
		}
	case reflect.Map:
		if key, ok := keyNamed(v.Type(), path[0]); ok && v.MapIndex(key).IsValid() {
			entry := reflect.New(v.Type().Elem()).Elem()
			entry.Set(v.MapIndex(key))
			follow(entry, path[1:], f)
			v.SetMapIndex(key, entry)
		}
	}
}

// keyNamed returns the key that has this name in the JSON of a map.
func keyNamed(t reflect.Type, name string) (reflect.Value, bool) {
	one := reflect.New(reflect.MapOf(t.Key(), reflect.TypeFor[bool]()))
	if json.Unmarshal(writeJSON(nil, map[string]any{name: nil}), one.Interface()) != nil || one.Elem().Len() != 1 {
		return reflect.Value{}, false
	}
	return one.Elem().MapKeys()[0], true
}
