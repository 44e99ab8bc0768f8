package crashfault_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/nemesis/catalogue"
)

func TestCrashPointFaultsAreSpelledAsTheyAreParsed(t *testing.T) {
	for item, want := range map[string]string{
		"kill@rename snap/*":                      "kill@rename snap/*",
		"Kill@fsync DB (new 1st)=lag+ALL+torn:2":  "kill@fsync DB (new 1st)=torn+all+lag:2",
		"isolate@log closed old backend=majority": "isolate@log closed old backend=majority",
		"fail@write *=one":                        "fail@write *",
		"crash-point":                             "crash-point",
		"crash-point=running":                     "crash-point=running",
		"crash-point=first-start":                 "crash-point=first-start",
	} {
		for _, text := range []string{item, want} {
			faults, err := catalogue.Parse(text)
			require.NoError(t, err)
			require.True(t, faults[0].UsesCrashPoints)
			require.Equal(t, want, catalogue.Spell(faults[0]))
		}
	}
}

func TestBadCrashPointFaultsAreExplained(t *testing.T) {
	for item, want := range map[string]string{
		"kill@move snap/*":          "a crash point starts with one of create, write",
		"kill@rename":               "'kill@rename *'",
		"kill-all@rename *":         "'kill@rename *=all'",
		"fail@log ready":            "only a file operation can fail",
		"pause@rename *=torn":       `"torn" is not an option`,
		"kill@rename *=torn+before": "torn and before both set the mode",
		"stall@log ready":           "only a file operation can stall",
		"stall@fsync *=all":         `"all" is not an option`,
		"crash-point=all":           `"all" is not an option`,
	} {
		_, err := catalogue.Parse(item)
		require.ErrorContains(t, err, want, item)
	}
}
