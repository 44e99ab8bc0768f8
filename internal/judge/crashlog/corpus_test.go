package crashlog

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "write the title, signature and specificity into each fixture")

// A fixture is a real log with its labels. testdata/README.md describes the format.
type fixture struct {
	path, log string
	header    map[string]string
	got       Identity
}

func readFixtures(t *testing.T, dir string) (all []fixture) {
	paths, _ := filepath.Glob(filepath.Join(dir, "*.txt"))
	for _, path := range paths {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		header, log, _ := strings.Cut(string(text), "\n\n")
		f := fixture{path: path, log: log, header: map[string]string{}}
		for field := range strings.SplitSeq(header, "\n") {
			name, value, _ := strings.Cut(field, ": ")
			f.header[name] = value
		}
		for _, name := range []string{"language", "type", "bug", "status"} {
			require.NotEmpty(t, f.header[name], "%s has no %s", path, name)
		}
		f.got = Identify(Crash{Status: f.header["status"], Log: strings.Split(log, "\n"), Nodes: []string{"n1", "n2", "n3"}})
		all = append(all, f)
	}
	return all
}

func (f fixture) check(t *testing.T) {
	got := map[string]string{"title": f.got.Title, "signature": f.got.Signature, "specific": strconv.FormatBool(f.got.Specific)}
	var header strings.Builder
	for name := range strings.FieldsSeq("language type bug status title signature specific") {
		value, computed := got[name]
		if !computed {
			value = f.header[name]
		}
		fmt.Fprintf(&header, "%s: %s\n", name, value)
		if !*update {
			assert.Equal(t, f.header[name], value, "%s of %s", name, f.path)
		}
	}
	if *update {
		require.NoError(t, os.WriteFile(f.path, []byte(header.String()+"\n"+f.log), 0o644))
	}
}

// TestCorpus measures each directory by the labels alone, so -update cannot improve the figures.
func TestCorpus(t *testing.T) {
	dirs, _ := filepath.Glob("testdata/logs/*")
	require.NotEmpty(t, dirs)
	for _, dir := range dirs {
		t.Run(filepath.Base(dir), func(t *testing.T) {
			all := readFixtures(t, dir)
			var different, separated, variants, united float64
			for i, a := range all {
				a.check(t)
				for _, b := range all[:i] {
					switch same := a.got.Signature == b.got.Signature; {
					case a.header["language"] != b.header["language"]:
					case a.header["bug"] == b.header["bug"]:
						if variants++; same {
							united++
						} else {
							t.Logf("split: %s and %s", b.path, a.path)
						}
					case a.header["type"] == b.header["type"]:
						if different++; !same {
							separated++
						} else {
							t.Logf("merged: %s and %s (specific: %t)", b.path, a.path, a.got.Specific)
						}
					}
				}
			}
			t.Logf("%d logs; %v of %v pairs of different bugs differ (%.1f%%); %v of %v pairs of variants agree (%.1f%%)",
				len(all), separated, different, 100*separated/different, united, variants, 100*united/variants)
			assert.True(t, separated/different >= 0.95, "too many different bugs share a signature")
			assert.True(t, united/variants >= 0.90, "too many variants of one bug have different signatures")
		})
	}
}
