package exactreplay

// This file holds the part of the patch that makes the iteration order of maps independent of heap addresses.
//
// Addresses cannot be reproduced: they depend on the size of the environment, and even on the number of digits in the
// process ID. Every node depends on that order, because a context cancels its children from a map with pointer keys. So
// a pointer is hashed by an identity that it gets when it is first used as a key, and its object is never freed. This
// also covers sync.Map and maphash.Comparable, which borrow the hash function of a map type.

// hasherMethod is appended to internal/abi/map.go, where it takes the place of the field Hasher.
const hasherMethod = `

var SimulatedHash func(*Type, unsafe.Pointer, uintptr) uintptr

func (mt *MapType) Hasher(key unsafe.Pointer, seed uintptr) uintptr {
	if mt.Key.Pointers() && mt.Key.Kind() != String && SimulatedHash != nil {
		return SimulatedHash(mt.Key, key, seed)
	}
	return mt.AddressHasher(key, seed)
}
`

// identityHash is appended to runtime/alg.go.
const identityHash = `

func simulatedInstallHash() { abi.SimulatedHash = simulatedHash }

// simulatedHash is like typehash, but hashes the identity of each pointer.
func simulatedHash(t *_type, p unsafe.Pointer, h uintptr) uintptr {
	if !t.Pointers() {
		return typehash(t, p, h)
	}
	switch t.Kind() {
	case abi.Pointer, abi.UnsafePointer, abi.Chan:
		id := simulatedIdentity(*(*unsafe.Pointer)(p)) ^ uint64(h)
		return trimHash(uintptr(simulatedNext(&id)))
	case abi.Interface:
		var dynamic *_type
		if len((*interfacetype)(unsafe.Pointer(t)).Methods) == 0 {
			dynamic = (*eface)(p)._type
		} else if tab := (*iface)(p).tab; tab != nil {
			dynamic = tab.Type
		}
		switch data := &(*eface)(p).data; {
		case dynamic == nil || dynamic.Equal == nil: // typehash handles nil, and panics at an unhashable type
		case dynamic.IsDirectIface():
			return simulatedHash(dynamic, unsafe.Pointer(data), h)
		default:
			return simulatedHash(dynamic, *data, h)
		}
	case abi.Array:
		a := (*arraytype)(unsafe.Pointer(t))
		for i := range a.Len {
			h = simulatedHash(a.Elem, add(p, i*a.Elem.Size_), h)
		}
		return h
	case abi.Struct:
		for _, f := range (*structtype)(unsafe.Pointer(t)).Fields {
			if !f.Name.IsBlank() {
				h = simulatedHash(f.Typ, add(p, f.Offset), h)
			}
		}
		return h
	}
	return typehash(t, p, h)
}

type simulatedObject struct {
	id   uint64
	keep unsafe.Pointer // so that no other object gets its address
}

// In a bubble, identities restart at each instant, so that one additional key does not change all later ones.
var simulatedObjects struct {
	lock            mutex
	byAddress       map[uintptr]simulatedObject
	instant         int64
	inside, outside uint64
}

func simulatedIdentity(p unsafe.Pointer) uint64 {
	if p == nil {
		return 0
	}
	if spanOfHeap(uintptr(p)) == nil { // a global, or a variable on the stack, which is in no map
		return uint64(uintptr(p) - firstmoduledata.text)
	}
	all := &simulatedObjects
	lock(&all.lock)
	object, known := all.byAddress[uintptr(p)]
	if !known {
		stream := &all.outside
		if b := getg().bubble; b != nil {
			if stream = &all.inside; all.instant != b.now {
				all.instant, all.inside = b.now, ^uint64(b.now-simulated.epoch)
			}
		}
		if all.byAddress == nil {
			all.byAddress = map[uintptr]simulatedObject{}
		}
		object = simulatedObject{simulatedNext(stream), p}
		all.byAddress[uintptr(p)] = object
	}
	unlock(&all.lock)
	return object.id
}
`

// inlineHash makes the fast paths for word-sized keys call Hasher for pointers. Unpatched, they hash the key
// themselves. A path that was missed would lose keys, hence the exact count.
var inlineHash = change{
	from: "\tif memHashAESImplemented && UseAeshash {\n",
	to: "if k := key; typ.Key.Pointers() {\nhash = typ.Hasher(abi.NoEscape(unsafe.Pointer(&k)), m.seed)\n" +
		"} else if memHashAESImplemented && UseAeshash {\n",
	times: 3,
}
