// Package wire defines the formats in which nodes store data and exchange messages. Decoding is strict: anything that a
// correct node of this version would not write is an error. That includes unknown fields, because they may change the
// meaning of the rest. The package imports raft for its types.
//
// Field numbers, entry types and message types are persisted and sent between nodes. Never renumber or reuse them.
package wire

import (
	"fmt"

	"coup/raftnode/wire/record"
)

// ErrMalformed is wrapped by the encoding and decoding errors of this package. It means that a correct node would not
// write these bytes or values.
var ErrMalformed = record.ErrMalformed

// maxOrdinal is the largest valid index, term or round. The headroom above it keeps arithmetic on decoded values from
// overflowing.
const maxOrdinal = 1 << 62

// MaxNodeID is the maximum length of a node ID, in bytes.
const MaxNodeID = 255

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrMalformed}, args...)...)
}
