package migrate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/player"
	"coup/nemesis/script"
)

// Up to release 0.10.0, the fault combination played a round: independent actors took steps, or one steered the cluster
// into a set of conditions. This file converts both to scripts.

// An Event is a line of faults.jsonl of any version.
type Event struct {
	nemesis.Event
	Combination *storedCombination `json:"combination,omitempty"`
}

type storedCombination struct {
	nemesis.Combination
	Actions []storedAction `json:"actions"`
	Round   *storedRound   `json:"round"`

	Requested string        `json:"requested"` // the conditions, as in lagging+restarted
	Peak      time.Duration `json:"peak_ns"`
	Observed  []struct{ Condition, Evidence string }
	Killed    map[string]cluster.ProcessState
	Removed   string
	// The actions have this evidence too.
	Links, Probes, Catches json.RawMessage
}

type storedAction struct {
	nemesis.ScriptAction
	Actor string `json:"actor"`
}

type storedRound struct {
	Length time.Duration `json:"length_ns"` // 0 once the steps have been taken
	Steps  []storedStep
}

type storedStep struct {
	Kind, Load, Operation string
	Rank                  int           // 0 is the first leader, and -1 the current one
	At                    time.Duration `json:"at_ns"`
	Hold                  time.Duration `json:"hold_ns"`
	Writes                int
	OneWay                bool `json:"one_way"`
	Audit, Restart        bool
	Minority              bool
	// These decided when a step began, which At has recorded.
	Actor       string
	Wait        time.Duration `json:"wait_ns"`
	Reacts      bool
	SameNode    bool `json:"same_node"`
	After, Seed uint64

	Crashes []struct {
		Point string
		Rare  bool
		Skip  int
		Mode  crashpoint.Mode
	}
}

// MarshalJSON implements json.Marshaler. It writes today's form.
func (e Event) MarshalJSON() ([]byte, error) { return json.Marshal(e.current()) }

// current returns the event in today's form.
func (e Event) current() nemesis.Event {
	stored := e.Combination
	if stored == nil {
		return e.Event
	}
	c := stored.Combination
	c.Script = cmp.Or(c.Script, scriptOf(stored.Requested, stored.Round))
	for _, a := range stored.Actions {
		c.Actions = append(c.Actions, a.current())
	}
	if stored.Requested != "" && e.Phase == nemesis.Heal {
		e.Opaque = len(c.Actions) == 0 // the first rounds recorded no actions
		c.Summary = &nemesis.ActionSummary{Operation: operationIn(stored.Requested), Killed: stored.Killed,
			Removed: stored.Removed, ObservedAt: stored.Peak}
		for _, o := range stored.Observed {
			c.Summary.Observed = append(c.Summary.Observed, o.Evidence)
		}
	}
	e.Event.Combination = &c
	return e.Event
}

func (a storedAction) current() nemesis.ScriptAction {
	a.Summarized = a.Summarized || a.Actor == "steering"
	switch e := a.Install; {
	case a.Actor == "" || a.Operation != "" || !player.Combines(catalogue.Recorded(e)):
	case e.Connections != nil || e.Effect.Network != faultspec.NetworkIntact:
		a.Name = nemesis.HoldMessages
	case len(e.Targets) == 0:
		a.Name = nemesis.StopClients
	default:
		a.Name = nemesis.RemoveMember
	}
	return a.ScriptAction
}

// convertRound converts an entry of a stored schedule, if it is a round.
func convertRound(entry jsonObject) {
	if valueAt[string](entry, "fault") != player.CombinationFault {
		return
	}
	var round *storedRound
	text, _ := json.Marshal(entry["round"]) // it was read from JSON
	_ = json.Unmarshal(text, &round)        // a damaged round is replayed like one without steps
	if steps := scriptOf(valueAt[string](entry, "conditions"), round); steps != "" {
		entry["script"] = steps
	}
	delete(entry, "round")
	delete(entry, "conditions")
}

// scriptOf returns the script that comes closest to a round, or "" if nothing is known about it.
func scriptOf(conditions string, round *storedRound) string {
	var lines []string
	if conditions != "" {
		lines = causing(conditions)
	} else if round != nil && round.Length == 0 && len(round.Steps) > 0 {
		lines = round.lines()
	}
	s, err := script.Parse(strings.Join(lines, "\n"))
	if err != nil {
		return ""
	}
	return s.Compact().String()
}

func operationIn(conditions string) string {
	_, operation, _ := strings.Cut("+"+conditions, "+in-")
	operation, _, _ = strings.Cut(operation, "+")
	return operation
}

// causing returns the steps that cause a set of conditions, and end them.
func causing(conditions string) []string {
	has := func(condition string) bool { return slices.Contains(strings.Split(conditions, "+"), condition) }
	operation := operationIn(conditions)
	lines := []string{"choose follower as victim", "load burst"}
	for _, step := range []struct {
		taken bool
		line  string
	}{
		{has("held-request") && !has("reconfigured"), "hold leader"},
		{has("lagging"), "isolate victim; wait until 50 writes within 3s"},
		{has("reconfigured"), "remove follower; wait 500ms"},
		{has("snapshotted"), "wait until 1500 writes within 5s"},
		{has("mid-election"), "isolate all; wait 2s"},
		{has("restarted"), "crash victim; start victim; wait 500ms"},
		{operation != "", "run " + operation + " on victim; wait 500ms"},
	} {
		if step.taken {
			lines = append(lines, step.line)
		}
	}
	return append(lines, "heal", "release", "wait until all caught up within 5s")
}

// A timedLine is a part of a script, and its time since the start.
type timedLine struct {
	at   time.Duration
	text string
}

// lines returns the steps of all actors in one sequence.
func (r *storedRound) lines() []string {
	lines := []string{"load burst", "choose leader as rank0"}
	var timeline []timedLine
	ranks := 0
	for i, s := range r.Steps {
		node := fmt.Sprint("rank", s.Rank)
		if s.Rank < 0 {
			node = fmt.Sprint("leader", i+1)
			timeline = append(timeline, timedLine{s.At, "choose leader as " + node})
		}
		ranks = max(ranks, s.Rank)
		timeline = append(timeline, s.timeline(node)...)
	}
	for rank := range ranks {
		lines = append(lines, fmt.Sprint("choose follower as rank", rank+1))
	}
	slices.SortStableFunc(timeline, func(a, b timedLine) int { return cmp.Compare(a.at, b.at) })
	var previous time.Duration
	for _, line := range timeline {
		if line.text == "" {
			continue
		}
		if at := line.at.Truncate(time.Millisecond); at > previous {
			lines = append(lines, fmt.Sprint("at ", at))
			previous = at
		}
		lines = append(lines, line.text)
	}
	return append(lines, "wait until all caught up within 3s")
}

// writeTime estimates how long a write of a burst takes. Rounds did not record when they had enough writes.
const writeTime = 2 * time.Millisecond

// timeline returns the lines that begin and end a step at a node.
func (s storedStep) timeline(node string) []timedLine {
	var begin, await, end string
	arm := s.crashPoints(node)
	switch s.Kind {
	case "partition", "depose":
		begin, end = s.partition(node), arm+"heal "+node
		if s.Restart {
			end = fmt.Sprintf("crash %[1]s; start %[1]s; wait 400ms; %s", node, end)
		}
		if s.Kind == "depose" {
			await = fmt.Sprintf("wait until leader other than %s within 3s", node)
		}
	case "kill":
		begin, end = "crash "+node, arm+"start "+node
	case "pause":
		begin, end = "pause "+node, "resume "+node+"; "+arm
	case "crash":
		begin = arm
	case "elect":
		begin, end = arm+"elect "+node, "heal "+node
	case "remove":
		begin, end = "remove "+node, "add "+node
	case "hold":
		begin, end = "hold "+node, "release"
	case "reset":
		begin, end = "lose responses of "+node, "release"
	case "maintain":
		begin, end = arm+"run "+s.Operation+" on "+node, "stop maintenance"
	case "idle":
		begin, end = "stop clients", "start clients"
	}
	if s.Load != "" {
		begin += "; load " + s.Load
		end += "; load burst"
	}
	if s.Audit {
		end += fmt.Sprintf("; wait until %s caught up within 1.5s; wait 400ms", node)
	}
	held := s.Hold
	if s.Writes > 0 {
		held = min(held, time.Duration(s.Writes)*writeTime)
		await = fmt.Sprintf("wait until %d writes within %v", s.Writes, max(s.Hold, time.Millisecond))
	}
	return []timedLine{{s.At, begin}, {s.At + held/2, await}, {s.At + held, end}}
}

func (s storedStep) partition(node string) string {
	switch {
	case s.OneWay:
		return "drop from " + node + " to others"
	case s.Minority:
		return "partition " + node + "+minority"
	}
	return "isolate " + node
}

// crashPoints returns the steps that arm a node, each followed by a semicolon.
func (s storedStep) crashPoints(node string) (text string) {
	for i, c := range s.Crashes {
		step := script.Step{Form: script.CrashAgain, Point: cmp.Or(c.Point, script.AnyCall), Skip: c.Skip, Mode: c.Mode}
		if i == 0 {
			step.Form = script.CrashAt
			step.Nodes = script.Selector{node}
		}
		if c.Mode == crashpoint.Stall {
			if i > 0 { // a stall ended the chain
				break
			}
			step.Form = script.StallAt
			step.Mode = ""
			step.Time = time.Second
		}
		text += step.String() + "; "
	}
	return text
}
