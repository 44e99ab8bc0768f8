package nemesis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/nemesis/liveness"
	"coup/nemesis/script"
)

// eventLimit, plus two failovers, is how long a script waits for an event unless its step has a limit.
const eventLimit = 10 * time.Second

func (p *player) wait(_ context.Context, s selected) error {
	p.await(s.Time, nil)
	if p.healing.Err() != nil {
		return errCutShort
	}
	return nil
}

func (p *player) at(ctx context.Context, s selected) error {
	s.Time = p.began + s.Time - p.now()
	return p.wait(ctx, s)
}

// awaitEvent waits until happened returns true. missed is the clause for the error if it does not.
func (p *player) awaitEvent(limit time.Duration, missed string, happened func() bool) error {
	limit = cmp.Or(limit, eventLimit+2*p.failover())
	switch {
	case p.await(limit, happened):
		return nil
	case p.healing.Err() != nil:
		return errCutShort
	}
	return fmt.Errorf("%s within %v", missed, limit)
}

// awaitLeaderAmong returns the first of the candidates that claims to lead.
func (p *player) awaitLeaderAmong(ctx context.Context, candidates []string, limit time.Duration) (string, error) {
	var leader string
	err := p.awaitEvent(limit, "none of "+strings.Join(candidates, " ")+" was elected", func() bool {
		for _, node := range p.leaders(ctx) {
			if slices.Contains(candidates, node) {
				leader = node
			}
		}
		return leader != ""
	})
	return leader, err
}

func (p *player) awaitLeads(ctx context.Context, s selected) error {
	leader, err := p.awaitLeaderAmong(ctx, s.nodes, s.Within)
	p.resolver.Name(s.Name, []string{leader})
	return err
}

func (p *player) awaitOtherLeader(ctx context.Context, s selected) error {
	s.nodes = Without(p.nodes, s.nodes...)
	return p.awaitLeads(ctx, s)
}

func (p *player) awaitCatchUp(_ context.Context, s selected) error {
	began := p.watchNow()
	return p.awaitEvent(s.Within, strings.Join(s.nodes, " ")+" did not catch up", func() bool {
		w := p.watcher.Watch()
		return !slices.ContainsFunc(s.nodes, func(node string) bool { return !w.caughtUp(node, began) })
	})
}

func (p *player) awaitWrites(_ context.Context, s selected) error {
	goal := p.watcher.Watch().Writes + s.Count
	return p.awaitEvent(s.Within, "clients did not complete them", func() bool { return p.watcher.Watch().Writes >= goal })
}

func (p *player) requireWrite(ctx context.Context, _ selected) error {
	test, err := p.testOfMajority()
	if err != nil {
		return err
	}
	return test.require(ctx, liveness.Write, p.scene.written(test.connected))
}

func (p *player) requireCatchUp(ctx context.Context, _ selected) error {
	test, err := p.testOfMajority()
	if err != nil {
		return err
	}
	return test.requireProgress(ctx, test.connected)
}

// testOfMajority returns the test of the nodes that must make progress now. A script cannot accuse a correct system by
// requiring too much: if no nodes must, that is an error of the script.
func (p *player) testOfMajority() (livenessTest, error) {
	former := p.formerMember()
	var cut []cluster.Link
	for _, c := range p.cuts {
		<-c.proven
		cut = append(cut, c.links...)
	}
	up := slices.DeleteFunc(slices.Clone(p.nodes), p.isHalted)
	connected := Without(cleanMajority(up, cut, len(p.nodes)), former)
	_, judges := p.scene.View.(liveness.Referee)
	_, watched := p.scene.service(time.Now())
	switch {
	case p.healing.Err() != nil:
		return livenessTest{}, errCutShort
	case !judges || !watched:
		return livenessTest{}, errors.New("coup cannot watch the clients")
	case p.isHolding():
		return livenessTest{}, errors.New("messages are held, so the cluster need not make progress")
	case 2*len(connected) <= len(p.nodes):
		return livenessTest{}, errors.New("no majority was connected and cleanly apart from the other running nodes")
	}
	absence := leaderPartitioned
	if len(up) < len(p.nodes) || former != "" {
		absence = "down, partitioned or removed"
	}
	test := livenessTest{scene: p.scene, connected: connected,
		situation: situation(Without(p.nodes, connected...), absence, connected)}
	test.grace = p.lastChange - p.firstChange
	if p.script.Has(script.Crash) {
		test.grace += cluster.TraitsOf(p.scene.Cluster).Restart(len(p.nodes))
	}
	return test, nil
}

// cleanMajority returns those of the running nodes that are a majority of a cluster of the given size, are connected to
// each other, and have no link with any other running node. It returns nil if there are none. A correct system may stop
// serving under a partial partition, in which a node can disrupt a leader that it cannot hear.
func cleanMajority(running []string, cut []cluster.Link, size int) []string {
	for _, node := range running {
		side := slices.DeleteFunc(slices.Clone(running), func(other string) bool {
			return slices.Contains(cut, cluster.Link{From: node, To: other})
		})
		inside := allLinks(side)
		across := Between(side, Without(running, side...))
		if 2*len(side) > size && len(minus(inside, cut)) == len(inside) && len(minus(across, cut)) == 0 {
			return side
		}
	}
	return nil
}
