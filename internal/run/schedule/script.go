package schedule

import (
	"time"

	"coup/nemesis/player"
	"coup/nemesis/strategy"
)

// scriptStrategies returns the strategy that plays the user's script, if the run has one. The script decides how long
// it takes, so its episode has neither a hold nor a follow-up.
func scriptStrategies(spec Spec) []strategy.Strategy {
	s := player.ScriptOf(spec.ByName()[player.ScriptFault])
	if s == nil {
		return nil
	}
	return []strategy.Strategy{{
		Name: player.ScriptFault, Share: 300, Length: max(time.Second, s.Length()),
		First: []move{{Fault: player.ScriptFault}},
	}}
}
