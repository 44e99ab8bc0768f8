package record

import "fmt"

// A StateHash identifies the state of a replica. It is the text that the node reported, and is empty if there was none.
type StateHash string

// NumericHash returns the StateHash of a node that reports its hash as 64 bits.
func NumericHash(hash uint64) StateHash { return StateHash(fmt.Sprintf("%016x", hash)) }
