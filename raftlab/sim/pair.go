package sim

import (
	"fmt"

	"coup/raftnode/fsm"
	"coup/raftnode/replica"
)

// pair is two keys that only the transactions of the client with sessions put, each in place of those before. Mostly
// they live with its session. So each transaction must find just what the one before has left.
type pair struct {
	most    int // keys that live with a session; 0 for more than there ever are
	present bool
	lives   bool // with the session
	unclear bool // the latest transaction of an earlier session was not answered
}

const pairKeys = "pair/"

// size is how many keys are there.
func (p *pair) size() int {
	if p.present {
		return 2
	}
	return 0
}

// livesWith is the session with which the keys live that a command puts; 0 for none.
func livesWith(session, sequence uint64) uint64 {
	if sequence%4 == 0 {
		return 0
	}
	return session
}

// putPair is the transaction that replaces a pair by one whose names have that number.
func putPair(session, sequence, number uint64) fsm.Command {
	with, name := livesWith(session, sequence), fmt.Sprint(pairKeys, number)
	t := fsm.Transaction{Then: []fsm.Action{
		{Do: fsm.RemoveSpan, Span: fsm.Prefixed(pairKeys)},
		{Do: fsm.Put, Key: name + "/1", Session: with}, {Do: fsm.Put, Key: name + "/2", Session: with},
	}}
	return fsm.Command{Op: fsm.Transact, Value: t.Encode(), Session: session, Sequence: sequence}
}

// take takes in the first answer to a transaction, and tells what it had to be if it is another.
func (p *pair) take(c *fsm.Command, r *replica.Result) (instead string) {
	unclear, left, lives := p.unclear, p.size(), livesWith(c.Session, c.Sequence) > 0
	// The keys that it would remove live with the session until it has taken effect. Those before them do not count.
	if lives && p.lives && p.most > 0 && p.most < 2*left {
		if r.Code == fsm.Full {
			return ""
		}
		return fmt.Sprintf("a refusal, for %d keys live with the session, and no more than %d may", left, p.most)
	}
	*p = pair{most: p.most, present: true, lives: lives}
	o, err := fsm.DecodeOutcome(r.Value)
	if r.Code == fsm.OK && err == nil && len(o.Actions) == 3 && (unclear || o.Actions[0].Removed == uint64(left)) {
		return ""
	}
	return fmt.Sprintf("a transaction that removes %d keys", left)
}

// expire takes in that the session has ended, and whether its latest command may have been a transaction. It reports
// whether the pair went with the session.
func (p *pair) expire(unanswered bool) (went bool) {
	p.unclear = p.unclear || unanswered
	went = p.present && p.lives
	p.present, p.lives = p.present && !went, false
	return went
}
