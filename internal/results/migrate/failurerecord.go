package migrate

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"time"
)

// FailureRecordVersion is the version of the record of failures. Version 1 was a list of the commands that had failed
// in batches. Version 2 has former flags and fault names. The record is converted in parts, so that damage to one entry
// does not affect the others.
const FailureRecordVersion = 3

// FailureRecord returns the record of failures as an object, whose lists [FailureRecordElement] converts. A record of
// version 1 has seen no runs, and so starts now. Damage is preserved, and at most limit entries are returned.
func FailureRecord(text []byte, now time.Time, limit int) []byte {
	decoder := json.NewDecoder(bytes.NewReader(text))
	if token, _ := decoder.Token(); token != json.Delim('[') {
		return text
	}
	var entries [][]byte
	for len(entries) < limit && decoder.More() {
		var command json.RawMessage
		if decoder.Decode(&command) != nil {
			break
		}
		entries = append(entries, entryOfCommand(command, len(entries)))
	}
	record := fmt.Appendf(nil, `{"format":2,"since":%q,"failures":[%s]`, now.Format(time.RFC3339Nano),
		bytes.Join(entries, []byte(",")))
	if json.Valid(text) {
		record = append(record, '}')
	}
	return record
}

// entryOfCommand converts an element of version 1 to an entry without a signature, or to null if it is invalid.
func entryOfCommand(text []byte, index int) []byte {
	var c struct {
		Name, Program string
		Command       json.RawMessage
		Passed        int
	}
	var first [1]*string
	if json.Unmarshal(text, &c) != nil || json.Unmarshal(c.Command, &first) != nil || first[0] == nil {
		return []byte("null")
	}
	id := sha256.Sum256(fmt.Appendln(nil, "{ } ", index))
	entry, _ := json.Marshal(jsonObject{ // it was read from JSON
		"id":         fmt.Sprintf("%.4x", id),
		"samples":    []jsonObject{{"title": c.Name}},
		"reproducer": jsonObject{"command": c.Command, "cell": c.Command, "program": c.Program, "passes": c.Passed},
	})
	return entry
}

// FailureRecordElement converts an element of one of the lists in a record of some version. It leaves an invalid
// element as it is.
func FailureRecordElement(version int, text []byte) []byte {
	if version >= FailureRecordVersion {
		return text
	}
	converted, err := rewriteObject(text, func(element jsonObject) error {
		respell(element, "")
		return nil
	})
	if err != nil {
		return text
	}
	return converted
}
