package wire

import (
	"fmt"
	"strings"
)

// CheckNodeID validates the ID of a new node, and returns a one-line error for the user. Decoding accepts more IDs,
// because stored configurations may break these rules.
func CheckNodeID(id string) error {
	if id == "" || len(id) > MaxNodeID || strings.ContainsFunc(id, func(r rune) bool {
		return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-' || r == '_' || r == '.')
	}) {
		return fmt.Errorf("%.300q is not a valid node name: use letters, digits, '-', '_' and '.', at most %d characters", id,
			MaxNodeID)
	}
	return nil
}
