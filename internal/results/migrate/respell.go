package migrate

import (
	"cmp"
	"encoding/json"
	"strings"
)

// respell converts the fault names, command lines, settings, options and scopes anywhere in a campaign's document.
// It knows them by their keys. system is the system under test, unless a part of the document names its own.
func respell(value any, system string) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			respell(element, system)
		}
	case jsonObject:
		system = cmp.Or(systemNamedBy(value), system)
		for key, field := range value {
			value[key] = respellField(key, field, system)
		}
		addDisruptionsTo(value)
		convertRound(value)
	}
}

// systemNamedBy returns the system that an object is about, or "" if it does not say.
func systemNamedBy(o jsonObject) string {
	if _, isHistory := o["latest_round"]; isHistory { // in the record of failures
		return valueAt[string](o, "name")
	}
	fromCommand := ""
	for _, f := range flagsIn(stringsAt(o, "command")) {
		if f.name == "system" {
			fromCommand = f.value()
		}
	}
	return cmp.Or(valueAt[string](o, "subject", "system", "name"), valueAt[string](o, "system", "name"), fromCommand,
		valueAt[string](o, "system"))
}

func respellField(key string, value any, system string) any {
	switch key {
	case "fault", "within", "replaces", "faults", "always", "injected", "attempted", "turns", "untested", "during",
		"injected_faults", "proven_faults", "targets_of_unknown_role":
		return respellFaults(value, system)
	case "command", "cell", "arguments":
		if words := stringsAt(value); words != nil {
			return argumentsOf(system, words)
		}
	case "settings", "declared", "defaults", "resolved":
		if words := stringsAt(value); words != nil {
			return respellSettings(words, system)
		}
	case "consistency":
		if terms, ok := value.(string); ok {
			return currentConsistency(terms)
		}
	case "repeat":
		if line, ok := value.(string); ok {
			return currentShellLine(line)
		}
	case "suspects":
		for _, element := range valueAt[[]any](value) {
			if suspect := valueAt[jsonObject](element); strings.HasPrefix(valueAt[json.Number](suspect, "id").String(), "-") {
				suspect["first_start"] = true // see markFirstStart
			}
		}
	case "options":
		return respellOptions(value)
	case "known_failures", "proof", "value": // these hold the user's words and data
		return value
	}
	respell(value, system)
	return value
}

// respellFaults converts a fault name, a list of them, or the keys of an object.
func respellFaults(value any, system string) any {
	switch value := value.(type) {
	case string:
		parts := strings.Split(value, "+") // a combination
		for i, part := range parts {
			parts[i] = currentFaultNameOf(system, part)
		}
		return strings.Join(parts, "+")
	case []any:
		for i, element := range value {
			if name, ok := element.(string); ok {
				value[i] = respellFaults(name, system)
			} else {
				respell(element, system)
			}
		}
	case jsonObject:
		renamed := jsonObject{}
		for name, field := range value {
			renamed[respellFaults(name, system).(string)] = field
		}
		return renamed
	}
	return value
}

// respellSettings converts the words of a spec.Key. They are flags, except that one of them lists all node flags.
func respellSettings(words []string, system string) []string {
	for i, word := range words {
		list, found := strings.CutPrefix(word, "--node-flag=[")
		if !found {
			continue
		}
		flags := strings.Split(strings.TrimSuffix(list, "]"), ",")
		for j := range flags {
			flags[j] = nodeFlag(system, flags[j])
		}
		words[i] = "--node-flag=[" + strings.Join(flags, ",") + "]"
	}
	return argumentsOf(system, words)
}

func respellOptions(options any) any {
	text, _ := json.Marshal(options) // it was read from JSON
	return json.RawMessage(currentOptions(text))
}
