package couptest

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"coup/cluster/netns"
)

const (
	// A loop over a small map may start with a given key in only one of eight executions. These bound the search for an
	// execution that builds the parent's plan.
	maxExecutions = 100
	maxSearchTime = 2 * time.Minute
	// randomAfter is the number of different values after which a part of a plan counts as random, like a generated
	// password. It exceeds the number of variants that a table of tests usually has.
	randomAfter = 12
)

// A family holds the child processes of one test.
type family struct {
	mu       sync.Mutex
	children []*child
}

// families maps each *testing.T that has called Test to its *family.
var families sync.Map

// runInChild has a child process in new namespaces execute a call of Test.
//
// A plan contains functions, so it cannot be sent to the child. The child must build it by executing the test function
// again, and may then behave differently. Two rules ensure that each of the parent's plans is tested anyway:
//
//   - A child executes only the calls with one fingerprint. If it makes no such call, another child is tried.
//   - One child executes all calls with that fingerprint, one for each call of the parent. Plans that differ only in
//     their functions are thus tested once each, in whichever order the child has them.
func runInChild(t *testing.T, p Plan) outcome {
	t.Helper()
	neverCached()
	stored, known := families.LoadOrStore(t, &family{})
	f := stored.(*family)
	if !known {
		t.Cleanup(func() {
			families.Delete(t)
			for _, c := range f.children {
				_ = c.stop() // its outcomes have been reported
			}
		})
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	plan := p.fingerprint()
	var c *child
	var m *message
	if i := slices.IndexFunc(f.children, func(c *child) bool { return c.plan.matches(plan) }); i >= 0 {
		c = f.children[i]
		_, _ = c.proceed.Write([]byte{0}) // if the child has exited, next reports that
		m = c.next()
	} else {
		c, m = f.search(t, plan)
		f.children = append(f.children, c)
	}
	if m == nil {
		c.failUntested(t, "it exited before this call had finished")
	}
	if m.Failed {
		_ = c.stop() // completes its output
		t.Errorf("%s failed in its namespaces:\n%s", t.Name(), c.output.last())
	}
	return m.Outcome
}

// search starts children until one executes the plan, and returns it with its message. The message is nil if the child
// has failed, or has made no call at all.
func (f *family) search(t *testing.T, plan fingerprint) (*child, *message) {
	t.Helper()
	var others []fingerprint
	for _, c := range f.children {
		others = append(others, c.plan)
	}
	seen := map[string]map[string]bool{} // for each part of the plan, the different lists of values that children had
	for executions, begun := 1, time.Now(); ; executions++ {
		c := startChild(t, &assignment{Test: t.Name(), Plan: plan, Others: others})
		m := c.next()
		if m != nil || c.stop() != nil || len(c.skipped) == 0 {
			return c, m
		}
		if executions == maxExecutions || executions > randomAfter && time.Since(begun) > maxSearchTime {
			closest := slices.MinFunc(c.skipped, func(a, b fingerprint) int {
				return len(plan.differences(a)) - len(plan.differences(b))
			})
			c.failUntested(t, fmt.Sprintf("it did not make this call in %d executions (%s). Build the plan without state "+
				"from other tests or earlier executions", executions, strings.Join(plan.differences(closest), "; ")))
		}
		plan = maps.Clone(plan)
		for name := range plan {
			if seen[name] == nil {
				seen[name] = map[string]bool{}
			}
			if seen[name][c.valuesOf(name)] = true; len(seen[name]) == randomAfter {
				t.Logf("the plan's %s differs in each execution of the test, so the run may use another value", name)
				delete(plan, name)
			}
		}
	}
}

// A child is an execution of one test in new namespaces.
type child struct {
	plan     fingerprint   // the calls that it executes
	skipped  []fingerprint // its other calls so far
	proceed  *os.File      // see assignment
	messages *json.Decoder
	output   *output
	stop     func() error // lets the child's test end, and returns the result of its process
}

func startChild(t *testing.T, a *assignment) *child {
	t.Helper()
	text, err := json.Marshal(a)
	childProceed, proceed, proceedErr := os.Pipe()
	messages, childMessages, messagesErr := os.Pipe()
	if err := errors.Join(err, proceedErr, messagesErr); err != nil {
		t.Fatal(err)
	}
	c := &child{plan: a.Plan, proceed: proceed, messages: json.NewDecoder(messages), output: &output{}}
	if testing.Verbose() {
		c.output.live = t.Output()
	}
	args := slices.Concat(os.Args[:1], arguments(t), inherited(os.Args[1:]))
	exited := make(chan error, 1)
	go func() {
		err := netns.EnterWith(func(cmd *exec.Cmd) {
			cmd.Args, cmd.Dir = args, packageDir // the child repeats each change of directory
			cmd.Env = slices.DeleteFunc(cmd.Env, func(v string) bool { return strings.HasPrefix(v, "GOCOVERDIR=") })
			cmd.Env = append(cmd.Env, "PWD="+packageDir, assignmentVariable+"="+string(text))
			cmd.Stdout, cmd.Stderr = c.output, c.output
			cmd.ExtraFiles = []*os.File{childProceed, childMessages}
		})
		c.output.end()
		_, _ = childProceed.Close(), childMessages.Close() // next now reaches the end of the messages
		exited <- err
	}()
	c.stop = sync.OnceValue(func() error {
		_ = proceed.Close()
		defer messages.Close()
		return <-exited
	})
	return c
}

// next returns the message about the next call that the child executes, or nil if it exits first.
func (c *child) next() *message {
	for {
		m := new(message)
		if c.messages.Decode(m) != nil {
			return nil
		}
		if m.Skipped == nil {
			return m
		}
		c.skipped = append(c.skipped, m.Skipped)
	}
}

// valuesOf returns the values that one part had in the skipped plans, regardless of their order.
func (c *child) valuesOf(name string) string {
	var values []string
	for _, plan := range c.skipped {
		values = append(values, plan[name])
	}
	slices.Sort(values)
	return fmt.Sprintf("%q", slices.Compact(values))
}

// failUntested ends the test, because the child has not executed the current call.
func (c *child) failUntested(t *testing.T, why string) {
	t.Helper()
	if err := c.stop(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		t.Fatalf("cannot create namespaces for the nodes: %v. Run `coup doctor` to see what is missing", err)
	}
	t.Fatalf("nothing was tested: couptest.Test ran %s again in new namespaces, where %s.\n%s", t.Name(), why,
		c.output.last())
}
