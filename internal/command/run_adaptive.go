package command

import (
	"github.com/spf13/cobra"

	"coup/cluster"
	"coup/internal/cli"
	"coup/nemesis"
)

// fixedScheduleFlag returns the name of a given flag that only a fixed schedule can honor, or "" if there is none.
func fixedScheduleFlag(cmd *cobra.Command) string {
	for _, name := range []string{"interval", "overlap", "window"} {
		// For a soak, --window is the length of a checked window, not of a fault.
		if cmd.Flags().Changed(name) && (name != "window" || cmd.Name() != "soak") {
			return name
		}
	}
	return ""
}

// wantsAdaptive reports whether the chosen faults and the flags call for the adaptive schedule.
func (f *runFlags) wantsAdaptive(cmd *cobra.Command) bool {
	return f.chosen.Selection.Adaptive() || f.chosen.Selection.OnlySearches() && fixedScheduleFlag(cmd) == ""
}

// adapt selects the adaptive schedule, with the chosen faults that the cluster supports.
func (f *runFlags) adapt(cmd *cobra.Command, idle cluster.Cluster) (err error) {
	if flag := fixedScheduleFlag(cmd); flag != "" {
		return cli.Usagef("--%s: the group %s times its faults adaptively: omit --%[1]s, or use --faults %[3]s", flag,
			nemesis.Default, cli.AllFaults)
	}
	if f.drawn, f.left, err = f.chosen.On(idle); err != nil {
		return err
	}
	o := &f.options
	overtime, durationChosen := o.Overtime, cmd.Name() != "run" || cmd.Flags().Changed("duration")
	var omitted []nemesis.LeftOut
	f.drawn, omitted = o.Adapt(f.drawn, f.chosen.Selection.Named, f.system.Traits().Failover, durationChosen)
	f.possible, f.left = f.drawn, append(f.left, omitted...)
	o.Bursts = !cmd.Flags().Changed("rate")
	if cmd.Flags().Changed("overtime") {
		o.Overtime = overtime
	}
	return nil
}
