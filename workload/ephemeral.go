package workload

import (
	"time"

	"coup/history"
)

// ephemeralWorkload is the workload in which clients write ephemeral keys, which are deleted when their session ends.
var ephemeralWorkload = Definition{
	Name: "ephemeral", Checker: "ephemeral",
	Summary: "put keys tied to a session: each must exist until its session ends, and never afterward",
	Load: func(o Options) Load {
		g := &ephemeral{pace: newPace(o.withDefaults(), "ephem"), held: make(map[int]Op), next: make(map[int]Op)}
		g.generate = g.hold
		return g
	},
}

// ephemeral is the Load of the ephemeral workload. Each key belongs to one session, which its client keeps alive by
// writing the key repeatedly. Eventually the client either closes the session or lets it expire.
type ephemeral struct {
	pace
	held map[int]Op // each process's last acknowledged write
	next map[int]Op // each process's last invoked write
	refusals

	// A session that has expired rightly refuses its release. So the owner of one such key at a time renews and
	// releases it in turn, until the release succeeds or the renewals fail too.
	unreleased string
	renewed    bool // since its latest release
	confirmation
}

// The probabilities, in percent, that a client closes its session or abandons it. Otherwise it writes its key again.
const (
	releasePercent = 25
	leavePercent   = 10
)

// recentKeysRead is the number of recent keys from which reads choose, with a bias toward the newest.
const recentKeysRead = 400

func (g *ephemeral) hold(process int) Op {
	if g.created > 0 && g.random.IntN(100) < readPercent {
		back := g.random.IntN(1 + g.random.IntN(min(g.created, recentKeysRead)))
		return Op{F: history.Read, Key: g.key(g.created - back), FollowerRead: g.random.IntN(2) == 0}
	}
	op, holds := g.held[process]
	_, refused := g.first[process]
	retries := op.Key == g.unreleased
	switch roll := g.random.IntN(100); {
	case holds && (retries && g.renewed || !retries && roll < releasePercent):
		return Op{F: history.Release, Key: op.Key}
	case holds && (refused || retries || roll >= releasePercent+leavePercent):
		op.Value = g.next[process].Value.(history.Int) + 1
		if g.options.Varied {
			op.Class = classRenewal
		}
	default:
		g.created++
		op = Op{F: history.Write, Key: g.key(g.created), Value: history.Int(1)}
	}
	g.next[process] = op
	return op
}

// maxRetryTime is how long a client keeps retrying a key while no request succeeds. After that, all sessions may have
// expired.
const maxRetryTime = 5 * time.Second

// Completed implements Generator. A client abandons a key if it is unsure whether the key still exists.
func (g *ephemeral) Completed(e history.Event) {
	if g.now = e.Time; !g.slots.release(e) || e.F == history.Read {
		return
	}
	final, held := g.final(e), g.held[e.Process]
	if first, refused := g.first[e.Process]; refused && e.Time-first > maxRetryTime {
		delete(g.first, e.Process)
		final = true
	}
	switch {
	case e.F == history.Write && e.Type == history.OK:
		g.held[e.Process] = g.next[e.Process]
	case e.Type != history.Fail || final || held.Key != e.Key:
		delete(g.held, e.Process)
	}
	g.followRelease(e)
}

// followRelease updates the unreleased key after a change has completed.
func (g *ephemeral) followRelease(e history.Event) {
	holds := g.held[e.Process].Key == e.Key
	if g.unreleased == "" && e.F == history.Release && g.options.Varied && !g.begun {
		g.unreleased = e.Key
	}
	if e.Key == g.unreleased {
		if g.renewed = e.Type == history.OK; !holds {
			g.unreleased = ""
		}
	}
}

// Confirming implements Confirmer.
func (g *ephemeral) Confirming() bool { return g.hasTime(g.options.MaxWait) && g.unreleased != "" }

// Final implements Load. Every key must disappear, because no client keeps its session alive.
func (g *ephemeral) Final(o FinalReadOptions) Final {
	o.Keys, o.FirstProcess = g.keys(), g.UnusedProcess()
	return absenceReads{NewFinalReads(o)}
}

// absenceReads reads each key until it is absent.
type absenceReads struct{ *FinalReads }

// Completed implements Generator.
func (g absenceReads) Completed(e history.Event) {
	if e.Value != nil {
		e.Type = history.Fail // makes FinalReads retry the read
	}
	g.FinalReads.Completed(e)
}
