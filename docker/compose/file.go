package compose

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"

	"go.yaml.in/yaml/v3"
)

// A File is a resolved project, as `docker compose config` prints it.
type File struct {
	Name     string            `json:"-"`
	Version  string            `json:"version,omitempty"`
	Services map[string]object `json:"services"`
	Networks map[string]object `json:"networks,omitempty"`
	Volumes  map[string]object `json:"volumes,omitempty"`
	Secrets  object            `json:"secrets,omitempty"`
	Configs  object            `json:"configs,omitempty"`
	Models   object            `json:"models,omitempty"`
	// Others holds the remaining top-level keys, which a copy has unchanged.
	Others object `json:"-"`

	// Added lists the services that are not in the main file, but in an override file.
	Added []string `json:"-"`
}

// UnmarshalYAML reads the output of Compose, and keeps the text of each value.
func (f *File) UnmarshalYAML(root *yaml.Node) error {
	all, _ := valueOf(root).(object)
	if name := all["name"]; name != nil {
		f.Name = fmt.Sprint(name)
	}
	if err := convert(all, f); err != nil {
		return err
	}
	for _, key := range []string{"name", "version", "services", "networks", "volumes", "secrets", "configs", "models"} {
		delete(all, key)
	}
	f.Others = all
	return nil
}

// number matches the numbers that every version of Compose prints as such. docker-compose 1 follows YAML 1.1, and so
// does not quote strings such as 08 and 1234e56, which a newer parser takes for numbers.
var number = regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d+(e[-+]\d+)?)?$`)

func valueOf(n *yaml.Node) any {
	switch {
	case n.Kind == yaml.AliasNode:
		return valueOf(n.Alias)
	case n.Kind == yaml.MappingNode:
		mapping := object{}
		for i := 0; i < len(n.Content); i += 2 {
			mapping[n.Content[i].Value] = valueOf(n.Content[i+1])
		}
		return mapping
	case n.Kind == yaml.SequenceNode:
		list := []any{}
		for _, element := range n.Content {
			list = append(list, valueOf(element))
		}
		return list
	case n.Tag == "!!null":
		return nil
	case n.Tag == "!!bool":
		return n.Value == "true"
	case n.Style == 0 && number.MatchString(n.Value):
		return json.Number(n.Value)
	}
	return n.Value
}

// convert copies a value into another type through JSON. Numbers keep their text.
func convert(from, to any) error {
	text, err := json.Marshal(from)
	if err != nil {
		return err
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return decoder.Decode(to)
}

// unprintable matches the characters that JSON leaves in a string, and that a YAML parser rejects or changes.
var unprintable = regexp.MustCompile(`[\x{7f}-\x{9f}\x{feff}\x{fffe}\x{ffff}]`)

// encode returns f as input for Compose.
func (f File) encode() ([]byte, error) {
	var all object
	if err := convert(f, &all); err != nil {
		return nil, err
	}
	maps.Copy(all, f.Others)
	text, err := json.Marshal(all)
	escaped := func(character []byte) []byte { return fmt.Appendf(nil, `\u%04x`, bytes.Runes(character)[0]) }
	return unprintable.ReplaceAllFunc(text, escaped), err
}
