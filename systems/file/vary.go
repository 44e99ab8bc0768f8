package file

import (
	"fmt"
	"regexp"
	"strings"

	"coup/cluster"
)

// maxVariedValue limits the bytes of a value in [vary].
const maxVariedValue = 64

var settingName = regexp.MustCompile(`^[a-z][a-z0-9_-]*$`)

func varyPlaceholder(name string) string { return "{vary." + name + "}" }

// variations returns the table [vary], with its numbers and booleans as text.
func (s *System) variations() cluster.Variations {
	if len(s.Vary) == 0 {
		return nil
	}
	all := cluster.Variations{}
	for name, values := range s.Vary {
		all[name] = nil
		for _, value := range values {
			all[name] = append(all[name], fmt.Sprint(value))
		}
	}
	return all
}

// validateVary reports the first error in the table [vary]. texts are all those in which placeholders are replaced.
func (s *System) validateVary(texts []string) error {
	text := strings.Join(texts, "\n")
	for name, values := range s.Vary {
		switch {
		case !settingName.MatchString(name):
			return fmt.Errorf("vary: %q is not a valid name: use lowercase letters, digits, dashes and underscores", name)
		case len(values) == 0:
			return fmt.Errorf("vary.%s: list its values, with the default first, as in [100, 10000]", name)
		case s.attached() || !strings.Contains(text, varyPlaceholder(name)):
			return fmt.Errorf("vary.%s has no effect: use %s in start, [environment] or [files]", name, varyPlaceholder(name))
		}
		for _, value := range values {
			if err := checkVariedValue(value); err != nil {
				return fmt.Errorf("vary.%s: %w", name, err)
			}
		}
	}
	return nil
}

func checkVariedValue(value any) error {
	switch value := value.(type) {
	case int64, bool:
		return nil
	case string:
		if len(value) > maxVariedValue {
			return fmt.Errorf("a value has %d bytes: the limit is %d", len(value), maxVariedValue)
		}
		return nil
	}
	return fmt.Errorf("%v is no string, whole number or boolean: put it in quotation marks", value)
}
