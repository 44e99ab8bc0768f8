// Package regression defines the file that keeps a minimized failure as a test. It is a script with a header:
//
//	# n2 returned a stale value
//	#: version 1
//	#: signature stale value
//	#: failed 3 of 3 tries on build 5f0c1d2e3a4b at commit 0123456789ab
//	#: system mystore
//	#: settings --duration=30s --nodes=3 --workload=registers
//	isolate leader as old
//	wait until 10 writes
//
// To the parser of scripts, the header consists of comments. docs/guides/regression-tests.md describes it for users.
package regression

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"coup/internal/format"
	"coup/internal/run/runner"
	"coup/internal/secret"
	"coup/internal/spec"
	"coup/nemesis/player"
	"coup/nemesis/script"
)

const (
	// Directory is where a project keeps its regression tests, relative to the directory in which it runs coup.
	Directory = "coup-regressions"
	// Version numbers the header. Raise it when a line changes its meaning, and keep reading the earlier ones.
	Version = 1
	// MinDuration is how long a test lasts at least, unless its file says otherwise.
	MinDuration = 30 * time.Second

	extension = ".script"
)

// A File is a regression test. Only Script is required.
type File struct {
	runner.Regression
	System   string        // the name of the system that failed
	Duration time.Duration // 0 if the file has none
	Settings spec.Spec     // flags of `coup run`, other than the duration
	Script   script.Script
}

// Lasts returns how long the test runs by default.
func (f File) Lasts() time.Duration {
	return max(cmp.Or(f.Duration, MinDuration), runner.Defaults().WarmUp+f.Script.Length())
}

// Faults returns the value of --faults that plays a script, given its path or its steps.
func Faults(script string) string { return player.ScriptFault + "=" + script }

// weight matches the end of an item of --faults that has one.
var weight = regexp.MustCompile(`:\s*[1-9]\s*$`)

// Selected returns the file that a value of --faults plays. It returns nil if that is more or less than one script
// file.
func Selected(faults string) (*File, error) {
	name, path, _ := strings.Cut(faults, "=")
	path = strings.TrimSpace(weight.ReplaceAllString(path, ""))
	if _, err := os.Stat(path); err != nil || !strings.EqualFold(strings.TrimSpace(name), player.ScriptFault) {
		return nil, nil // if it is a mistake, the parser of faults reports it
	}
	f, err := read(path)
	if err != nil {
		return nil, err
	}
	return &f, nil
}

// List reads the tests in a directory, in the order of their names. It ignores other files.
func List(dir string) (files []File, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		if filepath.Ext(path) != extension || strings.HasPrefix(entry.Name(), ".") {
			continue
		}
		if strings.ContainsAny(entry.Name(), ",:") {
			return nil, fmt.Errorf("%s: rename it, because commas and colons have a meaning in a list of faults", path)
		}
		f, err := read(path)
		if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	return files, nil
}

var notInName = regexp.MustCompile(`[^a-z0-9]+`)

// SuggestedPath returns where to keep a test. The name has a hash of the text, since many bugs share a signature.
func SuggestedPath(signature, text string) string {
	const maxName = 40
	name := notInName.ReplaceAllString(strings.ToLower(signature), "-")
	name = strings.Trim(name[:min(len(name), maxName)], "-")
	return fmt.Sprintf("%s/%s-%.3x%s", Directory, cmp.Or(name, "failure"), sha256.Sum256([]byte(text)), extension)
}

// String returns the text of the file.
func (f File) String() string {
	var b strings.Builder
	line := func(prefix, text string) {
		if text = strings.Join(strings.Fields(text), " "); text != "" {
			fmt.Fprintf(&b, "%s %s\n", prefix, format.Readable(secret.Named(text)))
		}
	}
	line("#", f.Title)
	line(marker+" version", fmt.Sprint(Version))
	line(marker+" signature", f.Signature)
	line(marker+" failed", f.failed())
	line(marker+" system", f.System)
	fmt.Fprintf(&b, "%s settings %s\n", marker, f.settings())
	return b.String() + strings.Join(f.Script.Lines(), "\n") + "\n"
}

// failed returns the value of the line that failedPattern matches.
func (f File) failed() (text string) {
	if f.Tries == 0 {
		return ""
	}
	text = fmt.Sprintf("%d of %d tries", f.Failed, f.Tries)
	if f.Build != "" {
		text += " on build " + f.Build
	}
	if f.Commit != "" {
		text += " at commit " + f.Commit
	}
	return text
}
