package player

import (
	"context"

	"coup/nemesis"
	"coup/nemesis/reconfig"
	"coup/nemesis/script"
)

// ConcurrentReconfig is the fault [reconfig.ConcurrentReconfig].
var ConcurrentReconfig = reconfig.Concurrent(newRacePlayer)

// A racePlayer plays the script of one of its races.
type racePlayer struct{ scriptedFault }

func newRacePlayer(ctx context.Context, s *nemesis.Scene, race reconfig.Race) reconfig.Player {
	p := newBuiltInPlayer(ctx, s, false)
	p.members.race = race
	if _, watches := s.View.(nemesis.Watcher); !watches {
		p.watcher = stopwatch(race.Origin)
	}
	for name, nodes := range race.Cast {
		p.resolver.Name(name, nodes)
	}
	p.leader = race.Cast["old"][0]
	return &racePlayer{scriptedFault{player: p}}
}

// Take implements reconfig.Player.
func (r *racePlayer) Take(ctx context.Context, step script.Step) (proceed bool, _ error) {
	defer context.AfterFunc(ctx, r.player.stop)()
	return r.takeAll(ctx, []script.Step{step})
}

// Proven implements reconfig.Player.
func (r *racePlayer) Proven() error { return r.player.proven() }

// Heal implements reconfig.Player. Further races may follow, so the actions end now instead of with the fault.
func (r *racePlayer) Heal(ctx context.Context) nemesis.Outcome {
	healing := nemesis.Event{Start: r.player.now()}
	_ = r.player.reconnect(ctx, selected{}) // also if the leader cannot return; the next line proves it
	healing.Outcome = r.player.Heal(ctx)
	healing.End = r.player.now()
	return nemesis.Outcome{Result: healing.Result, Reason: healing.Reason, Parts: healing.Actions()}
}
