package nemesis

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
)

// CrashPointSearch is the name of the fault that searches over crash points.
const CrashPointSearch = "crash-point"

// A CrashPoint records one attempt to stop a node at a crash point.
type CrashPoint struct {
	Node    string             `json:"node"` // the node that was armed or, if all were, hit
	Trigger crashpoint.Trigger `json:"trigger"`
	Scope   crashpoint.Scope   `json:"scope,omitempty"`
	// Long is set if the trigger kept a node down for longer than usual.
	Long bool `json:"long,omitempty"`
	// Everywhere is set if all nodes were armed.
	Everywhere bool `json:"everywhere,omitempty"`
	// Also is the hit of another node in the same attempt, and may have a further one.
	Also *CrashPoint `json:"also,omitempty"`
	// Hit is the node's report. It is nil if no armed point was reached, and the fault then acted at an arbitrary time.
	Hit *crashpoint.Hit `json:"hit,omitempty"`
	// Missed is set if a particular point was wanted and not reached. It completes a sentence that starts with "it".
	Missed string `json:"missed,omitempty"`
	// Then is the next hit, during the recovery from this one. Only hits in a heal event have one.
	Then *CrashPoint `json:"then,omitempty"`
}

// Chain returns c and the hits that followed it. c may be nil.
func (c *CrashPoint) Chain() (all []*CrashPoint) {
	for ; c != nil; c = c.Then {
		all = append(all, c)
	}
	return all
}

// Hits returns a record for each node that was hit in this attempt and in those that followed it. c may be nil.
func (c *CrashPoint) Hits() (all []*CrashPoint) {
	for _, attempt := range c.Chain() {
		all = append(all, attempt.ownHits()...)
	}
	return all
}

// ownHits returns a record for each node that was hit in this attempt.
func (c *CrashPoint) ownHits() (all []*CrashPoint) {
	for ; c != nil && c.Hit != nil; c = c.Also {
		all = append(all, c)
	}
	return all
}

// FailedCall reports whether a call was failed with EIO. c may be nil.
func (c *CrashPoint) FailedCall() bool {
	return c != nil && c.Hit != nil && c.Hit.Mode == crashpoint.Fail
}

// AtFirstStart reports whether the attempt was made before the workload began. c may be nil.
func (c *CrashPoint) AtFirstStart() bool { return c != nil && c.Trigger == crashpoint.FirstStart }

// Spell returns the item of --faults that repeats a hit of the search. Hit must not be nil.
func (c *CrashPoint) Spell() string {
	action, options := "kill", crashOptions{mode: c.Hit.Mode, scope: c.Scope, trigger: c.Trigger}
	if c.FailedCall() {
		action, options.mode = "fail", ""
	}
	if c.Everywhere && !c.AtFirstStart() { // the trigger may have been for another node
		options.trigger = ""
	}
	return action + "@" + c.Hit.Point + "=" + options.String()
}

// CrashHits are the attempts of one recorded fault, which a replay repeats.
type CrashHits struct {
	Install  *CrashPoint `json:"install"`
	Recovery *CrashPoint `json:"recovery,omitempty"` // while the node recovered from the first hit
}

// crashOptions are the value of a fault at a crash point. Zero fields are defaults.
type crashOptions struct {
	mode    crashpoint.Mode
	scope   crashpoint.Scope
	trigger crashpoint.Trigger
}

func (o crashOptions) String() string {
	return strings.Join(slices.DeleteFunc([]string{string(o.mode), string(o.scope), string(o.trigger)},
		func(word string) bool { return word == "" }), "+")
}

// crashFault configures a fault that uses crash points.
type crashFault struct {
	action  string // kill, fail, pause or isolate
	pattern string // empty for the search
	crashOptions
	onlyRunning bool // the search omits the first start

	coverage *crashpoint.Coverage // nil until the fault belongs to a run
	repeat   *CrashHits           // nil unless it is replayed
}

const searchRunning = "running"

// crashPointSearch is the row of the search in the table of faults.
var crashPointSearch = crashFault{action: "kill"}.fault()

// fault returns the Fault for a configuration.
func (c crashFault) fault() Fault {
	f := Fault{
		Name: c.action + "@" + c.pattern, Class: ClassOther, OnRequest: true, Leaderless: true, Halts: true, Minimum: 1,
		RealNodes: true, Patience: 2 * time.Minute, Evidence: []Evidence{OfDeath}, Uses: []Ability{c.possible, ToKill},
		Systems: "any system; containers need --disk-helper",
		Proof:   "the node's disk reports the call or log line, and the process is dead; after healing, it has a new PID",
		Do:      c.install, crash: &c,
		Value: Value{Meaning: c.optionsInWords(), Now: c.crashOptions.String(), With: c.with},
	}
	switch c.action {
	case "kill":
		f.Summary = "cut a node's power at this crash point; the node restarts later"
	case "fail":
		f.Summary = "fail this call with EIO, and cut the node's power a second later; it restarts later"
	case "pause":
		f.Summary = "pause a node at this crash point; it resumes later"
		f.Class, f.Evidence, f.Uses = ClassProcess, []Evidence{OfFreezing}, append(f.Uses, ToFreeze)
		f.Proof, f.Takes = "the node's disk reports the blocked call; "+pauseProof, ClaimEverything
	case "isolate":
		f.Summary = "partition a node from all others at this crash point"
		f.Class, f.Evidence, f.Uses, f.Halts, f.Minimum = ClassNetwork, nil, append(f.Uses, ToCut), false, 2
		f.Proof, f.Takes = "the node's disk reports the blocked call; "+cutProof, ClaimEverything
	}
	if c.pattern == "" {
		f.Name = CrashPointSearch
		f.Summary = "cut the power at one of the program's file operations or log lines, preferring rare and untried ones"
		f.Details = "The node may be crashed repeatedly during recovery. Coverage is saved in the results " +
			"directory, so that the next run continues the search."
		if c.onlyRunning {
			f.Value.Now = searchRunning
		}
	}
	return f
}

// possible is the Ability that the fault needs.
func (c crashFault) possible(on cluster.Cluster) error {
	points, ok := on.(crashpoint.Cluster)
	if !ok {
		return fmt.Errorf("coup's file system under the nodes, which the %s environment does not have here",
			on.Environment())
	}
	if err := points.CrashPointsPossible(cmp.Or(crashpoint.OpOf(c.pattern), crashpoint.Write)); err != nil {
		return fmt.Errorf("crash points: %w", err)
	}
	if c.trigger == "" {
		return nil
	}
	if err := c.canTrigger(c.trigger, on); err != nil {
		return fmt.Errorf("a trigger other than %s: %w", c.trigger, err)
	}
	return nil
}

func wordList[T ~string](all []T) string {
	var words []string
	for _, word := range all {
		words = append(words, string(word))
	}
	return strings.Join(words, ", ")
}

func (c crashFault) optionsInWords() string {
	if c.pattern == "" {
		return searchRunning + " (omit the first start), or one way to provoke file operations: " +
			wordList(crashpoint.Triggers())
	}
	text := "options joined by +: the nodes (one, majority, all), a trigger (" + wordList(crashpoint.Triggers()) + ")"
	if c.action == "kill" {
		text += " and a mode (" + wordList(crashpoint.PowerModes()) + ")"
	}
	return text
}

// with implements Value.With.
func (c crashFault) with(value string) (Fault, error) {
	c.crashOptions, c.onlyRunning = crashOptions{}, false
	given := map[string]string{}
	for word := range strings.SplitSeq(strings.ToLower(value), "+") {
		var kind string
		switch word = strings.TrimSpace(word); {
		case slices.Contains(crashpoint.Triggers(), crashpoint.Trigger(word)):
			kind, c.trigger = "trigger", crashpoint.Trigger(word)
		case c.pattern == "" && word == searchRunning:
			kind, c.onlyRunning = "trigger", true
		case c.pattern != "" && word == "one":
			kind = "nodes"
		case c.pattern != "" && (word == string(crashpoint.Majority) || word == string(crashpoint.All)):
			kind, c.scope = "nodes", crashpoint.Scope(word)
		case c.pattern != "" && c.action == "kill" && crashpoint.Mode(word).Kills():
			kind, c.mode = "mode", crashpoint.Mode(word)
		default:
			return Fault{}, fmt.Errorf("%q is not an option: use %s", word, c.optionsInWords())
		}
		if other := given[kind]; other != "" {
			return Fault{}, fmt.Errorf("%s and %s both set the %s: remove one of the two", other, word, kind)
		}
		given[kind] = word
	}
	return c.fault(), nil
}

// findAtCrashPoint returns the fault named action@pattern. found is false if pattern is an event of a product.
func findAtCrashPoint(action, pattern string) (f Fault, found bool, err error) {
	op, name := crashpoint.OpOf(pattern), action+"@"+pattern
	switch {
	case !strings.Contains(pattern, " ") &&
		(op == "" || slices.ContainsFunc(Triggers(), func(t Trigger) bool { return t.Event == pattern })):
		return Fault{}, false, nil
	case op == "":
		err = errors.New("a crash point starts with one of " + wordList(crashpoint.Ops()))
	case !strings.Contains(pattern, " "):
		err = fmt.Errorf("name a file or text, or write '%s *' for any", name)
	case !slices.Contains([]string{"kill", "fail", "pause", "isolate"}, action):
		err = fmt.Errorf("only kill, fail, pause and isolate act at a crash point, as in 'kill@%s=all'", pattern)
	case action == "fail" && op == crashpoint.Log:
		err = errors.New("only a file operation can fail")
	default:
		return crashFault{action: action, pattern: pattern}.fault(), true, nil
	}
	return Fault{}, false, fmt.Errorf("%q: %w", name, err)
}

// UsesCrashPoints reports whether the fault is the search or acts at a crash point.
func (f Fault) UsesCrashPoints() bool { return f.crash != nil }

// CrashPattern returns the pattern of a fault at a named crash point, or "" for any other fault.
func (f Fault) CrashPattern() string {
	if f.crash == nil {
		return ""
	}
	return f.crash.pattern
}

// changed returns the fault with a changed configuration. A fault without crash points is returned as it is.
func (f Fault) changed(change func(*crashFault)) Fault {
	if f.crash != nil {
		c := *f.crash
		change(&c)
		f.crash, f.Do = &c, c.install
	}
	return f
}

// WithCoverage returns the fault that counts crash points in, and chooses them by, the coverage of a run.
func (f Fault) WithCoverage(coverage *crashpoint.Coverage) Fault {
	return f.changed(func(c *crashFault) { c.coverage = coverage })
}

// As returns the fault that replays a recorded entry of a schedule. That differs from f only for the
// search, whose choices depend on its coverage and not only on the seed.
func (f Fault) As(p Planned) Fault {
	if p.CrashHits == nil || p.CrashHits.Install == nil {
		return f
	}
	return f.changed(func(c *crashFault) { c.repeat = p.CrashHits })
}
