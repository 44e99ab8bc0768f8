package migrate

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// A runFile is a JSON object whose fields are converted one at a time. The others keep their text.
type runFile struct {
	fields  map[string]json.RawMessage
	changed bool
	err     error // the first one
}

// convertField decodes a field, if the file has it, and replaces it with what convert makes of it.
func convertField[T any](f *runFile, key string, convert func(*T)) {
	text, present := f.fields[key]
	if !present || f.err != nil {
		return
	}
	var value T
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber() // seeds do not fit a float64
	err := decoder.Decode(&value)
	if err == nil {
		convert(&value)
		f.fields[key], err = json.Marshal(value)
	}
	if f.changed = true; err != nil {
		f.err = fmt.Errorf("%s: %w", key, err)
	}
}

// faultFields are the fields of run.json and verdict.json, at any depth, that hold the name of a fault, a list of such
// names, or an object with them as its keys.
var faultFields = map[string]bool{
	"fault": true, "faults": true, "within": true, "injected_faults": true, "background_faults": true,
	"proven_faults": true, "targets_of_unknown_role": true,
}

// renameFaultsIn converts the names of faults in a field.
func (r Run) renameFaultsIn(f *runFile, key string) {
	convertField(f, key, func(value *any) { *value = r.renameFaults(*value, faultFields[key]) })
}

// renameFaults converts the names of faults and guarantees in a decoded JSON value. named means that it is the value of
// one of faultFields.
func (r Run) renameFaults(value any, named bool) any {
	switch value := value.(type) {
	case string:
		if named {
			return r.faultName(value)
		}
	case []any:
		for i, element := range value {
			value[i] = r.renameFaults(element, named)
		}
	case map[string]any:
		renamed := make(map[string]any, len(value))
		for key, field := range value {
			if terms, isText := field.(string); isText && key == "consistency" {
				field = currentConsistency(terms)
			}
			if field = r.renameFaults(field, faultFields[key]); named {
				key = r.faultName(key)
			}
			renamed[key] = field
		}
		return renamed
	}
	return value
}

// faultName returns today's name of one of the run's faults.
func (r Run) faultName(stored string) string {
	if currentFaultName(stored) == stored {
		return stored
	}
	return currentFaultName(stored, r.names().custom...)
}
