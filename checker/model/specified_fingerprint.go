package model

import (
	"cmp"
	"hash/maphash"
	"math"
	"reflect"
	"slices"
	"time"
)

var fingerprintSeed = maphash.MakeSeed()

// fingerprint hashes everything that is reachable from a state, including unexported fields. It cannot see the
// variables that a function has captured.
func fingerprint(state any) uint64 {
	return fingerprinter{}.hash(reflect.ValueOf(state))
}

// A fingerprinter holds the hash of each reference that it has followed, or 0 while it is inside one, which ends
// cycles. A nil fingerprinter follows no references, and hashes their addresses.
type fingerprinter map[stateReference]uint64

type stateReference struct {
	of      reflect.Type
	address uintptr
	length  int
}

func combineHashes(a, b uint64) uint64 { return maphash.Comparable(fingerprintSeed, [2]uint64{a, b}) }

func (f fingerprinter) hash(v reflect.Value) uint64 {
	if kind := v.Kind(); kind != reflect.Pointer && kind != reflect.Map && kind != reflect.Slice {
		return f.contents(v)
	}
	if f == nil || v.Type() == reflect.TypeFor[*time.Location]() { // a location is initialized on its first use
		return uint64(v.Pointer())
	}
	r := stateReference{of: v.Type(), address: v.Pointer()}
	if v.Kind() == reflect.Slice {
		r.length = v.Len()
	}
	if _, seen := f[r]; !seen {
		f[r] = 0
		f[r] = f.contents(v)
	}
	return f[r]
}

func (f fingerprinter) contents(v reflect.Value) (sum uint64) {
	switch kind := v.Kind(); {
	case kind == reflect.Invalid:
		return 0
	case v.CanInt():
		sum = uint64(v.Int())
	case v.CanUint():
		sum = v.Uint()
	case v.CanFloat():
		sum = math.Float64bits(v.Float())
	case v.CanComplex():
		sum = combineHashes(math.Float64bits(real(v.Complex())), math.Float64bits(imag(v.Complex())))
	case kind == reflect.Bool:
		sum = maphash.Comparable(fingerprintSeed, v.Bool())
	case kind == reflect.String:
		sum = maphash.String(fingerprintSeed, v.String())
	case kind == reflect.Pointer || kind == reflect.Interface:
		sum = f.hash(v.Elem())
	case kind == reflect.Struct:
		for _, field := range v.Fields() {
			sum = combineHashes(sum, f.hash(field))
		}
	case kind == reflect.Slice || kind == reflect.Array:
		for i := range v.Len() {
			sum = combineHashes(sum, f.hash(v.Index(i)))
		}
	case kind == reflect.Map:
		sum = f.entries(v)
	case kind == reflect.Chan:
		sum = uint64(v.Len())
	default:
		sum = uint64(v.Pointer())
	}
	return combineHashes(sum, maphash.Comparable(fingerprintSeed, v.Type()))
}

// entries hashes a map. It visits the entries in a fixed order, since the hash of a cycle depends on where it starts.
func (f fingerprinter) entries(v reflect.Value) (sum uint64) {
	type entry struct {
		order      uint64
		key, value reflect.Value
	}
	var all []entry
	for key, value := range v.Seq2() {
		all = append(all, entry{fingerprinter(nil).hash(key), key, value})
	}
	slices.SortFunc(all, func(a, b entry) int { return cmp.Compare(a.order, b.order) })
	for _, e := range all {
		sum += combineHashes(f.hash(e.key), f.hash(e.value))
	}
	return sum
}
