package nemesis

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"runtime/debug"
	"slices"
	"time"

	"coup/cluster"
	"coup/nemesis/script"
	"coup/nemesis/strategy"
)

// scriptActor is the actor of the actions of a script.
const scriptActor = "script"

// errCutShort means that healing has begun before the end of a script.
var errCutShort = errors.New("it was cut short")

// A player is an active [ScriptFault]. It takes the steps one after another, and changes the cluster through its round,
// which records and proves each action.
//
// With real nodes, it has a goroutine. In a sequential cluster, where time passes only between the calls of Act, it is
// a coroutine that yields whenever it waits.
type player struct {
	*round
	script   script.Script
	resolver *script.Resolver
	rest     func(time.Duration) // lets time pass
	resume   func() (time.Duration, bool)
	abandon  func() // ends the coroutine; nil if there is none

	// These belong to the steps until healing begins.
	cuts                    []*roundCut
	paused                  map[string]*RoundAction
	change                  *memberChange // the latest; nil before the first
	refused                 string        // a member whose removal was refused; written before its change is done
	resumeClients           func()        // nil unless the clients are stopped
	flooded                 int           // the writes that the latest flood got accepted
	firstChange, lastChange time.Duration // when steps changed the cluster; 0 until then
	unfinished              string        // why the script did not reach its end, as for Outcome.Untested

	load strategy.Load // guarded by round.mu
}

func newPlayer(s script.Script, scene *Scene, w Watcher) *player {
	p := &player{round: newRound(combinationOptions{}, scene, w), script: s, paused: map[string]*RoundAction{},
		load: strategy.Steady, unfinished: "was healed before its first step"}
	p.Step = p.advance
	p.running = 1
	p.rest = func(d time.Duration) { Pause(p.healing, d) }
	return p
}

// advance starts the steps at its first call, and resumes them in a sequential cluster.
func (p *player) advance(ctx context.Context) error {
	if p.Turn == 1 {
		p.start(context.WithoutCancel(ctx))
	}
	if p.resume != nil {
		wait, _ := p.resume()
		p.Rests = Regularly(wait)
	}
	p.restartExited(ctx)
	if !p.Incomplete() {
		p.Step = nil
	}
	return nil
}

func (p *player) start(ctx context.Context) {
	if !cluster.IsSequential(p.scene.Cluster) {
		p.actors.Go(func() { p.play(ctx) })
		return
	}
	p.resume, p.abandon = iter.Pull(func(yield func(time.Duration) bool) {
		p.rest = func(d time.Duration) { yield(d) }
		p.play(ctx)
	})
}

// play takes the steps until one fails.
func (p *player) play(ctx context.Context) {
	defer func() {
		if cause := recover(); cause != nil {
			p.fail(fmt.Errorf("panic: %v\n%s", cause, debug.Stack()))
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.running--
	}()
	p.began = p.now()
	p.resolver = script.NewResolver(playerCluster{p, ctx})
	for _, step := range p.script.Steps {
		err := p.take(ctx, step)
		if errors.Is(err, errMissed) { // the run has recorded the outage
			break
		}
		if err != nil {
			p.unfinished = fmt.Sprintf("stopped at the step %q, because %s", step, describe(err))
			return
		}
	}
	p.unfinished = ""
	if p.formerMember(); p.refused != "" {
		p.unfinished = "asked to remove " + p.refused + ", which the leader refused"
	}
}

// take selects the nodes of a step, and takes it.
func (p *player) take(ctx context.Context, step script.Step) (err error) {
	if p.healing.Err() != nil {
		return errCutShort
	}
	ctx, cancel := context.WithTimeout(ctx, turnTime+step.Time+step.Within)
	defer cancel()
	s := selected{Step: step}
	if s.nodes, err = p.resolver.Resolve(step.Nodes, nil); err != nil {
		return err
	}
	if s.others, err = p.resolver.Resolve(step.Others, s.nodes); err != nil {
		return err
	}
	p.resolver.Name(step.Name, s.nodes)
	return primitives[step.Form].take(p, ctx, s)
}

// A selected is a step with the nodes that its selectors stand for.
type selected struct {
	script.Step
	nodes, others []string
}

// await reports whether done, which may be nil, returned true within a time. Healing ends the wait.
func (p *player) await(limit time.Duration, done func() bool) bool {
	for end := p.now() + limit; ; p.rest(min(stagePoll, end-p.now())) {
		last := p.healing.Err() != nil || p.now() >= end
		if is := done != nil && done(); is || last {
			return is
		}
	}
}

// leaders returns the running nodes that claim to lead, with the likeliest leader last.
func (p *player) leaders(ctx context.Context) []string {
	if !cluster.TraitsOf(p.scene.Cluster).Leader {
		return []string{p.scene.Leader} // a stand-in
	}
	claiming := slices.DeleteFunc(p.scene.View.Leaders(ctx), p.isHalted)
	cutOff := slices.DeleteFunc(slices.Clone(claiming), func(node string) bool { return !p.isCutOff(node) })
	return slices.Concat(cutOff, Without(claiming, cutOff...))
}

// isHalted reports whether the script has crashed or paused a node.
func (p *player) isHalted(node string) bool { return p.paused[node] != nil || p.isKilled(node) }

func (p *player) isKilled(node string) bool {
	process := p.processes[node]
	return process != nil && len(process.kills) > 0
}

// playerCluster is the [script.Cluster] of a player.
type playerCluster struct {
	*player
	ctx context.Context
}

func (c playerCluster) Nodes() []string { return c.nodes }

func (c playerCluster) Shuffle(n int, swap func(i, j int)) { c.scene.Rand.Shuffle(n, swap) }

// Leader waits for an election if no node leads.
func (c playerCluster) Leader() (string, error) {
	return c.awaitLeaderAmong(c.ctx, c.nodes, 0)
}

// Load returns how the clients should work now.
func (p *player) Load() strategy.Load {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.load
}

// Heal implements Installed. It ends the script, and undoes whatever its steps have left.
func (p *player) Heal(ctx context.Context) Outcome {
	p.stop()
	if p.abandon != nil {
		p.abandon()
	}
	p.actors.Wait()
	p.startClients()
	o := p.round.Heal(ctx)
	o.Combination.Script = p.script.String()
	if p.unfinished != "" {
		o.Untested = p.unfinished
	}
	return o
}
