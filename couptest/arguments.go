package couptest

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
)

// runPattern returns the value of -test.run that selects only this test.
func runPattern(t *testing.T) string {
	levels := strings.Split(t.Name(), "/")
	for i, level := range levels {
		levels[i] = "^" + regexp.QuoteMeta(level) + "$"
	}
	return strings.Join(levels, "/")
}

// arguments returns the flags that make the child run only this test.
func arguments(t *testing.T) []string {
	verbose := fmt.Sprintf("-test.v=%t", testing.Verbose())
	chosen := []string{"-test.run=" + runPattern(t), "-test.count=1", verbose}
	if deadline, bounded := t.Deadline(); bounded {
		left := time.Until(deadline)
		left = max(left-5*time.Second, left/2) // time out first, so that it can report where it hung
		chosen = append(chosen, "-test.timeout="+left.String())
	}
	if f := flag.Lookup("test.cpu"); f != nil && f.Value.String() != "" {
		chosen = append(chosen, fmt.Sprintf("-test.cpu=%d", runtime.GOMAXPROCS(0)))
	}
	return chosen
}

// notInherited lists the test flags that are not passed to the child, because they select tests, are set by arguments,
// or would make both processes write the same files.
var notInherited = strings.Fields(`run list count v timeout cpu shuffle
	bench benchtime benchmem fuzz fuzztime fuzzminimizetime fuzzcachedir fuzzworker
	testlogfile coverprofile gocoverdir cpuprofile memprofile blockprofile mutexprofile trace outputdir artifacts`)

// inherited returns the command-line arguments that are passed on to the child.
func inherited(arguments []string) (all []string) {
	for len(arguments) > 0 {
		name := strings.TrimPrefix(strings.TrimPrefix(arguments[0], "-"), "-")
		if name == arguments[0] || name == "" {
			break // no flags follow
		}
		name, _, valued := strings.Cut(name, "=")
		length := 1
		if f := flag.Lookup(name); f != nil && !valued {
			if b, ok := f.Value.(interface{ IsBoolFlag() bool }); !ok || !b.IsBoolFlag() {
				length = min(2, len(arguments))
			}
		}
		if short, tests := strings.CutPrefix(name, "test."); !tests || !slices.Contains(notInherited, short) {
			all = append(all, arguments[:length]...)
		}
		arguments = arguments[length:]
	}
	return append(all, arguments...)
}

// neverCached prevents "go test" from caching the result, because the go command cannot tell when the server under test
// has changed. The go command does not cache a test that opened a very recently modified file inside the module. It
// compares paths lexically, so this path to /proc counts as such a file.
func neverCached() {
	up := strings.Repeat("/..", strings.Count(packageDir, "/"))
	if f, err := os.Open(packageDir + up + "/proc/self/stat"); err == nil {
		_ = f.Close()
	}
}
