package runner

import (
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"coup/checker/guarantee"
	"coup/checker/model"
	"coup/checker/record"
	"coup/checker/txn"
	"coup/cluster"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/crashfault"
	"coup/systems"
	"coup/workload"
)

// Options are the user's settings for a run. Start from Defaults, because the zero values are not the defaults.
type Options struct {
	Name        string   `json:"name"`                 // the run is stored under runs/NAME in the results directory
	Environment string   `json:"environment"`          // docker, netns, hosts, kubernetes, endpoints or sim
	System      string   `json:"system,omitempty"`     // the system under test, as given to --system; empty for raftnode
	Workload    string   `json:"workload,omitempty"`   // empty for workload.Default
	Containers  []string `json:"containers,omitempty"` // existing containers to use as the nodes
	// Pods selects existing pods as the nodes. It is nil for other nodes.
	Pods *cluster.Pods `json:"pods,omitempty"`
	// Consistency is the guarantee that registers and sets are checked against. Empty means the system's.
	Consistency string `json:"consistency,omitempty"`
	// Endpoints are the nodes if coup reaches the system only as a client. It is nil for other nodes.
	Endpoints *cluster.Endpoints `json:"endpoints,omitempty"`
	// Isolation is the level that transactions are checked against. Empty means the level that the system guarantees.
	Isolation string        `json:"isolation,omitempty"`
	Nodes     int           `json:"nodes"`
	Duration  time.Duration `json:"duration_ns"` // length of the workload
	// Overtime is how much longer the workload may run so that enough operations overlap each fault.
	Overtime    time.Duration `json:"overtime_ns,omitempty"`
	WarmUp      time.Duration `json:"warm_up_ns"`  // workload time before the first fault
	Rate        float64       `json:"rate"`        // operations per second, across all clients
	Concurrency int           `json:"concurrency"` // number of clients
	Keys        int           `json:"keys"`        // keys in use at a time
	Seed        uint64        `json:"seed"`
	Faults      []string      `json:"faults"` // in the format of catalogue.Spell; empty for no faults
	// FindsRate lets the warm-up lower Rate to what the cluster sustains.
	FindsRate bool `json:"finds_rate,omitempty"`
	// EarlyFaults ends the warm-up before WarmUp has passed, once it is known which nodes serve clients.
	EarlyFaults bool `json:"early_faults,omitempty"`
	// Recipe names a fixed schedule to use instead of a random one. It may be empty.
	Recipe  string   `json:"recipe,omitempty"`
	Trouble []string `json:"trouble,omitempty"` // background faults of a simulated world
	Like    uint64   `json:"like,omitempty"`    // take the simulated world's settings from this seed; 0 uses Seed
	Store   string   `json:"store,omitempty"`   // where a simulated node keeps its log: memory or pebble
	// Schedule, if not nil, replaces the random schedule derived from Seed. It refers to the names in Faults.
	Schedule []nemesis.Planned `json:"schedule,omitempty"`
	// Reproduce makes an adaptive run play Schedule by the recorded states instead of the recorded times, and then play
	// Repeated over and over until Duration has passed.
	Reproduce bool              `json:"reproduce,omitempty"`
	Repeated  []nemesis.Planned `json:"repeated,omitempty"`
	// Adaptive chooses each fault and its timing from how the cluster responds, instead of by Interval and Window.
	Adaptive bool `json:"adaptive,omitempty"`
	// Bursts lets an adaptive schedule raise or lower the rate, so that the system compacts its log sooner or later.
	Bursts bool `json:"bursts,omitempty"`
	// FullRate replaces Rate while a fault asks for load, if clients work lightly otherwise. 0 means Rate.
	FullRate float64 `json:"full_rate,omitempty"`
	// Named holds the Faults that the user has named, as opposed to those that a group has selected. It is empty
	// in the simulator, where no trial can rule out a fault.
	Named []string `json:"named,omitempty"`
	// Required names the faults that an adaptive run must test. It injects the other Faults as time allows.
	Required []string `json:"required,omitempty"`
	// EssentialsFrom is the Duration from which an adaptive run must also test the essential faults. 0 means never.
	EssentialsFrom time.Duration `json:"essentials_from_ns,omitempty"`
	// Turns is schedule.Spec.Turns.
	Turns map[string]int `json:"earlier_turns,omitempty"`
	// Continues makes an adaptive run omit the essentials and the opening, as the later windows of a soak do.
	Continues bool `json:"continues,omitempty"`
	// SmallColdValues is workload.Options.SmallColdValues.
	SmallColdValues bool `json:"small_cold_values,omitempty"`
	// MayBlock names the faults that stall a disk, and during which the cluster need not make progress.
	MayBlock []string `json:"may_block,omitempty"`
	// AvoidedPoints names the crash points that the search omits, because earlier clusters failed after them.
	AvoidedPoints []string `json:"avoided_points,omitempty"`
	// Share is this cluster's part of the essentials, if several clusters perform an adaptive run together.
	Share schedule.Share `json:"share,omitzero"`
	// Overlap gives each fault class its own schedule, so that faults of different classes overlap.
	Overlap   bool          `json:"overlap,omitempty"`
	Interval  time.Duration `json:"interval_ns"` // mean time from one fault to the next
	Window    time.Duration `json:"window_ns"`   // mean duration of a fault; 0 derives it from Interval
	OpTimeout time.Duration `json:"op_timeout_ns"`
	API       string        `json:"api,omitempty"` // client API for real nodes; empty for the system's default
	// Reads is how the workload reads from real nodes: workload.Linearizable, Follower, Lease or Mixed.
	Reads string `json:"reads,omitempty"`
	// Sessions makes clients write within sessions and retry requests that got no response.
	Sessions bool `json:"sessions,omitempty"`
	// ValueSize is the size in bytes of each value written to a register. 0 means plain numbers.
	ValueSize    int  `json:"value_size,omitempty"`
	LoseUnsynced bool `json:"lose_unsynced"`         // killing a node discards its unsynced data
	PosixNames   bool `json:"posix_names,omitempty"` // and new file names, unless their directory was synced
	ActionLog    bool `json:"action_log,omitempty"`  // each node logs its actions in the run's directory
	// PowerLossObstacle says why planning has turned LoseUnsynced off. It is empty if the user has.
	PowerLossObstacle string `json:"power_loss_obstacle,omitempty"`
	DataOutOfReach    bool   `json:"data_out_of_reach,omitempty"` // the obstacle is cluster.ErrDataOutOfReach
	// FileSystem is as in cluster.Options. Planning replaces an empty one with that which the system declares.
	FileSystem string `json:"file_system,omitempty"`
	// DiskRules is the value of CurrentDiskRules when the run was made. It is 0 if kills lose no data.
	DiskRules int `json:"disk_rules,omitempty"`
	// MaxReign is how long a node may lead before its process exits and is restarted. 0 means no limit.
	MaxReign time.Duration `json:"max_leadership_ns,omitempty"`
	// Mix is FullMix or BasicMix. Empty means BasicMix, so that recorded runs without this field replay correctly.
	Mix string `json:"mix,omitempty"`
	// Omit lists words of the client's declaration that this run ignores; see workload.Definition.Optional.
	Omit []string `json:"omit,omitempty"`
	// StopAtViolation ends the run as soon as a live check finds a violation.
	StopAtViolation bool `json:"stop_at_violation,omitempty"`
	// Tolerated lists the kinds of anomalies that do not end the run even then. The verdict still reports them.
	Tolerated []record.AnomalyKind `json:"tolerated,omitempty"`
	// Regression is nil unless the run plays the file of a regression test.
	Regression *Regression `json:"regression,omitempty"`

	// Vary holds the user's choices among the system's cluster.Variations, and Varied those made at random for the
	// other settings. Any that is in neither has its default.
	Vary   []string `json:"vary,omitempty"`
	Varied []string `json:"varied,omitempty"`

	KeyPrefix string   `json:"key_prefix,omitempty"` // prefix of all keys; empty means "k"
	NodeFlags []string `json:"node_flags"`           // additional arguments for every node
	Results   string   `json:"-"`                    // the results directory
	Binary    string   `json:"-"`                    // path of the raftnode binary
	Repeat    string   `json:"repeat"`               // the command line that repeats the run
}

// CurrentDiskRules counts the revisions of what a power loss may leave on coup's disks. A replay warns if its recording
// has another.
const CurrentDiskRules = 2

var reads = []string{workload.Linearizable, workload.Follower, workload.Lease, workload.Mixed}

// leaseReads returns the percentage of reads that rely on the leader's lease.
func (o Options) leaseReads() int {
	return map[string]int{workload.Lease: 100, workload.Mixed: 40}[o.Reads]
}

// followerReads returns the percentage of reads that the contacted node serves itself.
func (o Options) followerReads() int {
	return map[string]int{workload.Follower: 100, workload.Mixed: 30}[o.Reads]
}

// Defaults returns the default options. The operation timeout is slightly longer than an election, so that a client can
// wait out one leader change.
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

// Model returns the name of the model that package checker checks the workload against.
func (o Options) Model() string {
	load, err := workload.Find(o.Workload)
	if err != nil {
		return "" // Validate rejects unknown workloads
	}
	return load.Model()
}

// ReliesOnLeases reports whether a correct system may fail the workload if its clocks are wrong.
func (o Options) ReliesOnLeases() bool {
	return o.leaseReads() > 0 || model.PropertiesOf(o.Model()).Leases
}

// Spec returns the subset of the options that determines the schedule of the given faults.
func (o Options) Spec(faults []nemesis.Fault) schedule.Spec {
	return schedule.Spec{
		Seed: o.Seed, Faults: faults, Nodes: o.Nodes, Background: len(o.Trouble) > 0,
		WarmUp: o.WarmUp, Duration: o.Duration, Overtime: o.Overtime, Recorded: o.Schedule,
		Reproduce: o.Reproduce, Repeated: o.Repeated,
		Recipe: o.Recipe, Overlap: o.Overlap, Interval: o.Interval, Window: o.Window,
		Adaptive: o.Adaptive, Required: o.Required, Bursts: o.Bursts, MaxLeadership: o.MaxReign,
		EssentialsFrom: o.EssentialsFrom, MayBlock: o.MayBlock, Continues: o.Continues, Turns: o.Turns,
		Shuffle: o.Environment == simulatedEnvironment || o.Continues, Share: o.Share,
	}
}

// Settings returns the subset of the options that the system under test needs.
func (o Options) Settings() systems.Settings {
	arguments, _ := o.nodeArguments() // Setup.Info reports a missing secret
	return systems.Settings{
		Workload: o.Workload, API: o.API, Reads: o.Reads, Sessions: o.Sessions, Timeout: o.OpTimeout, Clients: o.Concurrency,
		Readers:   o.readers(),
		ValueSize: o.ValueSize, Omit: strings.Join(o.Omit, " "),
		Cluster: cluster.Options{
			Nodes: o.Nodes, Binary: o.Binary, LoseUnsynced: o.LoseUnsynced, PosixNames: o.PosixNames,
			FileSystem: o.FileSystem, ActionLog: o.ActionLog, Seed: o.Seed, MaxReign: o.MaxReign,
			Leases: o.leaseReads() > 0, NodeArguments: arguments, Choices: o.Choices(),
			KeyPrefix: o.KeyPrefix,
		},
		Isolation: o.Isolation, Results: o.Results, FailoverLoss: o.guarantee().FailoverLoss.Allowed,
	}
}

// The bounds of options.
const (
	maxNodes       = 25
	maxConcurrency = 1000
	MaxRate        = 100_000
	maxKeys        = 10_000
	minDuration    = time.Second
	maxDuration    = 30 * 24 * time.Hour
	minOpTimeout   = 10 * time.Millisecond
	maxOpTimeout   = time.Minute
	minLeadership  = 2 * time.Second
	maxValueSize   = 500_000 // a compare-and-set sends two values in a request of at most 1 MiB
)

// Validate returns an *systems.OptionError if the options are invalid, or describe a run that could prove nothing.
func (o Options) Validate(faults []nemesis.Fault) error {
	refuse := func(option, format string, args ...any) error {
		return &systems.OptionError{Option: option, Problem: fmt.Sprintf(format, args...)}
	}
	_, noWorkload := workload.Find(o.Workload)
	_, noLevel := txn.FindLevel(o.Isolation)
	declared, noGuarantee := guarantee.Parse(o.Consistency)
	switch {
	case !validName(o.Name):
		return refuse("name", "%q is not a valid directory name: use letters, digits, dots, dashes and underscores", o.Name)
	case o.Nodes < 1 || o.Nodes > maxNodes:
		return refuse("nodes", "%d is not a valid cluster size: use 1 to %d, preferably an odd number", o.Nodes, maxNodes)
	case math.IsNaN(o.Rate) || o.Rate <= 0 || o.Rate > MaxRate:
		return refuse("rate", "%v operations per second: it must be above 0 and at most %d", o.Rate, MaxRate)
	case math.IsNaN(o.FullRate) || o.FullRate < 0 || o.FullRate > MaxRate:
		return refuse("rate", "a full rate of %v operations per second: it must be from 0 to %d", o.FullRate, MaxRate)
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
	case o.ValueSize > 0 && noWorkload == nil && !workload.TraitsOf(o.Workload).PlainRegisters:
		return refuse("value-size", "it applies only to the registers workload: omit it, or change --workload")
	case o.Mix != "" && o.Mix != FullMix && o.Mix != BasicMix:
		return refuse("mix", "there is no mix %q: use %s or %s", o.Mix, FullMix, BasicMix)
	case o.DiskRules < 0 || o.DiskRules > CurrentDiskRules:
		return refuse("lose-unsynced", "revision %d of the disk rules needs another release of coup", o.DiskRules)
	case noWorkload != nil:
		return refuse("workload", "%v", noWorkload)
	case o.Isolation != "" && noLevel != nil:
		return refuse("isolation", "%v", noLevel)
	case noGuarantee != nil:
		return refuse("consistency", "%v", noGuarantee)
	case declared != o.guarantee():
		return refuse("consistency", "it applies only to registers and sets: omit it, or change --workload")
	case o.Duration < minDuration || o.Duration > maxDuration:
		return refuse("duration", "%v: it must be from %v to %v", o.Duration, minDuration, maxDuration)
	case o.Overtime < 0 || o.Overtime > maxDuration:
		return refuse("overtime", "%v: it must be from 0 to %v", o.Overtime, maxDuration)
	case o.EssentialsFrom < 0 || o.EssentialsFrom > maxDuration:
		return refuse("duration", "the default of %v is not from 0 to %v", o.EssentialsFrom, maxDuration)
	case o.WarmUp < 0:
		return refuse("warm-up", "%v: it cannot be negative", o.WarmUp)
	case o.WarmUp >= o.Duration:
		return refuse("duration", "%v leaves no time after the warm-up of %v", o.Duration, o.WarmUp)
	case o.MaxReign != 0 && o.MaxReign < minLeadership || o.MaxReign > maxDuration:
		return refuse("max-leadership", "%v: it must be from %v to %v, or 0 for no limit", o.MaxReign, minLeadership, maxDuration)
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
		_, err := catalogue.FindRecipe(o.Recipe)
		if err != nil {
			return refuse("recipe", "%v", err)
		}
		return nil
	}
	for _, fault := range faults {
		if o.Nodes < fault.Minimum {
			return refuse("faults", "%s needs at least %d nodes, but --nodes is %d: add nodes, or use --faults none",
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
	for _, planned := range o.Spec(faults).Plan() {
		kinds[planned.Fault] = true
	}
	for _, fault := range faults {
		if _, only := crashfault.HitsFirstStart(fault); only { // it acts before the workload
			kinds[fault.Name] = true
		}
	}
	if len(kinds) < len(faults) {
		return refuse("duration",
			"%v is too short for all faults: after a warm-up of %v, with one fault every %v, only %d of %d types would be injected. Lengthen it, shorten --interval, or choose fewer faults",
			o.Duration, o.WarmUp, o.Interval, len(kinds), len(faults))
	}
	return nil
}

// validName reports whether name is usable as a single directory name.
func validName(name string) bool {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"
	return len(name) <= 64 && strings.Trim(name, ".") != "" && strings.Trim(name, letters+".") == ""
}

// Writable checks that runs can be stored in the results directory, and creates it if it is missing. The error is an
// *systems.OptionError.
func (o Options) Writable() error {
	if err := os.MkdirAll(o.Results, 0o755); err != nil {
		return &systems.OptionError{Option: "results", Problem: fmt.Sprintf("cannot create the results directory: %v", err)}
	}
	probe, err := os.CreateTemp(o.Results, ".writable-*")
	if err != nil {
		return &systems.OptionError{Option: "results", Problem: fmt.Sprintf("cannot write to it: %v", err)}
	}
	return errors.Join(probe.Close(), os.Remove(probe.Name()))
}

// Excludes returns an error if the options make it impossible to inject a fault, and nil otherwise.
func (o Options) Excludes(f nemesis.Fault) error {
	if f.Scenario == nemesis.WithIdleKill && o.ReliesOnLeases() {
		return fmt.Errorf("%s stops the clients, so it cannot be combined with a workload that relies on leases", f.Name)
	}
	if f.DiscardsUnsynced() && !o.LoseUnsynced {
		return fmt.Errorf("%s discards unsynced writes, so it cannot be combined with --lose-unsynced=false", f.Name)
	}
	return nil
}
