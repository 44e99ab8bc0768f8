package record

import (
	"encoding/json"
	"fmt"
)

// A StateHash identifies the state of a replica. It is the text that the node reported, and is empty if there was none.
type StateHash string

// NumericHash returns the StateHash of a node that reports its hash as 64 bits.
func NumericHash(hash uint64) StateHash { return StateHash(fmt.Sprintf("%016x", hash)) }

// UnmarshalJSON implements json.Unmarshaler. It also accepts a number, as in older records, where 0 means no hash.
func (h *StateHash) UnmarshalJSON(data []byte) error {
	var number uint64
	if json.Unmarshal(data, &number) != nil {
		return json.Unmarshal(data, (*string)(h))
	}
	*h = ""
	if number != 0 {
		*h = NumericHash(number)
	}
	return nil
}
