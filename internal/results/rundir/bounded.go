package rundir

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"coup/internal/format"
	"coup/internal/plaintext"
)

// FileMinimized holds the result of minimizing a run's failure.
const FileMinimized = "minimized.json"

// FileScript holds that result as a regression test, if it is a script.
const FileScript = "minimized.script"

// FileControl holds the result of a run without faults, which a failed run was compared with.
const FileControl = "control.json"

// MaxSteps is the most steps that FileMinimized may have.
const MaxSteps = 10_000

// ReadBounded decodes a JSON file, unless the array in one of its fields has more than limit elements. It counts them
// first, because an element of three bytes can take hundreds in memory.
func ReadBounded(path, field string, limit int, into any) error {
	text, err := plaintext.ReadFile(path)
	if err != nil {
		return err
	}
	for d := json.NewDecoder(bytes.NewReader(text)); ; {
		token, err := d.Token()
		if err != nil {
			return plaintext.RewordJSON(json.Unmarshal(text, into)) // which reports any syntax error
		}
		if name, is := token.(string); !is {
			continue
		} else if !strings.EqualFold(name, field) {
			_ = d.Decode(new(json.RawMessage))
		} else if token, _ = d.Token(); token == json.Delim('[') {
			for n := 1; d.More() && d.Decode(new(json.RawMessage)) == nil; n++ {
				if n > limit {
					return fmt.Errorf("it exceeds the limit of %s %s", format.Count(limit), field)
				}
			}
		}
	}
}
