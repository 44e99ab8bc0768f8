package history

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches an error message that mentions Go types to a user whose program writes 1.0 or "1".
func TestAWrongFieldIsNamed(t *testing.T) {
	for process, is := range map[string]string{`"1"`: "string", "1.0": "number 1.0"} {
		_, _, err := Decode(strings.NewReader(`{"process":` + process + `,"type":"invoke","f":"read"}` + "\n"))
		require.ErrorContains(t, err, `"process" must be a whole number, not a `+is)
	}
}
