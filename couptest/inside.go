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

// A call identifies the call of Test for which the test binary was re-executed in namespaces.
type call struct {
	Test   string // full name of the test
	Number int    // which of that test's calls it is, from 1
	File   string // file to which the child process writes the outcome
}

// An outcome is the result of a call, which the child process reports to its parent.
type outcome struct {
	exactreplay.Outcome
	Call   call
	Failed bool // the test failed for a reason other than the verdict, such as a data race
}

// variable is the environment variable that passes the call to the child process.
const variable = "COUP_TEST"

// wanted is the call that this child process must execute. It is nil in the parent.
var wanted *call

func init() {
	text, inside := os.LookupEnv(variable)
	if !inside {
		return
	}
	os.Unsetenv(variable) // nodes and clients must not inherit it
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

// enter re-executes the test binary in new namespaces to perform the current call. The result is the outcome that the
// child writes; its exit status is ignored.
func enter(t *testing.T) outcome {
	t.Helper()
	neverCached()
	dir, err := os.MkdirTemp("", "coup-test-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	this := call{Test: t.Name(), Number: number(t), File: filepath.Join(dir, "outcome.json")}
	text, err := json.Marshal(this)
	if err != nil {
		t.Fatal(err)
	}
	childOutput := &output{}
	if testing.Verbose() {
		childOutput.live = t.Output()
	}
	ended := netns.EnterWith(func(c *exec.Cmd) {
		c.Args = slices.Concat(os.Args[:1], arguments(t), inherited(os.Args[1:]))
		c.Env = slices.DeleteFunc(c.Env, func(v string) bool { return strings.HasPrefix(v, "GOCOVERDIR=") })
		c.Env = append(c.Env, variable+"="+string(text))
		c.Stdout, c.Stderr = childOutput, childOutput
	})
	childOutput.end()
	if exit := (*exec.ExitError)(nil); ended != nil && !errors.As(ended, &exit) {
		t.Fatalf("cannot create namespaces for the nodes: %v. Run `coup doctor` to see what is missing", ended)
	}
	var result outcome
	content, err := os.ReadFile(this.File)
	if err == nil {
		err = json.Unmarshal(content, &result)
	}
	if err != nil || result.Call != this {
		t.Fatalf("nothing was tested: couptest.Test ran %s again in new namespaces, where it exited before this call "+
			"had finished.\n%s", this.Test, childOutput.last())
	}
	if result.Failed {
		t.Errorf("%s failed in its namespaces:\n%s", this.Test, childOutput.last())
	}
	return result
}

// sendToParent writes the outcome for the parent process, and ends the test in the child.
func (o outcome) sendToParent(t *testing.T) {
	o.Call, o.Failed = *wanted, t.Failed()
	text, err := json.Marshal(o)
	if err == nil {
		err = os.WriteFile(wanted.File, text, 0o600)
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
	if here, err := os.Getwd(); err == nil {
		up := strings.Repeat("/..", strings.Count(here, "/"))
		if f, err := os.Open(here + up + "/proc/self/stat"); err == nil {
			_ = f.Close()
		}
	}
}

// output collects the child's output, without the status lines of package testing.
type output struct {
	live io.Writer // if nil, the output is shown only if the test fails
	rest []byte    // incomplete last line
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
		o.addLine(string(line))
	}
}

func (o *output) addLine(line string) {
	if framework.MatchString(line) {
		return
	}
	if o.live != nil {
		fmt.Fprintln(o.live, line)
	}
	o.kept = append(o.kept, line)
	o.kept = o.kept[max(0, len(o.kept)-mostLines):]
}

// end flushes an incomplete last line.
func (o *output) end() {
	if len(o.rest) > 0 {
		o.addLine(string(o.rest))
		o.rest = nil
	}
}

// last returns the last lines of the output, unless they were already shown.
func (o *output) last() string {
	if o.live != nil {
		return "Its output is above."
	}
	return strings.Join(o.kept, "\n")
}
