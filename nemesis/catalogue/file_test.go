package catalogue_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/nemesis/catalogue"
)

// Catches a file that has a different meaning than the same list in the flag, and mistakes that are ignored.
func TestReadFile(t *testing.T) {
	for text, want := range map[string]string{
		`faults = ["all"]`: "all",
		`faults = ["network", "-delay", "loss=5%:2"]`:                          "network,-delay,loss=5%:2",
		"faults = ['link', 'loss']\n[fault.loss]\nvalue='5%'\nweight='2'":      "link,loss=5%:2",
		"[fault.split]\n[fault.rate]\nvalue='7/s'":                             "rate=7/s,split",
		"\xef\xbb\xbffaults = 'split'\r\n[fault.loss]\r\nvalue = 0.1\r\n":      "split,loss=0.1",
		"\xff\xfef\x00a\x00u\x00l\x00t\x00s\x00=\x00'\x00a\x00l\x00l\x00'\x00": "all",
	} {
		list, err := catalogue.ReadFile([]byte(text))
		require.NoError(t, err, text)
		require.Equal(t, want, list)
		_, err = catalogue.Choose(list)
		require.NoError(t, err)
	}
	for text, problem := range map[string]string{
		"":                             "the file selects no faults",
		"faults = 3":                   "faults: 3 is not a string",
		"\nfaults = [“split”]":         "line 2: “ is a typographic quotation mark",
		"faults =\u00a0['split']":      "line 1: found a special space character (U+00A0)",
		"faults = ['caf\xe9']":         "line 1 has bytes that are not UTF-8",
		"faults = [":                   "line 1:",
		"\nfault = ['all']":            "line 2:",
		"\n\nfalts = ['all']":          "line 3: there is no key falts",
		"[fault.loss]\nvalu = '3%'":    "line 2: there is no key fault.loss.valu",
		"faults = ['split,loss']":      "write each item as a separate string",
		"[fault.loss]\nvalue='5%,all'": `"5%,all" is not a value`,
		"[fault.'a,b']":                "does not name a fault",
	} {
		_, err := catalogue.ReadFile([]byte(text))
		require.ErrorContains(t, err, problem, text)
		require.NotContains(t, err.Error(), "\n")
	}
}
