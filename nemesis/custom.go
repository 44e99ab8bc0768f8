package nemesis

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/internal/faultspec"
)

// Own describes a custom fault that a user defines by commands. The commands run in the target node, next to its
// processes.
type Own struct {
	Name string
	Does string // one-line summary; if empty, one is derived from Name
	On   string // "leader" or "follower"; empty for any node

	Begin Command
	End   Command // undoes Begin; nil if there is nothing to undo
	// Proof prints one text while the fault is active, and a different text before and after it.
	Proof Command
	// Side replaces Begin, End and Proof. It prints the names or addresses of nodes, which coup then partitions from
	// all other nodes.
	Side Command

	Bound       time.Duration // timeout for each command, and for the verification after it; 0 means 10 s
	KeepsQuorum bool          // see Fault.KeepsQuorum
	Effect      Effect        // what the commands may do to the node
}

// A Command returns a command line, given the launch parameters of the node in which it will run.
type Command func(cluster.Launch) []string

// Shown records the output of a custom fault's proof command. It is set in an event whenever a command was run.
type Shown struct {
	Node   string `json:"node"`
	Before string `json:"before"` // output before the Begin or End command
	After  string `json:"after"`
	Lasts  bool   `json:"lasts,omitempty"` // the fault has an End command
}

// CommandTimeout is the default timeout of a command.
const CommandTimeout = 10 * time.Second

// ValidName matches the names that users may give to faults and maintenance operations.
var ValidName = regexp.MustCompile(`^[a-z][a-z0-9]*(-[a-z0-9]+)*$`)

// Fault validates o and converts it to a Fault. An error is a single line.
func (o Own) Fault() (Fault, error) {
	switch {
	case !ValidName.MatchString(o.Name):
		return Fault{}, fmt.Errorf("%q is not a valid fault name: use lowercase letters, digits and dashes", o.Name)
	case o.Name == "none":
		return Fault{}, errors.New("none means a run without faults: choose another name")
	case o.Side != nil && (o.Begin != nil || o.End != nil || o.Proof != nil):
		return Fault{}, errors.New("with side, coup creates and verifies the partition: omit begin, end and proof")
	case o.Side == nil && o.Begin == nil:
		return Fault{}, errors.New("begin is missing: set it to the command that injects the fault")
	case o.Side == nil && o.Proof == nil:
		return Fault{}, errors.New("proof is missing: set it to a command whose output changes while the fault is active")
	case !slices.Contains([]string{"", RoleLeader, RoleFollower}, o.On):
		return Fault{}, fmt.Errorf("on: %q is neither %s nor %s", o.On, RoleLeader, RoleFollower)
	}
	if err := o.Effect.Validate(); err != nil {
		return Fault{}, err
	}
	if o.KeepsQuorum && o.Effect.Quorum == faultspec.QuorumMayBeLost {
		return Fault{}, errors.New("keeps_quorum contradicts effect.quorum: remove one of the two")
	}
	o.KeepsQuorum = o.KeepsQuorum || o.Effect.Quorum == faultspec.QuorumKept
	if o.Bound == 0 {
		o.Bound = CommandTimeout
	}
	f := Fault{
		Name: o.Name, Summary: o.Does, Class: ClassOperator, Groups: []string{"operator"}, KeepsQuorum: o.KeepsQuorum,
		// covers the command and the verification before and after it
		Leaderless: o.On == "", Minimum: 1, Patience: 4 * o.Bound,
		Effect: o.Effect, commands: o.Side == nil,
		Uses: []Ability{ToCommand}, Do: o.Install, Proof: "the output of the system's proof command changes",
	}
	if f.Custom = true; f.Summary == "" {
		f.Summary = "the system file's custom fault " + o.Name
	}
	if o.Side != nil {
		f = o.cutting(f)
	}
	if o.On == "" {
		return f, nil
	}
	if o.Side == nil { // the node that runs Side is not necessarily a target
		f.Role = Role{Is: o.On, Did: "applied " + o.Name + " to"}
	}
	if f.Role.Is == RoleLeader {
		return f, nil // if the leader is unknown, the schedule takes the fault to every node
	}
	f.Suits = func(c cluster.Cluster) error {
		if !cluster.TraitsOf(c).Leader {
			return fmt.Errorf("%s needs to know the %s: make the client program respond to role", o.Name, o.On)
		}
		return nil
	}
	return f, nil
}

// candidates returns the nodes in which the commands may run, in order of preference.
func (o Own) candidates(s *Scene) []string {
	all := Shuffled(IDs(s.Cluster), s.Rand)
	switch endpoints := cluster.TraitsOf(s.Cluster).Endpoints(); {
	case o.On == RoleLeader:
		return TheLeader(s)
	case o.On == RoleFollower:
		return Shuffled(s.Others(), s.Rand)
	case endpoints != nil && s.Leader != "": // the commands run on this machine, and are about the primary
		return TheLeader(s)
	case endpoints != nil:
		return IDs(s.Cluster)[:len(endpoints.Writers)]
	}
	return all
}

// Install injects the fault at one node and verifies it.
func (o Own) Install(ctx context.Context, s *Scene) (Installed, Outcome) {
	healthy := Serving(s.View, s.Cluster)
	if len(healthy) == 0 {
		return nil, Skipped(errors.New("no majority is left to execute an admin command"))
	}
	node, err := claimOne(s.View, o.candidates(s), healthy, TheProcess)
	if err != nil {
		return nil, Skipped(err)
	}
	c := &customFault{Own: o, Executor: Executor{s.Cluster}, in: s.Cluster.(cluster.Commander), node: node}
	if c.before, err = c.steady(ctx); err != nil {
		return nil, Skipped(err)
	}
	outcome := Outcome{Result: ResultInstalled, Targets: []string{node},
		Shown: &Shown{Node: node, Before: c.before, Lasts: o.End != nil}}
	_, failed := c.run(ctx, "begin", o.Begin)
	var refused *cluster.CommandError
	if errors.As(failed, &refused) { // the command has exited with an error, and may have had no effect
		if outcome.Shown.After, err = c.steady(ctx); err == nil && outcome.Shown.After == c.before {
			return nil, Outcome{Result: ResultSkipped, Reason: failed.Error(), Refused: true}
		}
		return c, outcome.Unless(errors.Join(failed, err))
	}
	if failed != nil {
		return c, outcome.Unless(failed)
	}
	outcome.Shown.After, err = c.until(ctx, func(now string) error {
		if now == c.before {
			return fmt.Errorf("begin succeeded, but proof prints %q as before", brief(now))
		}
		return nil
	})
	c.during = outcome.Shown.After
	return c, outcome.Unless(err)
}

// customFault is an active custom fault.
type customFault struct {
	Own
	Executor
	in             cluster.Commander
	node           string
	before, during string // output of the proof command
}

// Heal implements Installed.
func (c *customFault) Heal(ctx context.Context) Outcome {
	ctx = context.WithoutCancel(ctx)
	outcome := Outcome{Result: ResultHealed, Targets: []string{c.node},
		Shown: &Shown{Node: c.node, Before: c.during, After: c.during}}
	if c.End == nil {
		return outcome
	}
	_, failed := c.run(ctx, "end", c.End) // an error is harmless if the proof shows that the fault is gone
	var err error
	outcome.Shown.After, err = c.until(ctx, func(now string) error {
		if now != c.before {
			return fmt.Errorf("proof prints %q after healing, but printed %q before the fault", brief(now), brief(c.before))
		}
		return nil
	})
	if err != nil {
		outcome.Result, outcome.Reason = ResultNotHealed, JoinReasons(ErrorText(failed), err.Error())
	}
	return outcome
}

// reviveIfDeclared restarts the node if it is dead and the fault's effect allows that. Commands need a running node.
func (c *customFault) reviveIfDeclared(ctx context.Context) error {
	_, restarts := c.Cluster.(cluster.Killer)
	if !restarts || c.Effect.Process != faultspec.ProcessMayExit && c.Effect.Process != faultspec.ProcessKilled {
		return nil
	}
	ctx, cancel := c.Healing(ctx)
	defer cancel()
	return c.Revive(ctx, c.node)
}

// run runs a command in the node and returns its trimmed output. key names the command in errors.
func (c *customFault) run(ctx context.Context, key string, command Command) (string, error) {
	if err := c.reviveIfDeclared(ctx); err != nil {
		return "", fmt.Errorf("%s of %s: %w", key, c.Name, err)
	}
	ctx, cancel := context.WithTimeout(ctx, c.Bound)
	defer cancel()
	output, err := c.in.Command(ctx, c.node, command)
	if err != nil {
		return "", fmt.Errorf("%s of %s: %w", key, c.Name, err)
	}
	if output = strings.TrimSpace(output); len(output) > maxProofOutput {
		return fmt.Sprintf("%s (%d bytes, SHA-256 %x)", brief(output), len(output), sha256.Sum256([]byte(output))), nil
	}
	return output, nil
}

// maxProofOutput is how many bytes of a proof's output are stored as evidence. A digest stands for a longer one.
const maxProofOutput = 4096

// until repeats the proof command until right accepts its output.
func (c *customFault) until(ctx context.Context, right func(now string) error) (now string, err error) {
	err = c.ProveWithin(ctx, c.Bound, func(ctx context.Context) error {
		output, err := c.run(ctx, "proof", c.Proof)
		if err != nil {
			return err
		}
		now = output
		return right(now)
	})
	return now, err
}

// steady repeats the proof command until it prints the same output twice in a row, and returns that output. A command
// that prints a timestamp or a counter would appear to verify any fault.
func (c *customFault) steady(ctx context.Context) (string, error) {
	var last *string
	return c.until(ctx, func(now string) error {
		before := last
		last = &now
		switch {
		case before == nil:
			return errors.New("proof has run only once")
		case *before == now:
			return nil
		}
		return fmt.Errorf("proof prints different output each time it runs, %q and then %q: it would prove nothing",
			brief(*before), brief(now))
	})
}

// brief truncates text to 80 characters.
func brief(text string) string {
	if runes := []rune(text); len(runes) > 80 {
		return string(runes[:80]) + "..."
	}
	return text
}
