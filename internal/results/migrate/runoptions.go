package migrate

import (
	"bytes"
	"encoding/json"
)

// currentOptions returns the stored options of a run with today's keys, fault names and flags. Options that need no
// change, or that are not a JSON object, are returned as they are.
//
// A fault such as kill=leader stays, because the recorded schedule and events refer to it as "kill".
func currentOptions(stored json.RawMessage) json.RawMessage {
	decoder := json.NewDecoder(bytes.NewReader(stored))
	decoder.UseNumber() // a seed does not fit into a float
	var options map[string]any
	if decoder.Decode(&options) != nil {
		return stored
	}
	before, _ := json.Marshal(options) // what was decoded can be encoded
	renameOption(options, "max_reign_ns", "max_leadership_ns")
	system, _ := options["system"].(string)
	fault := func(name string) string { return currentFaultNameOf(system, withoutConditions(name)) }
	for key, convert := range map[string]func(string) string{
		"consistency": currentConsistency,
		"faults":      fault,
		"may_block":   fault,
		"node_flags":  func(word string) string { return nodeFlag(system, word) },
		"recipe":      fault,
		"repeat":      currentShellLine,
		"required":    fault,
	} {
		convertOption(options, key, convert)
	}
	for _, key := range []string{"schedule", "repeated"} {
		steps, _ := options[key].([]any)
		for _, step := range steps {
			planned, _ := step.(map[string]any)
			convertOption(planned, "fault", fault)
			convertRound(planned)
		}
	}
	share, _ := options["share"].(map[string]any)
	delete(share, "seed") // it no longer has a meaning
	turns, _ := options["earlier_turns"].(map[string]any)
	for name := range turns {
		renameOption(turns, name, fault(name))
	}
	after, _ := json.Marshal(options)
	if bytes.Equal(before, after) {
		return stored
	}
	return after
}

// convertOption converts the string, or the list of strings, that an object has under a key.
func convertOption(object map[string]any, key string, convert func(string) string) {
	switch value := object[key].(type) {
	case string:
		object[key] = convert(value)
	case []any:
		for i, item := range value {
			if text, ok := item.(string); ok {
				value[i] = convert(text)
			}
		}
	}
}

func renameOption(object map[string]any, former, key string) {
	if value, found := object[former]; found {
		delete(object, former)
		object[key] = value
	}
}
