package couptest

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"

	"coup/internal/process"
)

// assignmentVariable is the environment variable that passes an assignment to the child process.
const assignmentVariable = "COUP_TEST"

// An assignment tells a child process which calls of Test to execute. See runInChild for the protocol.
type assignment struct {
	Test   string        // full name of the test
	Plan   fingerprint   // the calls to execute
	Others []fingerprint // the calls that other children execute; they take precedence over Plan

	mu       sync.Mutex
	proceed  *os.File // delivers a byte for each further call to execute, and is closed when the parent's test ends
	messages *os.File
	finished bool
}

// A message reports one call of Test from the child to its parent.
type message struct {
	Skipped fingerprint // the call's plan, if it was not assigned; the other fields are then empty
	Outcome outcome
	Failed  bool // the test failed for a reason other than the verdict, such as a data race
}

// assigned is the assignment of this process. It is nil in the parent.
var assigned *assignment

func init() {
	text, inside := os.LookupEnv(assignmentVariable)
	if !inside {
		return
	}
	os.Unsetenv(assignmentVariable) // nodes and clients must not inherit it
	assigned = &assignment{proceed: process.Inherited(0), messages: process.Inherited(1)}
	if err := json.Unmarshal([]byte(text), assigned); err != nil {
		panic(fmt.Sprintf("coup: %s: %v", assignmentVariable, err))
	}
}

// serve executes a call if it is assigned to this child. It then waits for the parent's next call with the same
// fingerprint, and ends the test if there is none.
func (a *assignment) serve(t *testing.T, p Plan) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.finished { // a deferred call
		return
	}
	this := p.fingerprint()
	matches := func(f fingerprint) bool { return f.matches(this) }
	if !matches(a.Plan) || slices.ContainsFunc(a.Others, matches) {
		a.send(t, message{Skipped: this})
		return
	}
	done := p.run(t.Context())
	a.send(t, message{Outcome: done, Failed: t.Failed()})
	if _, err := a.proceed.Read(make([]byte, 1)); err != nil {
		a.finished = true
		t.SkipNow()
	}
}

func (a *assignment) send(t *testing.T, m message) {
	if err := json.NewEncoder(a.messages).Encode(m); err != nil {
		t.Fatal(err)
	}
}
