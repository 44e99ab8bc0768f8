package nemesis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/internal/faultspec"
)

// CrashPointSearch is the name of the fault that searches over crash points.
const CrashPointSearch = "crash-point"

// A CrashPoint records one attempt to stop a node at a crash point.
type CrashPoint struct {
	Node    string             `json:"node"` // the node that was armed or, if all were, hit
	Trigger crashpoint.Trigger `json:"trigger"`
	Scope   crashpoint.Scope   `json:"scope,omitempty"`
	// Situation is set for a hit in a round.
	Situation crashpoint.Situation `json:"situation,omitempty"`
	// Long is set if the trigger kept a node down for longer than usual.
	Long bool `json:"long,omitempty"`
	// Everywhere is set if all nodes were armed.
	Everywhere bool `json:"everywhere,omitempty"`
	// Also is the hit of another node in the same attempt, and may have a further one.
	Also *CrashPoint `json:"also,omitempty"`
	// Hit is the node's report. It is nil if no armed point was reached, and the fault then acted at an arbitrary time.
	Hit *crashpoint.Hit `json:"hit,omitempty"`
	// Image is set if the hit was simulated with a crash image, after the workload had ended.
	Image bool `json:"image,omitempty"`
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
		all = append(all, attempt.AttemptHits()...)
	}
	return all
}

// AttemptHits returns a record for each node that was hit in this attempt.
func (c *CrashPoint) AttemptHits() (all []*CrashPoint) {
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
	action, options := "kill", crashOptions{Mode: c.Hit.Mode, Scope: c.Scope, Trigger: c.Trigger}
	if c.FailedCall() {
		action, options.Mode = "fail", ""
	}
	if c.Everywhere && !c.AtFirstStart() { // the trigger may have been for another node
		options.Trigger = ""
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
	Mode    crashpoint.Mode
	Scope   crashpoint.Scope
	Trigger crashpoint.Trigger
}

func (o crashOptions) String() string {
	return strings.Join(slices.DeleteFunc([]string{string(o.Mode), string(o.Scope), string(o.Trigger)},
		func(word string) bool { return word == "" }), "+")
}

// A CrashFault configures a fault that uses crash points.
type CrashFault struct {
	Action  string // kill, fail, stall, pause or isolate
	Pattern string // empty for the search, and for stall-point
	crashOptions
	onlyRunning bool // the search omits the first start
	onlyLive    bool // the search omits crash images

	Coverage *crashpoint.Coverage // nil until the fault belongs to a run
	Repeat   *CrashHits           // nil unless it is replayed
	Seek     time.Duration        // see State.Seek

	maintenance *Maintenance        // nil unless that is its Trigger
	During      *MaintenanceTrigger // performs it; set for one injection
}

const searchRunning, searchLive = "running", "live"

// crashPointSearch is the row of the search in the table of faults.
var crashPointSearch = CrashFault{Action: "kill"}.fault()

// fault returns the Fault for a configuration.
func (c CrashFault) fault() Fault {
	f := Fault{
		Name: c.Action + "@" + c.Pattern, Class: ClassOther, OnRequest: true, Leaderless: true, Halts: true, Minimum: 1,
		RealNodes: true, Patience: 2 * time.Minute, Evidence: []Evidence{OfDeath}, Uses: []Ability{c.possible, ToKill},
		Systems: "any system; containers may need --disk-helper",
		Proof:   "the node's disk reports the call or log line, and the process is dead; after healing, it has a new PID",
		Do:      c.install, crash: &c,
		Value: Value{Meaning: c.optionsInWords(), Now: c.crashOptions.String(), With: c.with},
	}
	switch c.Action {
	case "kill":
		f.Summary = "cut a node's power at this crash point; the node restarts later"
	case "fail":
		f.Summary = "fail this call with EIO, and cut the node's power a second later; it restarts later"
	case "stall":
		f.Effect = Effect{Files: faultspec.FilesDelayed}
		f.Summary = "block this call while the rest of the node runs; the call proceeds later"
		f.Evidence, f.Uses, f.Halts, f.KeepsQuorum = []Evidence{}, []Ability{c.possible}, false, true
		f.Proof = "the node's disk reports the blocked call; healing releases it"
	case "pause":
		f.Summary = "pause a node at this crash point; it resumes later"
		f.Class, f.Evidence, f.Uses = ClassProcess, []Evidence{OfFreezing}, append(f.Uses, ToFreeze)
		f.Proof, f.Takes = "the node's disk reports the blocked call; "+pauseProof, ClaimEverything
	case "isolate":
		f.Summary = "partition a node from all others at this crash point"
		f.Class, f.Evidence, f.Uses, f.Halts, f.Minimum = ClassNetwork, nil, append(f.Uses, ToCut), false, 2
		f.Proof, f.Takes = "the node's disk reports the blocked call; "+cutProof, ClaimEverything
	}
	if c.Pattern == "" {
		f.Name, f.Strategy = CrashPointSearch, "crash point"
		f.Summary = "cut the power at one of the program's file operations or log lines, preferring rare and untried ones"
		f.Details = "The node may be crashed repeatedly during recovery. Coverage is saved in the results " +
			"directory, so that the next run continues the search."
		if c.onlyRunning {
			f.Value.Now = searchRunning
		} else if c.onlyLive {
			f.Value.Now = searchLive
		}
	}
	return f
}

// install implements Fault.Do.
func (c CrashFault) install(ctx context.Context, s *Scene) (Installed, Outcome) {
	if c.maintenance != nil {
		return c.maintenance.atCrashPoint(ctx, c, s)
	}
	return installAtCrashPoint(ctx, c, s)
}

// possible is the Ability that the fault needs.
func (c CrashFault) possible(on cluster.Cluster) error {
	points, ok := on.(crashpoint.Cluster)
	if !ok {
		return fmt.Errorf("coup's file system under the nodes, which the %s environment does not have here",
			on.Environment())
	}
	if err := points.CrashPointsPossible(cmp.Or(crashpoint.OpOf(c.Pattern), crashpoint.Write)); err != nil {
		return fmt.Errorf("crash points: %w", err)
	}
	if err := toSlowSyncs(on); err != nil && c.Action == "stall" {
		return err
	}
	if c.Trigger == "" {
		return nil
	}
	if err := c.CanTrigger(c.Trigger, on); err != nil {
		return fmt.Errorf("a trigger other than %s: %w", c.Trigger, err)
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

func (c CrashFault) optionsInWords() string {
	if c.Pattern == "" {
		return searchRunning + " (omit the first start), " + searchLive + " (omit crash images), " +
			"or one way to provoke file operations: " + wordList(crashpoint.Triggers())
	}
	if c.Action == "stall" {
		return "a trigger: " + wordList(crashpoint.Triggers())
	}
	text := "options joined by +: the nodes (one, majority, all), a trigger (" + wordList(crashpoint.Triggers()) + ")"
	if c.Action == "kill" {
		text += " and a mode (" + wordList(crashpoint.PowerModes()) + ")"
	}
	return text
}

// with implements Value.With.
func (c CrashFault) with(value string) (Fault, error) {
	c.crashOptions, c.onlyRunning, c.onlyLive = crashOptions{}, false, false
	given := map[string]string{}
	for word := range strings.SplitSeq(strings.ToLower(value), "+") {
		var kind string
		switch word = strings.TrimSpace(word); {
		case slices.Contains(crashpoint.Triggers(), crashpoint.Trigger(word)):
			kind, c.Trigger = "trigger", crashpoint.Trigger(word)
		case c.Pattern == "" && word == searchRunning:
			kind, c.onlyRunning = "trigger", true
		case c.Pattern == "" && word == searchLive:
			kind, c.onlyLive = "trigger", true
		case c.Pattern != "" && word == "one":
			kind = "nodes"
		case c.Pattern != "" && c.Action != "stall" &&
			(word == string(crashpoint.Majority) || word == string(crashpoint.All)):
			kind, c.Scope = "nodes", crashpoint.Scope(word)
		case c.Pattern != "" && c.Action == "kill" && crashpoint.Mode(word).Kills():
			kind, c.Mode = "mode", crashpoint.Mode(word)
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
	case !slices.Contains([]string{"kill", "fail", "stall", "pause", "isolate"}, action):
		err = fmt.Errorf("only kill, fail, stall, pause and isolate act at a crash point, as in 'kill@%s=all'", pattern)
	case (action == "fail" || action == "stall") && op == crashpoint.Log:
		err = errors.New("only a file operation can " + action)
	default:
		return CrashFault{Action: action, Pattern: pattern}.fault(), true, nil
	}
	return Fault{}, false, fmt.Errorf("%q: %w", name, err)
}

// UsesCrashPoints reports whether the fault is the search or acts at a crash point.
func (f Fault) UsesCrashPoints() bool { return f.crash != nil }

// UsesCrashImages reports whether the fault is a search that may also check crash images.
func (f Fault) UsesCrashImages() bool {
	return f.crash != nil && f.crash.Pattern == "" && f.crash.Trigger == "" && !f.crash.onlyLive
}

// CrashPattern returns the pattern of a fault at a named crash point, or "" for any other fault.
func (f Fault) CrashPattern() string {
	if f.crash == nil {
		return ""
	}
	return f.crash.Pattern
}

// changed returns the fault with a changed configuration. A fault without crash points is returned as it is.
func (f Fault) changed(change func(*CrashFault)) Fault {
	if f.crash != nil {
		c := *f.crash
		change(&c)
		f.crash, f.Do = &c, c.install
	}
	return f
}

// WithCoverage returns the fault that counts crash points in, and chooses them by, the coverage of a run.
func (f Fault) WithCoverage(coverage *crashpoint.Coverage) Fault {
	f = f.playing(func(p *scriptPlayer) { p.coverage = coverage })
	return f.changed(func(c *CrashFault) { c.Coverage = coverage })
}

// As returns the fault that replays a recorded entry of a schedule. That differs from f only for the
// search, whose choices depend on its coverage and not only on the seed.
func (f Fault) As(p Planned) Fault {
	if s := p.Steps(); len(s.Steps) > 0 {
		return f.playing(func(player *scriptPlayer) { player.script = s })
	}
	if p.CrashHits == nil || p.CrashHits.Install == nil {
		return f
	}
	return f.changed(func(c *CrashFault) {
		if c.Repeat = p.CrashHits; p.State != nil {
			c.Seek = p.State.Seek
		}
	})
}

// CanTrigger returns why the fault cannot use a trigger on a cluster, or nil if it can.
func (c CrashFault) CanTrigger(t crashpoint.Trigger, on cluster.Cluster) error {
	traits := cluster.TraitsOf(on)
	switch t {
	case crashpoint.Lag, crashpoint.Serve:
		if len(on.Nodes()) < 2 {
			return errors.New("a single node cannot fall behind")
		}
	case crashpoint.Election:
		if c.Action == "isolate" {
			return errors.New("it is a network partition itself")
		}
		if len(on.Nodes()) < 3 || !traits.Leader {
			return errors.New("it needs at least 3 nodes that report their leader")
		}
		return ToCut(on)
	case crashpoint.Stop:
		if c.Action == "pause" || c.Action == "stall" || on.Environment() == "docker" {
			return errors.New("coup cannot act on this node while it waits for it to stop")
		}
		return ToStop(on)
	case crashpoint.FirstStart:
		switch {
		case c.Action != "kill":
			return errors.New("only kill acts during the first start")
		case traits.Attached != nil || len(traits.Services) > 0:
			return errors.New("coup cannot start this cluster from scratch, because it has state outside the nodes' disks")
		case traits.Formation:
			return errors.New("its first start differs from a restart, so no command is known to resume an interrupted one")
		}
		return toWriteDisks(on)
	}
	return nil
}

// Triggers returns the triggers that the fault may use in a running cluster.
func (c CrashFault) Triggers(on cluster.Cluster) []crashpoint.Trigger {
	if c.Trigger != "" && c.Trigger != crashpoint.FirstStart {
		return []crashpoint.Trigger{c.Trigger}
	}
	return slices.DeleteFunc(crashpoint.Triggers(), func(t crashpoint.Trigger) bool {
		return t == crashpoint.FirstStart || c.CanTrigger(t, on) != nil
	})
}

// CollectCrashPoints disarms all nodes, and counts the points that they have reached since the last time, crediting
// them to a trigger. The first call makes the nodes start watching.
func CollectCrashPoints(ctx context.Context, c cluster.Cluster, into *crashpoint.Coverage, t crashpoint.Trigger) error {
	return Executor{c}.Each(IDs(c), func(id string) error {
		report, err := c.(crashpoint.Cluster).CrashPoints(ctx, id, crashpoint.Request{Arm: &crashpoint.Plan{}})
		into.Collect(t, report)
		return err
	})
}

// FirstStart reports whether the fault acts during the first start of a cluster, and whether it does nothing else.
func (f Fault) FirstStart() (acts, only bool) {
	c := f.crash
	if c == nil {
		return false, false
	}
	only = c.Trigger == crashpoint.FirstStart
	return only || c.Pattern == "" && c.Trigger == "" && !c.onlyRunning, only
}

// CanRepeatFirstStart returns why HitFirstStart is not possible on a cluster, or nil if it is.
func (f Fault) CanRepeatFirstStart(c cluster.Cluster) error {
	return f.crash.CanTrigger(crashpoint.FirstStart, c)
}

// HitFirstStart empties all disks and starts the cluster again with nodes armed. A cluster starts for the first time
// only once, so this is the only way to try more than one of those points in a run. It must not be called after clients
// have written anything. If no point was reached, the outcome is ResultSkipped.
func (f Fault) HitFirstStart(ctx context.Context, s *Scene) (Installed, Outcome) {
	return hitFirstStart(ctx, *f.crash, s)
}

// SearchesCrashPoints reports whether the fault is the search, which chooses its own crash points.
func (f Fault) SearchesCrashPoints() bool { return f.crash != nil && f.Name == CrashPointSearch }
