package file

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"regexp"
	"strconv"
)

// wholeNumber matches a JSON integer of any size.
var wholeNumber = regexp.MustCompile(`^-?[0-9]+$`)

// replicaOf decodes the fields "applied" and "state_hash" of a response to role. It returns 0 for one that is absent.
func replicaOf(a response) (applied, hash uint64, err error) {
	if len(a.Applied) > 0 && json.Unmarshal(a.Applied, (*counter)(&applied)) != nil {
		return 0, 0, fmt.Errorf("the response to role has applied = %.80s: it must be a whole number of 0 or more",
			a.Applied)
	}
	hash, err = hashOf(a.StateHash)
	switch {
	case err != nil:
		return 0, 0, err
	case hash != 0 && (len(a.Applied) == 0 || string(a.Applied) == "null"):
		return 0, 0, errors.New("the response to role has state_hash but not applied: add the index of the hash")
	case applied > 0 && a.Of != nil:
		return 0, 0, errors.New("the response to role has both of and applied: omit applied, because coup cannot " +
			"compare the indexes of shards")
	}
	return applied, hash, nil
}

// hashOf converts a state hash to 64 bits. A number that fits stays as it is, so that users recognize it in a verdict.
func hashOf(field json.RawMessage) (uint64, error) {
	var text string
	if wholeNumber.Match(field) {
		text = string(field)
	} else if len(field) > 0 && json.Unmarshal(field, &text) != nil {
		return 0, fmt.Errorf("the response to role has state_hash = %.80s: it must be a string or a whole number", field)
	}
	if text == "" {
		return 0, nil
	}
	if number, err := strconv.ParseUint(text, 10, 64); err == nil {
		return number, nil
	}
	digest := fnv.New64a()
	digest.Write([]byte(text))
	return digest.Sum64(), nil
}
