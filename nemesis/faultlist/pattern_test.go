package faultlist

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAPastedLogLineGetsAnErrorThatNamesTheCause(t *testing.T) {
	c := Catalog{
		Variant: func(name string) (Entry, bool, error) { return Entry{Name: name}, strings.Contains(name, "@"), nil },
		Spell:   func(Choice) (string, error) { return "", nil },
		Words:   func() []string { return nil },
	}
	for list, hint := range map[string]string{
		"kill@log raft: saved snapshot":       "in a log line",
		"kill@log saved snapshot, compacting": "in a log line",
		"kill@log index=":                     "in a log line",
		"kill@create a:b":                     "in a path",
	} {
		_, err := c.Select(list)
		require.ErrorContains(t, err, hint, list)
	}
	_, err := c.Select("unknown,kill@log saved")
	require.NotContains(t, err.Error(), "pattern")
	_, err = ReadFile([]byte(`faults = ["kill@log saved, compacting"]`))
	require.ErrorContains(t, err, "in a log line")
}
