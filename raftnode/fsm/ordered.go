package fsm

import (
	"cmp"

	"github.com/tidwall/btree"
)

// An orderedMap is a copy-on-write map that iterates in key order.
//
// It is an interface to keep builds fast: the compiler instantiates every generic type that is reachable from an
// imported type again in each importing package, and most of raftnode imports KV.
type orderedMap[K cmp.Ordered, V any] interface {
	Get(key K) (V, bool)
	Set(key K, value V) (previous V, replaced bool)
	Delete(key K) (previous V, deleted bool)
	Len() int
	// Ascend visits the entries in order, starting at the key from, until visit returns false.
	Ascend(from K, visit func(K, V) bool)
	// Copy returns an independent copy in constant time.
	Copy() orderedMap[K, V]
	// Iter returns an iterator that is positioned before the first entry.
	Iter() iterator[K, V]
}

// An iterator visits the entries of an orderedMap. Key and Value are valid after Next has returned true.
type iterator[K cmp.Ordered, V any] interface {
	Next() bool
	Key() K
	Value() V
}

// degree is the degree of the state's B-trees: half the number of children of a node. After a snapshot, nodes are
// copied on write.
const degree = 16

func newOrderedMap[K cmp.Ordered, V any]() orderedMap[K, V] {
	return tree[K, V]{btree.NewMap[K, V](degree)}
}

// A tree implements orderedMap with a B-tree.
type tree[K cmp.Ordered, V any] struct{ *btree.Map[K, V] }

func (t tree[K, V]) Copy() orderedMap[K, V] { return tree[K, V]{t.Map.Copy()} }

func (t tree[K, V]) Iter() iterator[K, V] {
	i := t.Map.Iter()
	return &i
}
