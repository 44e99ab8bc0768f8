package file

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"

	"coup/checker/record"
)

// wholeNumber matches a JSON integer of any size.
var wholeNumber = regexp.MustCompile(`^-?[0-9]+$`)

// replicaOf decodes the fields "applied" and "state_hash" of a response to role. An absent one is the zero value.
func replicaOf(a response) (applied uint64, hash record.StateHash, err error) {
	if len(a.Applied) > 0 && json.Unmarshal(a.Applied, (*counter)(&applied)) != nil {
		return 0, "", fmt.Errorf("the response to role has applied = %.80s: it must be a whole number of 0 or more",
			a.Applied)
	}
	hash, err = hashOf(a.StateHash)
	switch {
	case err != nil:
		return 0, "", err
	case hash != "" && (len(a.Applied) == 0 || string(a.Applied) == "null"):
		return 0, "", errors.New("the response to role has state_hash but not applied: add the index of the hash")
	case applied > 0 && a.Of != nil:
		return 0, "", errors.New("the response to role has both of and applied: omit applied, because coup cannot " +
			"compare the indexes of shards")
	}
	return applied, hash, nil
}

// decodeLog sets the fields of o that describe the node's log from a response to role.
func decodeLog(a response, o *record.Observation) error {
	for _, field := range []struct {
		name  string
		value json.RawMessage
		into  *uint64
	}{
		{"first_index", a.FirstIndex, &o.FirstIndex},
		{"last_index", a.LastIndex, &o.LastIndex},
		{"last_term", a.LastTerm, &o.LastTerm},
	} {
		if len(field.value) > 0 && json.Unmarshal(field.value, (*counter)(field.into)) != nil {
			return fmt.Errorf("the response to role has %s = %.80s: it must be a whole number of 0 or more", field.name,
				field.value)
		}
	}
	if o.FirstIndex > 0 && len(a.LastIndex) == 0 {
		return errors.New("the response to role has first_index but not last_index: add the index of the last entry")
	}
	return nil
}

// hashOf returns the text of a state hash, which is empty if the field is absent or null.
func hashOf(field json.RawMessage) (record.StateHash, error) {
	var text string
	if wholeNumber.Match(field) {
		text = string(field)
	} else if len(field) > 0 && json.Unmarshal(field, &text) != nil {
		return "", fmt.Errorf("the response to role has state_hash = %.80s: it must be a string or a whole number", field)
	}
	return record.StateHash(text), nil
}
