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
	RevisionCapabilities
}

// The words of a declaration that concern revisions, besides the names of operations.
const (
	WatchProgress = "watch-progress" // a history.WatchStream may request progress
	ManyWatches   = "many-watches"   // it may have hundreds of watches, and be read late
	AutoCompact   = "auto-compact"   // the store discards old revisions without a history.Compact
)

// RevisionCapabilities are the optional parts of the workloads mvcc and retention.
type RevisionCapabilities struct {
	ReadAt, ReadAtAndWrite                  bool
	WatchStream, WatchProgress, ManyWatches bool
	AutoCompacts                            bool
	Trim, Purge                             bool
}

// Check returns an error if the named workload would test nothing of its own with these capabilities.
func (c RevisionCapabilities) Check(workload string) error {
	const problem = "the workload %s needs a client that declares %s or %s"
	switch {
	case IsUserDefined(workload):
	case workload == mvccWorkload.Name && !c.ReadAt && !c.WatchStream:
		return fmt.Errorf(problem, workload, history.ReadAt, history.WatchStream)
	case workload == mvccWorkload.Name && !c.WatchStream && (c.WatchProgress || c.ManyWatches):
		return fmt.Errorf("a client that declares %s or %s must also declare %s", WatchProgress, ManyWatches,
			history.WatchStream)
	case workload == retentionWorkload.Name && !c.Trim && !c.Purge:
		return fmt.Errorf(problem, workload, history.Trim, history.Purge)
	}
	return nil
}

// ParseCapabilities interprets the words that a client declares. If they include any of read, write and cas, the client
// supports only the listed ones among these three. Words that do not concern registers, such as role, are ignored.
func ParseCapabilities(declared []string) (Capabilities, error) {
	has := func(f history.F) bool { return slices.Contains(declared, string(f)) }
	c := Capabilities{Delete: has(history.Delete), LargeValues: slices.Contains(declared, LargeValues)}
	c.RevisionCapabilities = RevisionCapabilities{
		ReadAt: has(history.ReadAt), ReadAtAndWrite: has(history.ReadAtAndWrite), WatchStream: has(history.WatchStream),
		WatchProgress: has(WatchProgress), ManyWatches: has(ManyWatches), AutoCompacts: has(AutoCompact),
		Trim: has(history.Trim), Purge: has(history.Purge),
	}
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
