package history

import (
	"errors"
	"fmt"
)

// initName is the operation with which some Jepsen tests create a counter.
const initName = "init"

// isDecrement reports whether name is what a Jepsen test calls a subtraction from a counter.
func isDecrement(name string) bool { return name == "decr" || name == "dec" || name == "decrement" }

// ednFunction is like function, but also resolves decrements and initializations, which become additions.
func ednFunction(name string) F {
	if isDecrement(name) || name == initName {
		return Add
	}
	return function(name)
}

// addend returns the argument of the addition that stands for an operation with the given name and argument. Without
// an argument, a counter starts at 0 and changes by 1.
func addend(name string, v Value) (Value, error) {
	n, integer := v.(Int)
	switch {
	case v == nil && name == initName:
		return Int(0), nil
	case v == nil && isDecrement(name):
		return Int(-1), nil
	case v == nil:
		return Int(1), nil
	case name == initName && !integer, isDecrement(name) && (!integer || n < 0): // the sign would be ambiguous
		return nil, fmt.Errorf("its :value is %v, which a counter's :%s cannot take", v, name)
	case isDecrement(name):
		return -n, nil
	}
	return v, nil
}

// initializations checks that each initialization completes before all other operations on its counter. It overwrites
// the counter, so only then does it equal an addition.
//
// The map holds the keys that have been used, and whether their initialization may still take effect.
type initializations map[string]bool

func (pending initializations) check(e Event, isInit bool) error {
	open, used := pending[e.Key]
	if e.Type == Invoke && (open || used && isInit) {
		return errors.New("an :init must complete before any other operation on its counter begins")
	}
	pending[e.Key] = isInit && (e.Type == Invoke || e.Type == Info)
	return nil
}
