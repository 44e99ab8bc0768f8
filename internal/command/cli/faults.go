package cli

import (
	"cmp"
	"slices"

	"github.com/spf13/pflag"

	"coup/cluster"
	"coup/internal/plaintext"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/faultlist"
)

// FaultFlags holds the flags that select faults: --faults, --faults-file and --upgrade-to.
type FaultFlags struct {
	List, File string
	UpgradeTo  string               // the value of --upgrade-to; may be empty
	Warnf      func(string, ...any) // gets the warnings of Choose; may be nil

	flags *pflag.FlagSet // nil until Bind
}

// AllFaults is the group of faults that commands with a fixed schedule use when the user names none.
const AllFaults = "all"

// Bind adds the flags. The default of --faults is List, or AllFaults if List is empty.
func (f *FaultFlags) Bind(flags *pflag.FlagSet) {
	f.List, f.flags = cmp.Or(f.List, AllFaults), flags
	flags.StringVar(&f.List, "faults", f.List,
		"faults to inject: `names` and groups, such as network,-slow,loss=10%,split:2 (see coup faults)")
	flags.StringVar(&f.File, "faults-file", "", "read the fault selection from this TOML `file` instead of --faults")
}

// FaultChoice is a parsed fault selection.
type FaultChoice struct {
	List      string // the selection, in the syntax of --faults
	Selection nemesis.Selection
	File      []byte // the content of --faults-file; nil if not given
}

// Choose parses the flags. own lists the system's custom faults. Any error is a UsageError.
func (f *FaultFlags) Choose(own ...nemesis.Fault) (c FaultChoice, err error) {
	flag, list := "--faults", f.List
	if f.flags != nil && !f.flags.Changed("faults") {
		list = nemesis.Builtin(list, own)
	}
	if f.File != "" {
		if f.List != AllFaults && f.List != nemesis.Default {
			return c, Usagef("--faults-file cannot be combined with --faults: use one of them")
		}
		flag = "--faults-file: " + f.File
		if c.File, err = plaintext.ReadConfig(f.File); err != nil {
			return c, Usagef("--faults-file: %w", err)
		}
		if list, err = nemesis.ReadFile(c.File); err != nil {
			return c, Usagef("%s: %w", flag, err)
		}
		f.warnOfDropped(c.File)
	}
	c.List = list
	c.Selection, err = nemesis.Choose(list, own...)
	if err == nil && f.UpgradeTo != "" {
		listed := runner.UpgradeTarget(c.Selection.Faults())
		if err = c.Selection.Adjust(nemesis.RollingUpgrade, f.UpgradeTo); err != nil {
			flag = "--upgrade-to"
		} else if listed != "" && listed != runner.UpgradeTarget(c.Selection.Faults()) && f.Warnf != nil {
			f.Warnf("--upgrade-to replaces %s=%s", nemesis.RollingUpgrade, listed)
		}
	}
	if err != nil {
		return c, Usagef("%s: %w", flag, err)
	}
	return c, nil
}

// warnOfDropped warns about the faults that a selection from a file does not include.
func (f *FaultFlags) warnOfDropped(file []byte) {
	if f.Warnf == nil {
		return
	}
	if f.flags != nil && f.flags.Changed("faults") {
		f.Warnf("--faults has no effect, because --faults-file replaces it")
	}
	for _, warning := range faultlist.FileWarnings(file) {
		f.Warnf("--faults-file: %s", warning)
	}
}

// On splits the selection into the faults that the cluster supports and those that must be skipped.
func (c FaultChoice) On(dryRun cluster.Cluster) (faults []nemesis.Fault, left []nemesis.LeftOut, err error) {
	if faults, left, err = c.Selection.On(dryRun); err != nil {
		return nil, nil, Usagef("--faults: %w", err)
	}
	return faults, left, nil
}

// Background returns the sorted names of the selected faults that the simulator causes throughout a run.
func (c FaultChoice) Background() []string {
	return slices.Sorted(slices.Values(nemesis.Names(c.Selection.Ambient())))
}
