package primitive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/nemesis"
)

const (
	// catchTime is how long traps wait for a first connection. Idle nodes exchange heartbeats more often.
	catchTime = 3 * time.Second
	// senderResetTime bounds the wait until the senders of held bytes are reset, at their next retransmission.
	senderResetTime = 500 * time.Millisecond
	catchPoll       = 25 * time.Millisecond
)

// ToIntercept requires that the environment can set traps on connections.
func ToIntercept(c cluster.Cluster) error {
	if err := nemesis.RequiresType[cluster.Interceptor]("to intercept connections", nemesis.RealEnvironment)(c); err != nil {
		return err
	}
	if err := c.(cluster.Interceptor).Intercepts(context.Background()); err != nil {
		return fmt.Errorf("to intercept connections, but %w", err)
	}
	return nil
}

// ErrNoTraffic means that no trap has had an effect.
var ErrNoTraffic = errors.New("no TCP connection was caught: those of the target carried too little data")

// A TrapSet is an active fault that has set traps.
type TrapSet struct {
	nemesis.Executor
	Network  cluster.Interceptor
	Set      []cluster.Trap
	Catches  []cluster.Catch // as last seen
	released bool
}

// A StatusPauser is a View that can suspend coup's own status requests.
type StatusPauser interface {
	// PauseStatus waits for the requests in flight, and sends no others until resume is called.
	PauseStatus(ctx context.Context) (resume func())
}

// Arm sets the traps, and waits for their effect. A trap cannot tell a status request from an operation, so those
// requests pause meanwhile. Otherwise they alone could prove the fault.
func (t *TrapSet) Arm(ctx context.Context, view nemesis.View) error {
	if p, can := view.(StatusPauser); can &&
		slices.ContainsFunc(t.Set, func(t cluster.Trap) bool { return nemesis.OfClients(t.Link) }) {
		defer p.PauseStatus(ctx)()
	}
	if err := t.Network.SetTraps(ctx, t.Set); err != nil {
		return err
	}
	return t.await(ctx)
}

// Look updates Catches.
func (t *TrapSet) Look(ctx context.Context) error {
	catches, err := t.Network.Catches(ctx)
	if err == nil {
		t.Catches = catches
	}
	return err
}

// await waits until a trap has had an effect. If traps hold bytes, it also waits until they have caught what they will,
// and have reset the senders.
func (t *TrapSet) await(ctx context.Context) error {
	until := func(bound time.Duration, done func() bool) error {
		ctx, cancel := context.WithTimeout(ctx, bound)
		defer cancel()
		return nemesis.Eventually(ctx, catchPoll, func() error {
			if err := t.Look(ctx); err != nil || done() {
				return err
			}
			return ErrNoTraffic
		})
	}
	if err := until(catchTime, func() bool { return slices.ContainsFunc(t.Catches, nemesis.HadEffect) }); err != nil {
		return err
	}
	if slices.ContainsFunc(t.Set, func(t cluster.Trap) bool { return t.Action == cluster.Hold }) {
		nemesis.Pause(ctx, cluster.CatchWindow)
		_ = until(senderResetTime, func() bool { // a sender that is reset later does no harm
			return !slices.ContainsFunc(t.Catches, func(c cluster.Catch) bool {
				return !c.SenderGone && slices.ContainsFunc(t.Set,
					func(t cluster.Trap) bool { return t.ResetSender && t.Link == c.Link })
			})
		})
	}
	return nil
}

// Release removes the traps, and verifies that no byte that they held can still arrive.
func (t *TrapSet) Release(ctx context.Context) error {
	if !t.released {
		catches, err := t.Network.Release(ctx)
		if err != nil {
			return err
		}
		t.Catches, t.released = catches, true
	}
	for _, c := range t.Catches {
		if !c.Released || c.Action == cluster.Hold && c.Late < c.Withheld && !c.SenderGone && !c.ReceiverGone {
			return fmt.Errorf("the connection %s is still open, but only %d of its %d withheld bytes have arrived",
				c.Connection, c.Late, c.Withheld)
		}
	}
	return nil
}

// Heal implements Installed.
func (t *TrapSet) Heal(ctx context.Context) nemesis.Outcome {
	ctx, cancel := t.Healing(ctx)
	defer cancel()
	err := t.Release(ctx)
	outcome := nemesis.Outcome{Result: nemesis.ResultHealed, Connections: &nemesis.Connections{Catches: t.Catches}}
	if slices.ContainsFunc(t.Catches, func(c cluster.Catch) bool { return c.Action == cluster.Hold }) &&
		!slices.ContainsFunc(t.Catches, func(c cluster.Catch) bool { return c.Late > 0 }) {
		outcome.Untested = "delivered no late message, because the held connections no longer existed"
	}
	return outcome.Unless(err)
}

// NewTrap returns a trap for the data from one party to another, which lets a few random packets pass.
func NewTrap(s *nemesis.Scene, action cluster.TrapAction, from, to string, most int) cluster.Trap {
	return cluster.Trap{Action: action, From: from, To: to, Most: most, Skip: s.Rand.IntN(4)}
}

// ClientTraps returns traps for the requests to every node. Most are at one node, which may be the only one to serve.
func ClientTraps(s *nemesis.Scene, action cluster.TrapAction, node string) (all []cluster.Trap) {
	for _, id := range nemesis.IDs(s.Cluster) {
		most := 1
		if id == node {
			most = 4
		}
		all = append(all, NewTrap(s, action, cluster.Clients, id, most))
	}
	return all
}
