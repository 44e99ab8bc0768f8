package workload

import (
	"fmt"
	"slices"

	"coup/history"
)

// LargeValues is the word with which a client declares that it stores strings of up to MaxValueSize bytes, and not only
// numbers.
const LargeValues = "large-values"

// Capabilities describe what a client can do with a register. The zero value describes a client that declares nothing:
// it reads, writes and compares-and-sets numbers.
type Capabilities struct {
	NoCAS       bool // it has no compare-and-set
	Delete      bool // it deletes keys
	LargeValues bool // it stores strings; see TextValues
}

// ParseCapabilities interprets the words that a client declares. If they include any of read, write and cas, the client
// supports only the listed ones among these three. Words that do not concern registers, such as role, are ignored.
func ParseCapabilities(declared []string) (Capabilities, error) {
	has := func(f history.F) bool { return slices.Contains(declared, string(f)) }
	c := Capabilities{Delete: has(history.Delete), LargeValues: slices.Contains(declared, LargeValues)}
	if !has(history.Read) && !has(history.Write) && !has(history.CAS) {
		return c, nil
	}
	c.NoCAS = !has(history.CAS)
	for _, f := range []history.F{history.Read, history.Write} {
		if !has(f) {
			return c, fmt.Errorf("the client declares its operations, but %s is not among them: "+
				"registers cannot be tested without read and write", f)
		}
	}
	return c, nil
}

// HasReaders reports whether the named workload uses Options.Readers.
func HasReaders(name string) bool { return TraitsOf(name).Readers }

// UsesRegisters reports whether the named workload reads and writes registers, so that Capabilities apply to it.
func UsesRegisters(name string) bool { return TraitsOf(name).Registers }
