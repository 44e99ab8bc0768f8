package reservations

import (
	"time"

	"coup/cluster"
	"coup/couptest"
	"coup/nemesis"
	"coup/nemesis/strategy"
)

// AddBackups makes the default run cut the power shortly after a backup of the store's file.
func AddBackups(s *couptest.Server) error {
	shell := func(script string) nemesis.Command {
		return func(l cluster.Launch) []string {
			return []string{"sh", "-c", `cd "$0" && ` + script, l.Data}
		}
	}
	backup, err := nemesis.Own{
		Name: "backup", Begin: shell("cp sold backup"), End: shell("rm backup"),
		Proof: shell("find . -name backup"),
	}.Fault()
	s.CustomFaults = append(s.CustomFaults, backup)
	s.CustomStrategies = append(s.CustomStrategies, strategy.Strategy{
		Name: "power loss after a backup", Share: 150, First: []strategy.Move{{Fault: "backup"}},
		Episode: func(d strategy.Dice, first strategy.Move) []strategy.Move {
			return []strategy.Move{first, {Fault: "kill-all", Delay: d.UpTo(time.Second)}}
		},
	})
	return err
}
