package main

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"coup/internal/plaintext"
)

// variablePrefix is the prefix of the environment variables that set flags.
const variablePrefix = "RAFTNODE_"

// variable returns the environment variable for a flag, such as RAFTNODE_TLS_CERT for --tls-cert.
func variable(flag string) string {
	return variablePrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// fillIn sets the flags that are missing from the command line, from the environment or else from the --config file.
// Each error is one line, and names the source of the setting.
func fillIn(s *pflag.FlagSet) error {
	if removed := variable("at-max-reign"); os.Getenv(removed) != "" { // an unknown flag is an error too
		return fmt.Errorf("%s is not a setting: use %s", removed, variable("at-max-leader-ticks"))
	}
	var all []string
	s.VisitAll(func(f *pflag.Flag) { all = append(all, f.Name) })
	if err := fromEnvironment(s, all...); err != nil {
		return err
	}
	name, _ := s.GetString(configFlag)
	if name == "" {
		return nil
	}
	content, err := plaintext.ReadFile(name)
	if err != nil {
		return fmt.Errorf("--%s: %w", configFlag, err)
	}
	var values map[string]any
	if err := plaintext.DecodeTOML(content, &values); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	for key, value := range values {
		f := s.Lookup(key)
		if f == nil || key == configFlag || key == "help" {
			return fmt.Errorf("%s: unknown setting %q; use a flag name without the leading dashes", name,
				key)
		}
		text, err := settingText(value)
		if err == nil && !f.Changed {
			err = s.Set(key, text)
		}
		if err != nil {
			return fmt.Errorf("%s: %s: %w", name, key, err)
		}
	}
	return nil
}

// fromEnvironment sets the named flags from the environment, unless they are on the command line.
func fromEnvironment(s *pflag.FlagSet, flags ...string) error {
	for _, name := range flags {
		value, found := os.LookupEnv(variable(name))
		if !found || s.Changed(name) {
			continue
		}
		if err := s.Set(name, value); err != nil {
			return fmt.Errorf("%s: %w", variable(name), err)
		}
	}
	return nil
}

const configFlag = "config"

// settingText converts a value from the file to its command-line form. A list becomes a comma-separated string.
func settingText(value any) (string, error) {
	switch v := value.(type) {
	case string, bool, int64:
		return fmt.Sprint(v), nil
	case []any:
		var items []string
		for _, item := range v {
			text, ok := item.(string)
			if !ok {
				return "", errors.New("a list must contain only strings")
			}
			items = append(items, text)
		}
		return strings.Join(items, ","), nil
	}
	return "", errors.New("must be a string, a number, true, false or a list of strings")
}
