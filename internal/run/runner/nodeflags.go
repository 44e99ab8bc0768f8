package runner

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"coup/checker/record"
	"coup/internal/secret"
	"coup/systems"
)

// A NodeFlagError reports that a node refused to start with an argument that the user supplied.
type NodeFlagError struct {
	Flag    string
	Of      string // where the argument came from: --node-flag= or the system file
	Node    string // the node that rejected it
	Message string // the node's error message
}

func (e *NodeFlagError) Error() string {
	return fmt.Sprintf("%s%s: %s does not start with this flag: %s", e.Of, e.Flag, e.Node, e.Message)
}

// isFlag returns a function that reports whether a word of an error message is the named flag, ignoring quotes,
// punctuation and a value.
func isFlag(flag string) func(word string) bool {
	return func(word string) bool {
		word, _, _ = strings.Cut(strings.Trim(word, "`'\".,:;()"), "=")
		return strings.HasPrefix(word, "-") && strings.TrimLeft(word, "-") == flag
	}
}

// refused returns a *NodeFlagError if a user-supplied argument caused an exit, and nil otherwise. That is the case if
// the node exited before the workload started and its last message names the argument. found is the finding for the
// exit.
func (r *running) refused(death record.Incident, found record.Reason) error {
	complaint, denied := r.exitRules().Complaint(death.Log)
	if r.info.Timeline.Load > 0 || found.Verdict != record.Harness || complaint == "" {
		return nil
	}
	for _, flag := range r.Options.NodeFlags {
		name, _, _ := strings.Cut(strings.TrimLeft(flag, "-"), "=")
		if name != "" && strings.Contains(complaint, name) {
			return &NodeFlagError{Of: "--node-flag=", Flag: flag, Node: death.Node, Message: complaint}
		}
	}
	if own, has := r.System.(systems.OwnArguments); has && !denied {
		for _, argument := range own.Arguments() {
			flag, _, _ := strings.Cut(argument, "=")
			if name := strings.TrimLeft(flag, "-"); name != "" && name != flag &&
				slices.ContainsFunc(strings.Fields(complaint), isFlag(name)) {
				return &NodeFlagError{Of: "start in the system file: ", Flag: argument, Node: death.Node, Message: complaint}
			}
		}
	}
	return nil
}

// nodeArguments returns NodeFlags with the secrets that a stored run has omitted.
func (o Options) nodeArguments() (arguments []string, err error) {
	for _, flag := range o.NodeFlags {
		restored, missing := secret.Restore(flag)
		arguments, err = append(arguments, restored), errors.Join(err, missing)
	}
	return arguments, err
}
