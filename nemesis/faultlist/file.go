package faultlist

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"coup/internal/plaintext"
)

// file is the part of --faults-file that selects faults:
//
//	faults = ["network", "-delay"] # items in the syntax of Select
//	[fault.loss]                   # also selects the fault
//	value = "10%"
//	weight = 2
type file struct {
	Faults any `toml:"faults"` // a string or a list of strings
	Fault  map[string]struct {
		Value  any `toml:"value"`  // a string or a number
		Weight any `toml:"weight"` // a string or a number
	} `toml:"fault"`
}

// ReadFile converts the contents of a TOML faults file to a list for [Catalog.Select]. An error is a single line.
func ReadFile(text []byte) (list string, err error) {
	if text, err = plaintext.Decode(text); err != nil {
		return "", err
	}
	var f file
	if err := plaintext.DecodeTOML(text, &f); err != nil {
		return "", err
	}
	faults, err := texts(f.Faults)
	if err != nil {
		return "", err
	}
	var items []string
	for _, text := range faults {
		if strings.Contains(text, ",") {
			return "", withPatternHint(fmt.Errorf("faults: %q: write each item as a separate string", text), []string{text})
		}
		if _, output := f.Fault[strings.TrimSpace(text)]; !output {
			items = append(items, text)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(f.Fault)) {
		if strings.ContainsAny(name, ",:=") {
			return "", withPatternHint(fmt.Errorf("[fault.%q] does not name a fault", name), []string{name})
		}
		item := name
		if f.Fault[name].Value != nil {
			v := fmt.Sprint(f.Fault[name].Value)
			if _, _, weighted := cutWeight(v); weighted || strings.Contains(v, ",") {
				return "", fmt.Errorf("[fault.%s]: %q is not a value", name, v)
			}
			item += "=" + v
		}
		if w := f.Fault[name].Weight; w != nil {
			item += fmt.Sprint(":", w)
		}
		items = append(items, item)
	}
	if len(items) == 0 {
		return "", errors.New(`the file selects no faults: write faults = ["all"] or faults = ["none"]`)
	}
	return strings.Join(items, ","), nil
}

// texts converts a TOML list of strings, or a single string, to a slice.
func texts(value any) (items []string, err error) {
	if value == nil {
		return nil, nil
	}
	list, ok := value.([]any)
	if !ok {
		list = []any{value}
	}
	for _, item := range list {
		text, ok := item.(string)
		if !ok {
			return nil, fmt.Errorf(`faults: %v is not a string: write faults = ["split", "loss=10%%"]`, item)
		}
		items = append(items, text)
	}
	return items, nil
}
