// Package crashfault implements the faults that act at a crash point, and the search over those points.
package crashfault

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
	"coup/nemesis"
)

// SearchName is the name of the fault that searches over crash points.
const SearchName = "crash-point"

// Spell returns the item of --faults that repeats a hit of the search. Hit must not be nil.
func Spell(c *nemesis.CrashPoint) string {
	action, options := "kill", crashOptions{Mode: c.Hit.Mode, Scope: c.Scope, Trigger: c.Trigger}
	if c.FailedCall() {
		action, options.Mode = "fail", ""
	}
	if c.Everywhere && !c.AtFirstStart() { // the trigger may have been for another node
		options.Trigger = ""
	}
	return action + "@" + c.Hit.Point + "=" + options.String()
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

// A Config configures a fault that uses crash points.
type Config struct {
	Action  string // kill, fail, stall, pause or isolate
	Pattern string // empty for the search, and for stall-point
	crashOptions
	onlyRunning bool // the search omits the first start
	onlyLive    bool // the search omits crash images

	Coverage *crashpoint.Coverage // nil until the fault belongs to a run
	Repeat   *nemesis.CrashHits   // nil unless it is replayed
	Seek     time.Duration        // see State.Seek

	// instead, if not nil, injects the fault. It must set During and call [installAtCrashPoint].
	instead func(context.Context, Config, *nemesis.Scene) (nemesis.Installed, nemesis.Outcome)
	During  *MaintenanceTrigger // set for one injection
}

const searchRunning, searchLive = "running", "live"

// Search is the row of the search in the table of faults.
var Search = Config{Action: "kill"}.fault()

// fault returns the Fault for a configuration.
func (c Config) fault() nemesis.Fault {
	f := nemesis.Fault{
		Name: c.Action + "@" + c.Pattern, Class: nemesis.ClassOther, OnRequest: true, Leaderless: true, Halts: true, Minimum: 1,
		RealNodes: true, Patience: 2 * time.Minute, Evidence: []nemesis.Evidence{nemesis.OfDeath},
		Uses:    []nemesis.Ability{c.Possible, nemesis.ToKill},
		Systems: "any system; containers may need --disk-helper",
		Proof:   "the node's disk reports the call or log line, and the process is dead; after healing, it has a new PID",
		Do:      c.install, UsesCrashPoints: true,
		Value: nemesis.Value{Meaning: c.optionsInWords(), Now: c.crashOptions.String(), With: c.with},
	}
	switch c.Action {
	case "kill":
		f.Summary = "cut a node's power at this crash point; the node restarts later"
	case "fail":
		f.Summary = "fail this call with EIO, and cut the node's power a second later; it restarts later"
	case "stall":
		f.Effect = nemesis.Effect{Files: faultspec.FilesDelayed}
		f.Summary = "block this call while the rest of the node runs; the call proceeds later"
		f.Evidence, f.Uses, f.Halts, f.KeepsQuorum = []nemesis.Evidence{}, []nemesis.Ability{c.Possible}, false, true
		f.Proof = "the node's disk reports the blocked call; healing releases it"
	case "pause":
		f.Summary = "pause a node at this crash point; it resumes later"
		f.Class, f.Evidence, f.Uses = nemesis.ClassProcess, []nemesis.Evidence{nemesis.OfFreezing},
			append(f.Uses, nemesis.ToFreeze)
		f.Proof, f.Takes = "the node's disk reports the blocked call; "+nemesis.PauseProof, nemesis.ClaimEverything
	case "isolate":
		f.Summary = "partition a node from all others at this crash point"
		f.Class, f.Evidence, f.Uses, f.Halts, f.Minimum = nemesis.ClassNetwork, nil, append(f.Uses, nemesis.ToCut), false, 2
		f.Proof, f.Takes = "the node's disk reports the blocked call; "+nemesis.CutProof, nemesis.ClaimEverything
	}
	if c.Pattern == "" {
		f.Name, f.Strategy = SearchName, "crash point"
		f.Summary = "cut the power at one of the program's file operations or log lines, preferring rare and untried ones"
		f.Details = "The node may be crashed repeatedly during recovery. Coverage is saved in the results " +
			"directory, so that the next run continues the search."
		if c.onlyRunning {
			f.Value.Now = searchRunning
		} else if c.onlyLive {
			f.Value.Now = searchLive
		}
	}
	return f.Configured(&c)
}

// TriggeredBy returns a fault that takes an action at the crash points that install provokes. See [CrashFault.During].
func TriggeredBy(t crashpoint.Trigger, action string,
	install func(context.Context, Config, *nemesis.Scene) (nemesis.Installed, nemesis.Outcome)) nemesis.Fault {
	return Config{Action: action, Trigger: t, instead: install}.fault()
}

// install implements Fault.Do.
func (c Config) install(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	if c.instead != nil {
		return c.instead(ctx, c, s)
	}
	return Install(ctx, c, s)
}

// Possible is the Ability that the fault needs.
func (c Config) Possible(on cluster.Cluster) error {
	points, ok := on.(crashpoint.Cluster)
	if !ok {
		return fmt.Errorf("coup's file system under the nodes, which the %s environment does not have here",
			on.Environment())
	}
	if err := points.CrashPointsPossible(cmp.Or(crashpoint.OpOf(c.Pattern), crashpoint.Write)); err != nil {
		return fmt.Errorf("crash points: %w", err)
	}
	if err := nemesis.ToSlowSyncs(on); err != nil && c.Action == "stall" {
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

func (c Config) optionsInWords() string {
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
func (c Config) with(value string) (nemesis.Fault, error) {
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
			return nemesis.Fault{}, fmt.Errorf("%q is not an option: use %s", word, c.optionsInWords())
		}
		if other := given[kind]; other != "" {
			return nemesis.Fault{}, fmt.Errorf("%s and %s both set the %s: remove one of the two", other, word, kind)
		}
		given[kind] = word
	}
	return c.fault(), nil
}

// Find returns the fault named action@pattern. found is false if pattern is an event of a product.
func Find(action, pattern string) (f nemesis.Fault, found bool, err error) {
	op, name := crashpoint.OpOf(pattern), action+"@"+pattern
	switch {
	case !strings.Contains(pattern, " ") &&
		(op == "" || slices.ContainsFunc(nemesis.Triggers(), func(t nemesis.Trigger) bool { return t.Event == pattern })):
		return nemesis.Fault{}, false, nil
	case op == "":
		err = errors.New("a crash point starts with one of " + wordList(crashpoint.Ops()))
	case !strings.Contains(pattern, " "):
		err = fmt.Errorf("name a file or text, or write '%s *' for any", name)
	case !slices.Contains([]string{"kill", "fail", "stall", "pause", "isolate"}, action):
		err = fmt.Errorf("only kill, fail, stall, pause and isolate act at a crash point, as in 'kill@%s=all'", pattern)
	case (action == "fail" || action == "stall") && op == crashpoint.Log:
		err = errors.New("only a file operation can " + action)
	default:
		return Config{Action: action, Pattern: pattern}.fault(), true, nil
	}
	return nemesis.Fault{}, false, fmt.Errorf("%q: %w", name, err)
}

// UsesImages reports whether the fault is a search that may also check crash images.
func UsesImages(f nemesis.Fault) bool {
	c := nemesis.ConfigOf[Config](f)
	return c != nil && c.Pattern == "" && c.Trigger == "" && !c.onlyLive
}

// PatternOf returns the pattern of a fault at a named crash point, or "" for any other fault.
func PatternOf(f nemesis.Fault) string {
	if c := nemesis.ConfigOf[Config](f); c != nil {
		return c.Pattern
	}
	return ""
}

// Reconfigured returns the fault with a changed configuration. A fault without crash points is returned as it is.
func Reconfigured(f nemesis.Fault, change func(*Config)) nemesis.Fault {
	if !f.UsesCrashPoints {
		return f
	}
	c := *nemesis.ConfigOf[Config](f)
	change(&c)
	f.Do = c.install
	return f.Configured(&c)
}

// CanTrigger returns why the fault cannot use a trigger on a cluster, or nil if it can.
func (c Config) CanTrigger(t crashpoint.Trigger, on cluster.Cluster) error {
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
		return nemesis.ToCut(on)
	case crashpoint.Stop:
		if c.Action == "pause" || c.Action == "stall" || on.Environment() == "docker" {
			return errors.New("coup cannot act on this node while it waits for it to stop")
		}
		return nemesis.ToStop(on)
	case crashpoint.FirstStart:
		switch {
		case c.Action != "kill":
			return errors.New("only kill acts during the first start")
		case traits.Attached != nil || len(traits.Services) > 0:
			return errors.New("coup cannot start this cluster from scratch, because it has state outside the nodes' disks")
		case traits.Formation:
			return errors.New("its first start differs from a restart, so no command is known to resume an interrupted one")
		}
		return nemesis.ToWriteDisks(on)
	}
	return nil
}

// Triggers returns the triggers that the fault may use in a running cluster.
func (c Config) Triggers(on cluster.Cluster) []crashpoint.Trigger {
	if c.Trigger != "" && c.Trigger != crashpoint.FirstStart {
		return []crashpoint.Trigger{c.Trigger}
	}
	return slices.DeleteFunc(crashpoint.Triggers(), func(t crashpoint.Trigger) bool {
		return t == crashpoint.FirstStart || c.CanTrigger(t, on) != nil
	})
}

// CollectPoints disarms all nodes, and counts the points that they have reached since the last time, crediting
// them to a trigger. The first call makes the nodes start watching.
func CollectPoints(ctx context.Context, c cluster.Cluster, into *crashpoint.Coverage, t crashpoint.Trigger) error {
	return nemesis.Executor{Cluster: c}.Each(nemesis.IDs(c), func(id string) error {
		report, err := c.(crashpoint.Cluster).CrashPoints(ctx, id, crashpoint.Request{Arm: &crashpoint.Plan{}})
		into.Collect(t, report)
		return err
	})
}

// HitsFirstStart reports whether the fault acts during the first start of a cluster, and whether it does nothing else.
func HitsFirstStart(f nemesis.Fault) (acts, only bool) {
	c := nemesis.ConfigOf[Config](f)
	if c == nil {
		return false, false
	}
	only = c.Trigger == crashpoint.FirstStart
	return only || c.Pattern == "" && c.Trigger == "" && !c.onlyRunning, only
}

// CanRepeatFirstStart returns why HitFirstStart is not possible on a cluster, or nil if it is.
func CanRepeatFirstStart(f nemesis.Fault, c cluster.Cluster) error {
	return nemesis.ConfigOf[Config](f).CanTrigger(crashpoint.FirstStart, c)
}

// HitFirstStart empties all disks and starts the cluster again with nodes armed. A cluster starts for the first time
// only once, so this is the only way to try more than one of those points in a run. It must not be called after clients
// have written anything. If no point was reached, the outcome is ResultSkipped.
func HitFirstStart(ctx context.Context, f nemesis.Fault, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	return hitFirstStart(ctx, *nemesis.ConfigOf[Config](f), s)
}

// IsSearch reports whether the fault is the search, which chooses its own crash points.
func IsSearch(f nemesis.Fault) bool { return f.UsesCrashPoints && f.Name == SearchName }

// A MaintenanceTrigger provokes crash points with a maintenance operation.
type MaintenanceTrigger struct {
	Node    string   // the node to arm
	Classes []string // those that an undisturbed call has reached, the rarest first
	// Start begins the operation on Node. The result is closed when it has returned, and its background work is due.
	Start func() <-chan struct{}
}

// Uses reports whether a fault acts at a crash point, or searches for one.
func Uses(f nemesis.Fault) bool { return f.UsesCrashPoints }
