package register

import (
	"iter"
	"maps"
	"slices"

	"coup/history"
)

// A valueTable maps the values that a register may hold to their writes. There are usually a few integers, which a list
// finds several times faster than a map does. The zero value is an empty table.
type valueTable struct {
	integers []integerValue // the latest last
	others   map[history.Value]*written
}

type integerValue struct {
	value   history.Int
	written *written
}

// maxListed is the number of integers beyond which they are kept in the map.
const maxListed = 48

func (t *valueTable) len() int { return len(t.integers) + len(t.others) }

// position returns the index of a value in t.integers, or -1.
func (t *valueTable) position(value history.Value) int {
	if n, is := value.(history.Int); is {
		for i, v := range slices.Backward(t.integers) {
			if v.value == n {
				return i
			}
		}
	}
	return -1
}

// get returns the write of a value, or nil.
func (t *valueTable) get(value history.Value) *written {
	if i := t.position(value); i >= 0 {
		return t.integers[i].written
	}
	if len(t.others) == 0 {
		return nil
	}
	return t.others[value]
}

func (t *valueTable) set(value history.Value, w *written) {
	t.delete(value)
	if n, is := value.(history.Int); is && len(t.integers) < maxListed {
		t.integers = append(t.integers, integerValue{n, w})
		return
	}
	if t.others == nil {
		t.others = map[history.Value]*written{}
	}
	t.others[value] = w
}

func (t *valueTable) delete(value history.Value) {
	if i := t.position(value); i >= 0 {
		t.integers = slices.Delete(t.integers, i, i+1)
	} else if len(t.others) > 0 {
		delete(t.others, value)
	}
}

// deleteFunc deletes the values whose writes satisfy a condition.
func (t *valueTable) deleteFunc(del func(*written) bool) {
	t.integers = slices.DeleteFunc(t.integers, func(v integerValue) bool { return del(v.written) })
	before := len(t.others)
	maps.DeleteFunc(t.others, func(_ history.Value, w *written) bool { return del(w) })
	if len(t.others) == 0 {
		t.others = nil
	} else if len(t.others) < before/8 { // a map does not shrink by itself
		t.others = maps.Clone(t.others)
	}
}

// all yields the values and their writes, in no particular order.
func (t *valueTable) all() iter.Seq2[history.Value, *written] {
	return func(yield func(history.Value, *written) bool) {
		for _, v := range t.integers {
			if !yield(v.value, v.written) {
				return
			}
		}
		maps.All(t.others)(yield)
	}
}
