package couptest

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"coup/cluster/netns"
	"coup/internal/exactreplay"
)

// call is one call of Test: the one that a program inside namespaces was started for.
type call struct {
	Test   string // its full name
	Number int    // among the calls of that test, from 1
	Tell   string // the file that is told the outcome
}

// outcome is what became of a call inside.
type outcome struct {
	exactreplay.Outcome
	Call   call
	Failed bool // the test failed by other things than the verdict, such as a data race in its client
}

// variable tells the program inside which call it is for.
const variable = "COUP_TEST"

// wanted is the call that this program was started for; nil outside.
var wanted *call

func init() {
	text, inside := os.LookupEnv(variable)
	if !inside {
		return
	}
	os.Unsetenv(variable) // it is not for nodes and clients
	wanted = &call{}
	if err := json.Unmarshal([]byte(text), wanted); err != nil {
		panic(fmt.Sprintf("coup: %s: %v", variable, err))
	}
}

// calls counts the calls of Test by each test.
var calls = struct {
	sync.Mutex
	by map[*testing.T]int
}{by: map[*testing.T]int{}}

func number(t *testing.T) int {
	calls.Lock()
	defer calls.Unlock()
	if calls.by[t]++; calls.by[t] == 1 {
		t.Cleanup(func() {
			calls.Lock()
			defer calls.Unlock()
			delete(calls.by, t)
		})
	}
	return calls.by[t]
}

// enter has this very call run again inside. Only the outcome that it tells counts, not how the program ends.
func enter(t *testing.T) outcome {
	t.Helper()
	neverCached()
	dir, err := os.MkdirTemp("", "coup-test-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	this := call{Test: t.Name(), Number: number(t), Tell: filepath.Join(dir, "outcome.json")}
	text, err := json.Marshal(this)
	if err != nil {
		t.Fatal(err)
	}
	said := &output{}
	if testing.Verbose() {
		said.live = t.Output()
	}
	ended := netns.EnterWith(func(c *exec.Cmd) {
		c.Args = slices.Concat(os.Args[:1], arguments(t), inherited(os.Args[1:]))
		c.Env = slices.DeleteFunc(c.Env, func(v string) bool { return strings.HasPrefix(v, "GOCOVERDIR=") })
		c.Env = append(c.Env, variable+"="+string(text))
		c.Stdout, c.Stderr = said, said
	})
	said.end()
	if exit := (*exec.ExitError)(nil); ended != nil && !errors.As(ended, &exit) {
		t.Fatalf("no namespaces for nodes: %v. `coup doctor` tells what is missing", ended)
	}
	var told outcome
	content, err := os.ReadFile(this.Tell)
	if err == nil {
		err = json.Unmarshal(content, &told)
	}
	if err != nil || told.Call != this {
		t.Fatalf("nothing was tested: run again in namespaces, %s ended before this call of coup.Test did.\n%s",
			this.Test, said.last())
	}
	if told.Failed {
		t.Errorf("%s failed in its namespaces:\n%s", this.Test, said.last())
	}
	return told
}

// tell tells the outcome to the program outside, and ends the test here.
func (o outcome) tell(t *testing.T) {
	o.Call, o.Failed = *wanted, t.Failed()
	text, err := json.Marshal(o)
	if err == nil {
		err = os.WriteFile(wanted.Tell, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.SkipNow()
}

// runPattern returns the value of -test.run that selects only this test.
func runPattern(t *testing.T) string {
	levels := strings.Split(t.Name(), "/")
	for i, level := range levels {
		levels[i] = "^" + regexp.QuoteMeta(level) + "$"
	}
	return strings.Join(levels, "/")
}

// arguments choose this very test.
func arguments(t *testing.T) []string {
	verbose := fmt.Sprintf("-test.v=%t", testing.Verbose())
	chosen := []string{"-test.run=" + runPattern(t), "-test.count=1", verbose}
	if deadline, bounded := t.Deadline(); bounded {
		left := time.Until(deadline)
		left = max(left-5*time.Second, left/2) // it must still tell where it hung
		chosen = append(chosen, "-test.timeout="+left.String())
	}
	if f := flag.Lookup("test.cpu"); f != nil && f.Value.String() != "" {
		chosen = append(chosen, fmt.Sprintf("-test.cpu=%d", runtime.GOMAXPROCS(0)))
	}
	return chosen
}

// notInherited are the flags that choose tests, are set anew, or would have files written twice.
var notInherited = strings.Fields(`run list count v timeout cpu shuffle
	bench benchtime benchmem fuzz fuzztime fuzzminimizetime fuzzcachedir fuzzworker
	testlogfile coverprofile gocoverdir cpuprofile memprofile blockprofile mutexprofile trace outputdir artifacts`)

// inherited are those of the program's arguments that the one inside gets, too.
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

// neverCached keeps `go test` from answering with the result of an earlier run: it does not see that the server has
// changed since. It takes no result into its cache if the test looked at a file below the module that is quite new.
// It compares paths as they are written.
func neverCached() {
	if here, err := os.Getwd(); err == nil {
		up := strings.Repeat("/..", strings.Count(here, "/"))
		if f, err := os.Open(here + up + "/proc/self/stat"); err == nil {
			_ = f.Close()
		}
	}
}

// output is what the program inside prints, without the lines by which package testing tells of tests.
type output struct {
	live io.Writer // nil: nobody wants to see it unless the test fails
	rest []byte    // a line that has not ended yet
	kept []string  // the last lines
}

const mostLines = 200

var framework = regexp.MustCompile(
	`^\s*(=== (RUN|PAUSE|CONT|NAME|ATTR|ARTIFACTS) |--- (PASS|FAIL|SKIP): |PASS$|FAIL$|coverage: )`)

func (o *output) Write(p []byte) (int, error) {
	o.rest = append(o.rest, p...)
	for {
		line, rest, ended := bytes.Cut(o.rest, []byte("\n"))
		if !ended {
			return len(p), nil
		}
		o.rest = rest
		o.take(string(line))
	}
}

func (o *output) take(line string) {
	if framework.MatchString(line) {
		return
	}
	if o.live != nil {
		fmt.Fprintln(o.live, line)
	}
	o.kept = append(o.kept, line)
	o.kept = o.kept[max(0, len(o.kept)-mostLines):]
}

// end takes a last line that did not end.
func (o *output) end() {
	if len(o.rest) > 0 {
		o.take(string(o.rest))
		o.rest = nil
	}
}

// last are the last lines, unless they were shown already.
func (o *output) last() string {
	if o.live != nil {
		return "Its output is above."
	}
	return strings.Join(o.kept, "\n")
}
