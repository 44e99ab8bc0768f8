package workload

import (
	"slices"
	"time"

	"coup/history"
)

// A Maintainer is a Load with maintenance operations that change what clients see, such as a compaction of old
// revisions. The fault schedule decides when and where one runs, and the load chooses its argument. It is sent through
// a [Client] and recorded in the history, so that the checker knows of it.
//
// The methods are called from the goroutine that calls Next. Several operations may be in flight at once.
type Maintainer interface {
	// Maintain returns an operation of type f, without Process and Node. ok is false if there is nothing to do now.
	Maintain(now time.Duration, f history.F) (op Op, ok bool)
	// Maintained reports the completion of such an operation, which is not passed to Completed.
	Maintained(history.Event)
}

// Optional returns those words of a client's declaration that the named workload can do without.
func Optional(name string, declared []string) []string {
	e, err := find(name)
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(e.definition.Optional),
		func(word string) bool { return !slices.Contains(declared, word) })
}
