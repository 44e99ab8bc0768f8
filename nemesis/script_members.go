package nemesis

import (
	"context"
	"fmt"

	"coup/history/membership"
)

// A memberChange is a removal or an addition by a script. It runs in the background, because the next steps may be
// there to keep it from committing.
type memberChange struct {
	member  string
	removes bool
	done    chan struct{}
	applied bool // a leader has listed its result; valid once done is closed
}

// startChange starts a change, once the previous one has ended.
func (p *player) startChange(ctx context.Context, member string, removes bool, change func(context.Context) bool) {
	c := &memberChange{member: member, removes: removes, done: make(chan struct{})}
	p.change = c
	p.actors.Go(func() {
		defer close(c.done)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), turnTime)
		defer cancel()
		c.applied = change(ctx)
	})
}

// formerMember waits for the latest change, and returns the node that may not be a member now, or "".
func (p *player) formerMember() string {
	if p.change == nil {
		return ""
	}
	<-p.change.done
	if p.removal.action.Heal.Result == ResultHealed {
		return ""
	}
	return p.change.member
}

func (p *player) remove(ctx context.Context, s selected) error {
	member := s.nodes[0]
	if former := p.formerMember(); former == member {
		return nil
	} else if former != "" {
		return fmt.Errorf("%s has not been added again", former)
	}
	leader, err := p.awaitLeaderAmong(ctx, p.nodes, 0)
	if err != nil {
		return err
	}
	if !p.beginRemoval(ctx, scriptActor, leader, member) {
		return fmt.Errorf("%s did not list all nodes as members", leader)
	}
	p.disturb()
	p.startChange(ctx, member, true, func(ctx context.Context) bool { return p.requestRemoval(ctx, leader) })
	return nil
}

func (p *player) add(ctx context.Context, s selected) error {
	member := s.nodes[0]
	if p.formerMember() != member || !p.change.removes || !p.change.applied {
		return nil // a removal that is still undecided is left to the healing
	}
	p.disturb()
	p.startChange(ctx, member, false, func(ctx context.Context) bool {
		return p.addAgain(ctx, func() {}) && p.confirmMember(ctx)
	})
	return nil
}

// requestRemoval asks the leader to remove the member of the current removal, and reports whether that took effect.
func (p *player) requestRemoval(ctx context.Context, leader string) bool {
	if p.changeMember(ctx, membership.Remove, leader) == membership.Refused {
		p.refused = p.removal.Remove[0]
		p.confirmMember(ctx)
		return false
	}
	return p.awaitMember(ctx, false)
}
