package runner

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/nemesis"
)

// Catches a run that is rejected because a group has more faults than fit its duration, one that skips a fault that the
// user named, and one that leaves no time to retry a fault that found no leader.
func TestFaultsThatDoNotFitAreOmitted(t *testing.T) {
	many := stops(34)
	drawn := map[string]bool{}
	for seed := range uint64(40) {
		o := Defaults()
		o.Seed, o.Duration = seed, 40*time.Second
		come, left := o.Stretch(many, func(f nemesis.Fault) bool { return f.Name == "stop7" }, true, false)
		require.Len(t, come, 8)
		require.Len(t, left, 26)
		require.True(t, slices.ContainsFunc(come, func(f nemesis.Fault) bool { return f.Name == "stop7" }))
		require.NoError(t, o.Validate(come))
		require.Equal(t, o.Duration, o.Overtime)
		for _, f := range come {
			drawn[f.Name] = true
		}
	}
	require.Len(t, drawn, 34)
	few := Defaults()
	come, left := few.Stretch(many[:9], none, true, false)
	require.Equal(t, many[:9], come)
	require.Empty(t, left)
}

// Catches a short run that is rejected with one seed and accepted with another, and one that lacks the most revealing
// fault.
func TestNoSeedRefusesAShortRun(t *testing.T) {
	many := append(stops(34), nemesis.Fault{Name: "kill-leader", Class: nemesis.ClassOther})
	for duration := 3500 * time.Millisecond; duration < 13*time.Second; duration += 250 * time.Millisecond {
		refused := 0
		for seed := range uint64(40) {
			o := Defaults()
			o.Seed, o.Duration = seed, duration
			come, _ := o.Stretch(many, none, true, false)
			require.True(t, slices.ContainsFunc(come, func(f nemesis.Fault) bool { return f.Name == "kill-leader" }))
			if o.Validate(come) != nil {
				refused++
			}
		}
		require.Contains(t, []int{0, 40}, refused, duration)
		require.True(t, refused == 0 || duration < 5*time.Second, duration)
	}
}

func none(nemesis.Fault) bool { return false }

// stops returns count faults of the same class.
func stops(count int) (faults []nemesis.Fault) {
	for i := range count {
		faults = append(faults, nemesis.Fault{Name: fmt.Sprint("stop", i), Class: nemesis.ClassOther})
	}
	return faults
}

// Catches a run that is too short for all of its faults although the user did not set its duration, and one that
// ignores the requested duration or interval.
func TestFit(t *testing.T) {
	many := stops(40)
	for _, c := range []struct {
		faults             int
		duration, interval bool
		wantDuration       time.Duration
		wantInterval       time.Duration
		fits               bool
	}{
		{0, false, false, 60 * time.Second, 7 * time.Second, true},
		{6, false, false, 60 * time.Second, 7 * time.Second, true},
		{16, false, false, 75 * time.Second, 4500 * time.Millisecond, true},
		{16, true, false, 60 * time.Second, 3550 * time.Millisecond, true},
		{40, false, false, 183 * time.Second, 4500 * time.Millisecond, true},
		{40, true, false, 60 * time.Second, 2500 * time.Millisecond, false},
		{40, false, true, 283 * time.Second, 7 * time.Second, true},
		{16, true, true, 60 * time.Second, 7 * time.Second, false},
	} {
		for seed := range uint64(20) {
			o := Defaults()
			o.Seed = seed
			faults, _ := o.Stretch(many[:c.faults], func(nemesis.Fault) bool { return true }, c.duration, c.interval)
			require.Len(t, faults, c.faults, "all were named")
			require.Equal(t, c.wantDuration, o.Duration, c)
			require.Equal(t, c.wantInterval, o.Interval, c)
			require.Equal(t, c.fits, o.Validate(faults) == nil, c)
		}
	}
}

// Catches a value that would start a run which cannot work or proves nothing, and an error that names the wrong option.
func TestValidate(t *testing.T) {
	stop := nemesis.Fault{Name: "stop", Class: nemesis.ClassOther}
	// This fault leaves a majority running, so it needs enough nodes for one.
	kill := nemesis.Fault{Name: "kill-leader", Class: nemesis.ClassOther, KeepsQuorum: true, Minimum: 3}
	firstStart, err := nemesis.Parse("kill@mkdir data=first-start")
	require.NoError(t, err)
	for _, test := range []struct {
		name   string
		change func(*Options)
		faults []nemesis.Fault
		option string // the rejected option; empty if all are valid
	}{
		{"defaults", func(*Options) {}, []nemesis.Fault{stop, kill}, ""},
		{"no time for a fault that needs none", func(o *Options) { o.Duration, o.Interval = 5*time.Second, time.Minute },
			firstStart, ""},
		{"no faults", func(*Options) {}, nil, ""},
		{"one node without faults", func(o *Options) { o.Nodes = 1 }, nil, ""},
		{"two nodes and a fault that needs no quorum", func(o *Options) { o.Nodes = 2 }, []nemesis.Fault{stop}, ""},
		{"four nodes", func(o *Options) { o.Nodes = 4 }, []nemesis.Fault{kill}, ""},
		{"no node", func(o *Options) { o.Nodes = 0 }, nil, "nodes"},
		{"fewer than no node", func(o *Options) { o.Nodes = -3 }, nil, "nodes"},
		{"too many nodes", func(o *Options) { o.Nodes = 1000 }, nil, "nodes"},
		{"one node and a new leader", func(o *Options) { o.Nodes = 1 }, []nemesis.Fault{kill}, "faults"},
		{"two nodes and a new leader", func(o *Options) { o.Nodes = 2 }, []nemesis.Fault{kill}, "faults"},
		{"no rate", func(o *Options) { o.Rate = 0 }, nil, "rate"},
		{"negative rate", func(o *Options) { o.Rate = -1 }, nil, "rate"},
		{"rate that is no number", func(o *Options) { o.Rate = math.NaN() }, nil, "rate"},
		{"endless rate", func(o *Options) { o.Rate = math.Inf(1) }, nil, "rate"},
		{"no client", func(o *Options) { o.Concurrency = 0 }, nil, "concurrency"},
		{"no key", func(o *Options) { o.Keys = 0 }, nil, "keys"},
		{"no duration", func(o *Options) { o.Duration = 0 }, nil, "duration"},
		{"negative duration", func(o *Options) { o.Duration = -time.Minute }, nil, "duration"},
		{"all of it warm-up", func(o *Options) { o.Duration = o.WarmUp }, nil, "duration"},
		{"negative overtime", func(o *Options) { o.Overtime = -1 }, nil, "overtime"},
		{"negative warm-up", func(o *Options) { o.WarmUp = -1 }, nil, "warm-up"},
		{"too short for the faults", func(o *Options) { o.Duration = 8 * time.Second }, []nemesis.Fault{stop, kill},
			"duration"},
		{"no interval", func(o *Options) { o.Interval = 0 }, nil, "interval"},
		{"a window as long as the interval", func(o *Options) { o.Window = o.Interval }, nil, "window"},
		{"a negative window", func(o *Options) { o.Window = -1 }, nil, "window"},
		{"no time-out", func(o *Options) { o.OpTimeout = 0 }, nil, "op-timeout"},
		{"no name", func(o *Options) { o.Name = "" }, nil, "name"},
		{"a name that leaves the folder", func(o *Options) { o.Name = "../x" }, nil, "name"},
		{"a name that is the folder", func(o *Options) { o.Name = ".." }, nil, "name"},
	} {
		t.Run(test.name, func(t *testing.T) {
			o := Defaults()
			test.change(&o)
			err := o.Validate(test.faults)
			if test.option == "" {
				require.NoError(t, err)
				return
			}
			var refused *OptionError
			require.ErrorAs(t, err, &refused)
			require.Equal(t, test.option, refused.Option)
			require.NotContains(t, err.Error(), "\n")
		})
	}
}

// Catches a single server that is required to respond while it is dead, and a cluster that is not required to.
func TestOnlyAClusterMustServeDuringFaults(t *testing.T) {
	torn, err := nemesis.Parse("torn-write")
	require.NoError(t, err)
	for nodes, owes := range map[int]bool{1: false, 2: false, 3: true} {
		o := Defaults()
		o.Nodes = nodes
		require.NoError(t, o.Validate(torn))
		require.Equal(t, owes, plans(o, torn)[0].KeepsQuorum)
	}
}

// Catches a long run that discovers only at its end that its results cannot be saved.
func TestWritable(t *testing.T) {
	dir := t.TempDir()
	o := Defaults()
	o.Results = filepath.Join(dir, "new", "results")
	require.NoError(t, o.Writable())
	left, err := os.ReadDir(o.Results)
	require.NoError(t, err)
	require.Empty(t, left, "the attempt leaves nothing behind")

	o.Results = filepath.Join(dir, "file")
	require.NoError(t, os.WriteFile(o.Results, nil, 0o644))
	var refused *OptionError
	require.ErrorAs(t, o.Writable(), &refused)
	require.Equal(t, "results", refused.Option)
}

// Catches a fault that ends before a slow system has elected a leader, so that no operation could succeed during it.
func TestPace(t *testing.T) {
	faults := []nemesis.Fault{{Name: "a", Class: nemesis.ClassOther}, {Name: "b", Class: nemesis.ClassOther}}
	o := Defaults()
	require.False(t, o.SlowDown(0))
	require.Equal(t, Defaults(), o)
	o.Stretch(faults, none, false, o.SlowDown(10*time.Second))
	require.NoError(t, o.Validate(faults))
	plan := PlanFaults(o, faults)
	require.Len(t, plan, 2)
	for _, p := range plan {
		require.Greater(t, p.HealAt-p.At, 10*time.Second)
	}
	require.Greater(t, plan[1].At-plan[0].HealAt, time.Second)
}
