package cli

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/spf13/pflag"

	"coup/cluster"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/primitive"
)

// FaultFlags holds the flags that select faults: --faults and --upgrade-to.
type FaultFlags struct {
	List      string
	UpgradeTo string               // the value of --upgrade-to; may be empty
	Warnf     func(string, ...any) // gets the warnings of Choose; may be nil

	flags *pflag.FlagSet // nil until Bind
}

// AllFaults is the group of faults that commands with a fixed schedule use when the user names none.
const AllFaults = "all"

// Bind adds the flags. The default of --faults is List, or AllFaults if List is empty.
func (f *FaultFlags) Bind(flags *pflag.FlagSet) {
	f.List, f.flags = cmp.Or(f.List, AllFaults), flags
	flags.StringVar(&f.List, "faults", f.List,
		"faults to inject: `names` and groups, such as network,-slow,loss=10%,split:2 (see coup faults)")
}

// FaultChoice is a parsed fault selection.
type FaultChoice struct {
	List      string // the selection, in the syntax of --faults
	Selection catalogue.Selection
}

// Choose parses the flags. own lists the system's custom faults. Any error is a UsageError.
func (f *FaultFlags) Choose(own ...nemesis.Fault) (c FaultChoice, err error) {
	flag, list := "--faults", f.List
	if f.flags != nil && !f.flags.Changed("faults") {
		list = catalogue.Builtin(list, own)
	}
	c.List = list
	c.Selection, err = catalogue.Choose(list, own...)
	if err == nil {
		err = refuseDuplicates(c.Selection.Faults())
	}
	if err == nil && f.UpgradeTo != "" {
		listed := runner.UpgradeTarget(c.Selection.Faults())
		if err = c.Selection.Adjust(primitive.RollingUpgrade, f.UpgradeTo); err != nil {
			flag = "--upgrade-to"
		} else if listed != "" && listed != runner.UpgradeTarget(c.Selection.Faults()) && f.Warnf != nil {
			f.Warnf("--upgrade-to replaces %s=%s", primitive.RollingUpgrade, listed)
		}
	}
	if err != nil {
		return c, Usagef("%s: %w", flag, err)
	}
	return c, nil
}

// refuseDuplicates returns an error for a fault such as kill=leader, which has a name of its own. The value itself
// exists, because kill=any may choose it.
func refuseDuplicates(faults []nemesis.Fault) error {
	for _, f := range faults {
		if f.Custom || f.Value.Now != nemesis.RoleLeader {
			continue
		}
		if own, found := catalogue.Find(f.Name + "-leader"); found {
			return fmt.Errorf("%s does not take the value leader: use %s", f.Name, own.Name)
		}
	}
	return nil
}

// On splits the selection into the faults that the cluster supports and those that must be skipped.
func (c FaultChoice) On(dryRun cluster.Cluster) (faults []nemesis.Fault, left []catalogue.LeftOut, err error) {
	if faults, left, err = c.Selection.On(dryRun); err != nil {
		return nil, nil, Usagef("--faults: %w", err)
	}
	return faults, left, nil
}

// Background returns the sorted names of the selected faults that the simulator causes throughout a run.
func (c FaultChoice) Background() []string {
	return slices.Sorted(slices.Values(nemesis.Names(c.Selection.Ambient())))
}
