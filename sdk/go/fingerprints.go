// Hashes the content of any value, so that a check can tell whether it has changed. Unlike encoding, this never fails
// and calls none of the application's methods.

package millrace

import (
	"hash/maphash"
	"math"
	"reflect"
	"time"
	"unsafe"
)

// fingerprintPartsMax limits the cost of a fingerprint. A value with more parts, or with a cycle, has none.
const fingerprintPartsMax = 2000

// fingerprint is a hash of a value and all that it refers to.
type fingerprint uint64

const noFingerprint fingerprint = 0

var fingerprintSeed = maphash.MakeSeed()

func (f fingerprint) differsFrom(other fingerprint) bool {
	return f != other && f != noFingerprint && other != noFingerprint
}

func (f fingerprint) followedBy(next fingerprint) fingerprint {
	mixed := (f*31 + next + 1) * goldenRatio
	return mixed ^ mixed>>32
}

// object identifies a map, a slice or the target of a pointer. It keeps that memory from being reused.
type object struct {
	address unsafe.Pointer
	of      reflect.Type
	length  int
}

func fingerprintOf(value any) fingerprint {
	var w fingerprintWalk
	return w.visit(reflect.ValueOf(value))
}

// objectsIn returns the fingerprint of each object that a value refers to.
func objectsIn(value any) map[object]fingerprint {
	w := fingerprintWalk{objects: map[object]fingerprint{}}
	w.visit(reflect.ValueOf(value))
	return w.objects
}

type fingerprintWalk struct {
	parts int
	// objects is nil unless they are collected.
	objects map[object]fingerprint
}

func (w *fingerprintWalk) isExhausted() bool { return w.parts > fingerprintPartsMax }

func (w *fingerprintWalk) visit(v reflect.Value) fingerprint {
	w.parts++
	if w.isExhausted() {
		return noFingerprint
	}
	hash := w.content(v).followedBy(fingerprint(v.Kind()))
	if w.isExhausted() {
		return noFingerprint
	}

	if w.objects != nil {
		switch v.Kind() {
		case reflect.Pointer, reflect.Map:
			w.objects[object{v.UnsafePointer(), v.Type(), 0}] = hash
		case reflect.Slice:
			w.objects[object{v.UnsafePointer(), v.Type(), v.Len()}] = hash
		}
	}
	return hash
}

func (w *fingerprintWalk) content(v reflect.Value) (hash fingerprint) {
	switch kind := v.Kind(); {
	case kind == reflect.Bool && v.Bool():
		return 1
	case v.CanInt():
		return fingerprint(v.Int())
	case v.CanUint():
		return fingerprint(v.Uint())
	case v.CanFloat():
		return fingerprint(math.Float64bits(v.Float()))
	case kind == reflect.String:
		return fingerprint(maphash.String(fingerprintSeed, v.String()))
	case kind == reflect.Pointer || kind == reflect.Interface:
		return w.visit(v.Elem())
	case kind == reflect.Struct && !isMeantForSharing(v.Type()):
		for at := range v.NumField() {
			hash = hash.followedBy(w.visit(v.Field(at)))
		}
	case kind == reflect.Slice || kind == reflect.Array:
		for at := 0; at < v.Len() && !w.isExhausted(); at++ {
			hash = hash.followedBy(w.visit(v.Index(at)))
		}
	case kind == reflect.Map:
		// A sum does not depend on the order of the entries.
		for entries := v.MapRange(); entries.Next() && !w.isExhausted(); {
			hash += w.visit(entries.Key()).followedBy(w.visit(entries.Value()))
		}
	}
	return hash
}

// isMeantForSharing reports whether a struct may change while it is only read, as a cache or a mock does.
func isMeantForSharing(t reflect.Type) bool {
	for _, f := range shapeOf(t).fields {
		if pointee(f.Type).PkgPath() == "sync" {
			return true
		}
	}
	return t == reflect.TypeFor[time.Location]()
}
