package sim

import (
	"fmt"

	"coup/raftnode/fsm"
	"coup/raftnode/replica"
)

// pair models two keys that only the session client writes. Each of its transactions replaces the previous pair, so it
// must find exactly the keys that the previous one left. The keys are usually bound to the session.
type pair struct {
	most    int // limit on keys bound to a session; 0 if it is never reached
	present bool
	lives   bool // the keys are bound to the session
	unclear bool // the last transaction of an earlier session got no response
}

const pairKeys = "pair/"

// size returns the number of keys present.
func (p *pair) size() int {
	if p.present {
		return 2
	}
	return 0
}

// livesWith returns the session to which a command binds its keys, or 0 for none.
func livesWith(session, sequence uint64) uint64 {
	if sequence%4 == 0 {
		return 0
	}
	return session
}

// putPair returns the transaction that replaces the pair with one whose key names contain number.
func putPair(session, sequence, number uint64) fsm.Command {
	with, name := livesWith(session, sequence), fmt.Sprint(pairKeys, number)
	t := fsm.Transaction{Then: []fsm.Action{
		{Do: fsm.RemoveSpan, Span: fsm.Prefixed(pairKeys)},
		{Do: fsm.Put, Key: name + "/1", Session: with}, {Do: fsm.Put, Key: name + "/2", Session: with},
	}}
	return fsm.Command{Op: fsm.Transact, Value: t.Encode(), Session: session, Sequence: sequence}
}

// applyResponse updates the model with the first response to a transaction. If the response is wrong, applyResponse
// describes the expected one.
func (p *pair) applyResponse(c *fsm.Command, r *replica.Result) (instead string) {
	unclear, left, lives := p.unclear, p.size(), livesWith(c.Session, c.Sequence) > 0
	// The keys being replaced count toward the session's limit until the transaction takes effect. Earlier keys do not.
	if lives && p.lives && p.most > 0 && p.most < 2*left {
		if r.Code == fsm.Full {
			return ""
		}
		return fmt.Sprintf("a rejection, because %d keys are bound to the session and the limit is %d", left, p.most)
	}
	*p = pair{most: p.most, present: true, lives: lives}
	o, err := fsm.DecodeOutcome(r.Value)
	if r.Code == fsm.OK && err == nil && len(o.Actions) == 3 && (unclear || o.Actions[0].Removed == uint64(left)) {
		return ""
	}
	return fmt.Sprintf("a transaction that removes %d keys", left)
}

// expire records that the session has ended. The argument says whether its last command was a transaction that got no
// response. expire reports whether the pair was deleted with the session.
func (p *pair) expire(unanswered bool) (went bool) {
	p.unclear = p.unclear || unanswered
	went = p.present && p.lives
	p.present, p.lives = p.present && !went, false
	return went
}
