package runner

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"coup/checker/txn"
	"coup/cluster"
	"coup/nemesis"
	"coup/systems"
	"coup/workload"
)

// Options are a user's choices for a run. Start from Defaults: zero values are no defaults.
type Options struct {
	Name        string   `json:"name"`                 // the folder of the run's kind, under the results folder
	Environment string   `json:"environment"`          // docker, netns, hosts or sim
	System      string   `json:"system,omitempty"`     // what the nodes run, as --system has it; empty for raftnode
	Workload    string   `json:"workload,omitempty"`   // what clients do; empty for workload.Default
	Containers  []string `json:"containers,omitempty"` // that are the nodes, where somebody else started these
	// that transactions are held to; empty for what the system promises
	Isolation string        `json:"isolation,omitempty"`
	Nodes     int           `json:"nodes"`
	Duration  time.Duration `json:"duration_ns"` // of the workload under faults
	// Overtime is how much longer the workload may last, so that clients meet each fault often
	// enough.
	Overtime    time.Duration `json:"overtime_ns,omitempty"`
	WarmUp      time.Duration `json:"warm_up_ns"`  // of the workload before the first fault
	Rate        float64       `json:"rate"`        // operations per second, of all clients together
	Concurrency int           `json:"concurrency"` // clients
	Keys        int           `json:"keys"`        // keys in use at a time
	Seed        uint64        `json:"seed"`
	Faults      []string      `json:"faults"` // each as nemesis.Spell has it; none for a run without
	// Recipe names the fixed schedule that takes the place of one that is drawn; empty for none.
	Recipe  string   `json:"recipe,omitempty"`
	Trouble []string `json:"trouble,omitempty"` // faults that a simulated world causes all along
	Like    uint64   `json:"like,omitempty"`    // the seed of a simulated world whose settings this one has; 0 for its own
	Store   string   `json:"store,omitempty"`   // where a simulated node keeps its log: memory or pebble
	// Schedule replaces the schedule that Seed would draw. It uses the names in Faults.
	Schedule []nemesis.Planned `json:"schedule,omitempty"`
	// Adaptive chooses each fault and its timing from how the cluster responds, instead of by Interval and Window.
	Adaptive bool `json:"adaptive,omitempty"`
	// Required names the faults that an adaptive run must test. It injects the other Faults as time allows.
	Required []string `json:"required,omitempty"`
	// Overlap gives each class of faults its own schedule, so that faults of different classes
	// overlap.
	Overlap   bool          `json:"overlap,omitempty"`
	Interval  time.Duration `json:"interval_ns"` // from one fault to the next, on average
	Window    time.Duration `json:"window_ns"`   // how long a fault lasts, on average; 0: chosen from Interval
	OpTimeout time.Duration `json:"op_timeout_ns"`
	API       string        `json:"api,omitempty"` // how clients talk to real nodes; empty: the system's default
	// how the workload reads from real nodes: Linearizable, Follower, Lease or Mixed
	Reads string `json:"reads,omitempty"`
	// clients write in sessions, and repeat requests without an answer
	Sessions bool `json:"sessions,omitempty"`
	// bytes of each value that clients write to registers; 0 for what a number takes
	ValueSize    int  `json:"value_size,omitempty"`
	LoseUnsynced bool `json:"lose_unsynced"`         // data that a node has not synced is lost with its process
	PosixNames   bool `json:"posix_names,omitempty"` // and new names of files, until their folder is synced
	ActionLog    bool `json:"action_log,omitempty"`  // each node logs its actions in the run's folder
	// MaxReign is how long a leader may lead before its process exits, to be restarted; 0: no
	// limit.
	MaxReign time.Duration `json:"max_reign_ns,omitempty"`
	// Mix is FullMix or BasicMix. Empty means BasicMix, which is what runs recorded before this option did.
	Mix string `json:"mix,omitempty"`
	// StopAtViolation ends the run as soon as its history is not linearizable.
	StopAtViolation bool     `json:"stop_at_violation,omitempty"`
	KeyPrefix       string   `json:"key_prefix,omitempty"` // of all keys; empty: "k"
	NodeFlags       []string `json:"node_flags"`           // further arguments for every node
	Results         string   `json:"-"`                    // the results folder
	Binary          string   `json:"-"`                    // path of the raftnode binary
	Repeat          string   `json:"repeat"`               // the command line that runs the same again
}

var reads = []string{workload.Linearizable, workload.Follower, workload.Lease, workload.Mixed}

// leaseReads is the percentage of reads that ask for the leader's lease.
func (o Options) leaseReads() int {
	return map[string]int{workload.Lease: 100, workload.Mixed: 40}[o.Reads]
}

// followerReads is the percentage of reads that the asked node answers itself.
func (o Options) followerReads() int {
	return map[string]int{workload.Follower: 100, workload.Mixed: 30}[o.Reads]
}

// Defaults are the options without a user's choices. The timeout of operations is a little longer
// than an election, so a client waits for a new leader once.
func Defaults() Options {
	return Options{
		Name:         "run",
		Nodes:        5,
		Duration:     60 * time.Second,
		WarmUp:       3 * time.Second,
		Rate:         200,
		Concurrency:  10,
		Keys:         10,
		Interval:     7 * time.Second,
		OpTimeout:    1500 * time.Millisecond,
		Reads:        workload.Linearizable,
		LoseUnsynced: true,
		Results:      "results",
	}
}

// OptionError refuses an option's value.
type OptionError = systems.OptionError

// model is what package checker holds the objects of the workload to.
func (o Options) model() string {
	load, err := workload.Find(o.Workload)
	if err != nil {
		return "" // Validate refuses it
	}
	return load.Model()
}

// Settings is the part of the options that the system under test needs.
func (o Options) Settings() systems.Settings {
	return systems.Settings{
		Workload: o.Workload, API: o.API, Reads: o.Reads, Sessions: o.Sessions, Timeout: o.OpTimeout, Clients: o.Concurrency,
		Readers:   o.readers(),
		ValueSize: o.ValueSize,
		Cluster: cluster.Options{
			Nodes: o.Nodes, Binary: o.Binary, LoseUnsynced: o.LoseUnsynced, PosixNames: o.PosixNames,
			ActionLog: o.ActionLog, Seed: o.Seed, MaxReign: o.MaxReign, Leases: o.leaseReads() > 0, NodeArguments: o.NodeFlags,
		},
	}
}

// The bounds of options.
const (
	maxNodes       = 25
	maxConcurrency = 1000
	maxRate        = 100_000
	maxKeys        = 10_000
	minDuration    = time.Second
	maxDuration    = 30 * 24 * time.Hour
	minOpTimeout   = 10 * time.Millisecond
	maxOpTimeout   = time.Minute
	minLeadership  = 2 * time.Second
	maxValueSize   = 500_000 // a compare-and-set has two in one request, which may have 1 MiB
)

// Validate refuses options that make no run, or one that could prove nothing. The error is an
// *OptionError.
func (o Options) Validate(faults []nemesis.Fault) error {
	refuse := func(option, format string, args ...any) error {
		return &OptionError{Option: option, Problem: fmt.Sprintf(format, args...)}
	}
	_, noWorkload := workload.Find(o.Workload)
	_, noLevel := txn.FindLevel(o.Isolation)
	switch {
	case !validName(o.Name):
		return refuse("name", "%q is not a valid directory name: use letters, digits, dots, dashes and underscores", o.Name)
	case o.Nodes < 1 || o.Nodes > maxNodes:
		return refuse("nodes", "%d is not a valid cluster size: use 1 to %d, preferably an odd number", o.Nodes, maxNodes)
	case math.IsNaN(o.Rate) || o.Rate <= 0 || o.Rate > maxRate:
		return refuse("rate", "%v operations per second: it must be above 0 and at most %d", o.Rate, maxRate)
	case o.Concurrency < 1 || o.Concurrency > maxConcurrency:
		return refuse("concurrency", "%d clients: it must be from 1 to %d", o.Concurrency, maxConcurrency)
	case o.Keys < 1 || o.Keys > maxKeys:
		return refuse("keys", "%d keys: it must be from 1 to %d", o.Keys, maxKeys)
	case o.OpTimeout < minOpTimeout || o.OpTimeout > maxOpTimeout:
		return refuse("op-timeout", "%v: it must be from %v to %v", o.OpTimeout, minOpTimeout, maxOpTimeout)
	case o.Reads != "" && !slices.Contains(reads, o.Reads):
		return refuse("reads", "unknown read mode %q: use one of %s", o.Reads, strings.Join(reads, ", "))
	case o.ValueSize < 0 || o.ValueSize > maxValueSize:
		return refuse("value-size", "%d bytes: it must be from 0 to %d", o.ValueSize, maxValueSize)
	case o.ValueSize > 0 && cmp.Or(o.Workload, workload.Default) != workload.Default:
		return refuse("value-size", "it applies only to the registers workload: omit it, or change --workload")
	case o.Mix != "" && o.Mix != FullMix && o.Mix != BasicMix:
		return refuse("mix", "there is no mix %q: use %s or %s", o.Mix, FullMix, BasicMix)
	case noWorkload != nil:
		return refuse("workload", "%v", noWorkload)
	case o.Isolation != "" && noLevel != nil:
		return refuse("isolation", "%v", noLevel)
	case o.Duration < minDuration || o.Duration > maxDuration:
		return refuse("duration", "%v: it must be from %v to %v", o.Duration, minDuration, maxDuration)
	case o.Overtime < 0 || o.Overtime > maxDuration:
		return refuse("overtime", "%v: it must be from 0 to %v", o.Overtime, maxDuration)
	case o.WarmUp < 0:
		return refuse("warm-up", "%v: it cannot be negative", o.WarmUp)
	case o.WarmUp >= o.Duration:
		return refuse("duration", "%v leaves no time after the warm-up of %v", o.Duration, o.WarmUp)
	case o.MaxReign != 0 && o.MaxReign < minLeadership || o.MaxReign > maxDuration:
		return refuse("max-leadership", "%v: it must be from %v to %v, or 0 for no end", o.MaxReign, minLeadership, maxDuration)
	case o.Interval <= 0 || o.Interval > maxDuration:
		return refuse("interval", "%v: it must be above 0 and at most %v", o.Interval, maxDuration)
	case o.Window < 0 || o.Window >= o.Interval:
		return refuse("window", "%v: it must be shorter than the interval of %v, or 0 to derive it from the interval", o.Window, o.Interval)
	}
	classes := len(nemesis.ByClass(faults))
	switch {
	case o.Overlap && o.Recipe != "":
		return refuse("overlap", "the steps of a recipe run in sequence: omit --overlap or --recipe")
	case o.Overlap && o.Schedule == nil && len(faults) > 0 && classes < 2:
		return refuse("overlap",
			"all faults are of the class %s, and faults of one class never overlap: add faults of another class", faults[0].Class)
	}
	if o.Recipe != "" {
		_, err := nemesis.FindRecipe(o.Recipe)
		if err != nil {
			return refuse("recipe", "%v", err)
		}
		return nil
	}
	for _, fault := range faults {
		if o.Nodes < fault.Minimum {
			return refuse("faults", "%s needs at least %d nodes, and there is --nodes %d: use more, or --faults none",
				fault.Name, fault.Minimum, o.Nodes)
		}
		if err := o.Excludes(fault); err != nil {
			return refuse("faults", "%v", err)
		}
	}
	if o.Adaptive {
		return nil
	}
	kinds := map[string]bool{}
	for _, planned := range PlanFaults(o, faults) {
		kinds[planned.Fault] = true
	}
	if len(kinds) < len(faults) {
		return refuse("duration",
			"%v is too short for all faults: after a warm-up of %v, with one fault every %v, only %d of %d types would be injected. Lengthen it, shorten --interval, or choose fewer faults",
			o.Duration, o.WarmUp, o.Interval, len(kinds), len(faults))
	}
	return nil
}

// The shortest intervals that Stretch chooses, where all faults were named and where it may leave some out. A window
// must last for an election and for some operations after it. Where faults overlap, clients must also have time to give
// up requests that a node never answers.
const (
	minInterval  = 2500 * time.Millisecond
	easyInterval = 4500 * time.Millisecond
)

// SlowDown has faults last until a system that is slow to elect a leader has done so, and gives it as long between
// them. It reports whether the system is slow.
func (o *Options) SlowDown(failover time.Duration) bool {
	if failover == 0 {
		return false
	}
	o.Window = cmp.Or(o.Window, failover+5*time.Second)
	o.Interval = o.Window + failover
	return true
}

// Stretch has the duration and the faults suit each other, as far as the user left them open, and returns the faults
// that come. Without a chosen duration the run lasts until each has come. For a chosen one it draws as many as there is
// time for, beside those that were named, and returns the others as left out. Whatever was chosen, the run may go on
// for as long again, until clients have met each fault.
func (o *Options) Stretch(faults []nemesis.Fault, named func(nemesis.Fault) bool,
	durationChosen, intervalChosen bool) (come []nemesis.Fault, left []nemesis.LeftOut) {
	if come = faults; durationChosen {
		come, left = o.dropFaults(faults, func(f nemesis.Fault) int { return turn(f, named) }, intervalChosen)
	}
	lanes := [][]nemesis.Fault{come}
	if o.Overlap {
		lanes = slices.Collect(maps.Values(nemesis.ByClass(come)))
	}
	slots := 0 // of the longest
	for _, lane := range lanes {
		slots = max(slots, nemesis.Slots(lane...))
	}
	if slots == 0 {
		return come, left
	}
	if !intervalChosen {
		least := easyInterval
		if durationChosen {
			least = minInterval
		}
		each := ((o.Duration - o.WarmUp) / time.Duration(slots)).Truncate(50 * time.Millisecond)
		if short := max(each, least, o.Window+time.Second); short < o.Interval {
			o.Interval = short
			if o.Window == 0 {
				// In a short interval the election takes a larger part of the window.
				o.Window = (short * 7 / 10).Truncate(50 * time.Millisecond)
			}
		}
	}
	if !durationChosen {
		o.Duration = max(o.Duration, o.WarmUp+time.Duration(slots)*o.Interval)
	}
	o.Overtime = o.Duration
	return come, left
}

// validName reports whether a name can be that of one folder.
func validName(name string) bool {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"
	return len(name) <= 64 && strings.Trim(name, ".") != "" && strings.Trim(name, letters+".") == ""
}

// Writable checks that runs can be stored in the results folder, and creates it if it is missing.
// The error is an *OptionError.
func (o Options) Writable() error {
	if err := os.MkdirAll(o.Results, 0o755); err != nil {
		return &OptionError{Option: "results", Problem: fmt.Sprintf("cannot create the results directory: %v", err)}
	}
	probe, err := os.CreateTemp(o.Results, ".writable-*")
	if err != nil {
		return &OptionError{Option: "results", Problem: fmt.Sprintf("cannot write to it: %v", err)}
	}
	return errors.Join(probe.Close(), os.Remove(probe.Name()))
}
