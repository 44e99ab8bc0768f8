package runner

import (
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/systems"
)

// Catches a value that would start a run which cannot work or proves nothing, and an error that names the wrong option.
func TestValidate(t *testing.T) {
	stop := nemesis.Fault{Name: "stop", Class: nemesis.ClassOther}
	// This fault leaves a majority running, so it needs enough nodes for one.
	kill := nemesis.Fault{Name: "kill-leader", Class: nemesis.ClassOther, KeepsQuorum: true, Minimum: 3}
	firstStart, err := catalogue.Parse("kill@mkdir data=first-start")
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
			var refused *systems.OptionError
			require.ErrorAs(t, err, &refused)
			require.Equal(t, test.option, refused.Option)
			require.NotContains(t, err.Error(), "\n")
		})
	}
}

// Catches a single server that is required to respond while it is dead, and a cluster that is not required to.
func TestOnlyAClusterMustServeDuringFaults(t *testing.T) {
	torn, err := catalogue.Parse("torn-write")
	require.NoError(t, err)
	for nodes, owes := range map[int]bool{1: false, 2: false, 3: true} {
		o := Defaults()
		o.Nodes = nodes
		require.NoError(t, o.Validate(torn))
		require.Equal(t, owes, o.Spec(torn).Requirements()[0].KeepsQuorum)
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
	var refused *systems.OptionError
	require.ErrorAs(t, o.Writable(), &refused)
	require.Equal(t, "results", refused.Option)
}
