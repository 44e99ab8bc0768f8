package cli

import (
	"cmp"
	"slices"

	"github.com/spf13/pflag"

	"coup/cluster"
	"coup/internal/plaintext"
	"coup/nemesis"
)

// FaultFlags choose faults, by --faults or by --faults-file.
type FaultFlags struct {
	List, File string
	UpgradeTo  string // what --upgrade-to names; empty for nothing
}

// AllFaults is the group of faults that commands with a fixed schedule use when the user names none.
const AllFaults = "all"

// Bind adds the flags. The default of --faults is List, or AllFaults if List is empty.
func (f *FaultFlags) Bind(flags *pflag.FlagSet) {
	f.List = cmp.Or(f.List, AllFaults)
	flags.StringVar(&f.List, "faults", f.List,
		"which faults: `names` and groups, such as network,-slow,loss=10%,split:2 (see coup faults)")
	flags.StringVar(&f.File, "faults-file", "", "TOML `file` that chooses them instead")
}

// FaultChoice is what was chosen.
type FaultChoice struct {
	List      string // that was read
	Selection nemesis.Selection
	File      []byte // it came from; nil for none
}

// Choose reads the flags. Own are the faults of the system. The error is a usageError.
func (f *FaultFlags) Choose(own ...nemesis.Fault) (c FaultChoice, err error) {
	flag, list := "--faults", f.List
	if f.File != "" {
		if f.List != AllFaults && f.List != nemesis.Default {
			return c, Usagef("--faults-file: --faults chooses, too: use one of them")
		}
		flag = "--faults-file: " + f.File
		if c.File, err = plaintext.ReadConfig(f.File); err != nil {
			return c, Usagef("--faults-file: %w", err)
		}
		if list, err = nemesis.ReadFile(c.File); err != nil {
			return c, Usagef("%s: %w", flag, err)
		}
	}
	c.List = list
	c.Selection, err = nemesis.Choose(list, own...)
	if err == nil && f.UpgradeTo != "" {
		if err = c.Selection.Adjust(nemesis.RollingUpgrade, f.UpgradeTo); err != nil {
			flag = "--upgrade-to"
		}
	}
	if err != nil {
		return c, Usagef("%s: %w", flag, err)
	}
	return c, nil
}

// On is what was chosen and can be had on a cluster.
func (c FaultChoice) On(dryRun cluster.Cluster) (faults []nemesis.Fault, left []nemesis.LeftOut, err error) {
	if faults, left, err = c.Selection.On(dryRun); err != nil {
		return nil, nil, Usagef("--faults: %w", err)
	}
	return faults, left, nil
}

// Background are the chosen faults that go wrong by themselves in the simulator, in the order of their names.
func (c FaultChoice) Background() []string {
	return slices.Sorted(slices.Values(nemesis.Names(c.Selection.Ambient())))
}
