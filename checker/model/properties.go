package model

import "coup/history"

// Properties are what code other than a model's own checker needs to know about it.
type Properties struct {
	// Leases means that objects expire unless their holder renews them. A clock fault can break such leases in a correct
	// system.
	Leases bool
	// Accumulates means that an object keeps every change, so each one must be observed. Other objects come and go, and
	// some are always left unread when a test ends.
	Accumulates bool
	// Observer, if set, is the only operation that counts as observing an object.
	Observer history.F
	// Versioned means that the objects are registers whose old versions can be read too.
	Versioned bool
	// Reads is the type of the result of a history.Read.
	Reads ValueType
	// Integers means that objects hold nothing but integers.
	Integers bool
	// Consumes means that the final reads remove the elements of an object.
	Consumes bool
	// SharesKeys means that all windows of a soak must use the same keys.
	SharesKeys bool
	// SoakLimit is a sentence about the part of the guarantee that a soak checks only within a window. It is empty if
	// reading the data of earlier windows again covers the whole guarantee.
	SoakLimit string
}

// A ValueType is a set of history.Value types.
type ValueType int

// The value types.
const (
	AnyValue     ValueType = iota
	IntegerValue           // an integer of any size
	TextValue              // a string or an integer
	ListValue
)

// PropertiesOf returns the properties of the named model, or none if there is no such model.
func PropertiesOf(name string) Properties {
	m, _ := Find(name)
	return m.properties
}
