package membership

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/raft/confchange"
)

// parseDeferred is like parse for a system that defers changes. A removal at the same times as the addition before it
// belongs to the same request.
func parseDeferred(t *testing.T, text string) *History {
	h := parse(t, text)
	for i := range h.Requests {
		r := &h.Requests[i]
		if r.Op == Remove && i > 0 {
			before := h.Requests[i-1]
			r.Continued = before.Deferred && before.Invoke == r.Invoke && before.Return == r.Return
		}
		r.Deferred = r.Op == Add || r.Continued
	}
	return h
}

func TestADeferredRemovalMustTakeEffectUnlessItWasCanceled(t *testing.T) {
	const replace = "10-11 add d ok; 10-11 remove c ok; "
	for _, c := range []struct{ name, history, violation string }{
		{"finished", replace + "20-21 linearizable abd", ""},
		{"lost removal", replace + "20-21 linearizable abcd", "why c is a voter"},
		{"lost addition", replace + "20-21 linearizable ab", "why d is not a member"},
		{"canceled", replace + "12-13 remove d ok; 20-21 linearizable abc", ""},
		{"finished before the other request", replace + "12-13 remove d ok; 20-21 linearizable ab", ""},
		{"canceled by a promotion", replace + "12-13 promote d ok; 20-21 linearizable abcd", ""},
		{"canceled by an earlier request", "1-2 remove d unknown; 3-4 linearizable abc; " + replace +
			"20-21 linearizable abc", ""},
		{"the new node was not removed", "1-2 remove d unknown; 3-4 linearizable abc; " + replace +
			"20-21 linearizable abcd", "why c is a voter"},
		{"removed before it was added", "1-2 remove d ok; " + replace + "20-21 linearizable abcd", "why c is a voter"},
		{"promoted before it was added", "1-2 promote d ok; " + replace + "20-21 linearizable abcd", "why c is a voter"},
		{"canceled and added again", replace + "12-13 remove d ok; 14-15 add d ok; 20-21 linearizable abcd", ""},
		{"refused cancellation", replace + "12-13 remove d refused; 20-21 linearizable abcd", "why c is a voter"},
		{"another node removed", replace + "12-13 remove b ok; 20-21 linearizable acd", "why c is a voter"},
		{"removal in an earlier race", "1-2 remove d ok; 3-4 linearizable abc; " + replace + "20-21 linearizable abcd",
			"why c is a voter"},
		{"removal in a later race", replace + "20-21 linearizable abcd; 22-23 remove d ok", "why c is a voter"},
		{"undone after it finished", replace + "12-13 linearizable abd; 14-15 remove d ok; 20-21 linearizable abc",
			"why c is a voter"},
		{"finished after it was canceled", replace + "12-13 remove d ok; 14-15 linearizable abc; 20-21 linearizable ab",
			"why c is not a member"},
	} {
		t.Run(c.name, func(t *testing.T) {
			err := parseDeferred(t, c.history).Check()
			if c.violation == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.violation)
		})
	}
	atomic := parse(t, replace+"12-13 remove d ok; 20-21 linearizable abc")
	atomic.Requests[1].Continued = true
	require.ErrorContains(t, atomic.Check(), "why c is a voter", "this system promised more")
}

// raftnodeHistory applies random requests and promotions to raftnode's own rules for configurations.
func raftnodeHistory(t *testing.T, rng *rand.Rand) *History {
	h := &History{Version: Version, Initial: Config{Voters: []string{"a", "b", "c", "p"}}}
	config := confchange.Configuration{Voters: []confchange.NodeID{"a", "b", "c", "p"}}
	apply := func(changes []confchange.Change) error {
		next, err := confchange.Enter(config, changes)
		if err == nil {
			config = confchange.Leave(next)
		}
		return err
	}
	names := func(ids []confchange.NodeID) (all []string) {
		for _, id := range ids {
			all = append(all, string(id))
		}
		return all
	}
	kinds := [][]Op{{Add}, {Remove}, {Promote}, {AddLearner}, {Add, Remove}, {Add, Remove}, {Add, Remove, Remove},
		{Add, Add, Remove, Remove}}
	for at := time.Duration(0); at < 80; at += 2 {
		if pending := config.Promote; rng.IntN(3) == 0 && len(pending) > 0 {
			require.NoError(t, apply(config.Promotion([]confchange.NodeID{pending[rng.IntN(len(pending))]})))
		}
		if rng.IntN(2) == 0 && len(config.Promote) == 0 {
			h.Requests = append(h.Requests, Request{Op: List, Result: OK, Invoke: at, Return: at + 1,
				Consistency: Linearizable, Listed: &Config{Voters: names(config.Voters), Learners: names(config.Learners)}})
			continue
		}
		ops, nodes := kinds[rng.IntN(len(kinds))], rng.Perm(5)
		var changes []confchange.Change
		for i, op := range ops {
			node := confchange.NodeID("abcde"[nodes[i] : nodes[i]+1])
			changes = append(changes, confchange.Change{Op: confchange.Op(op), Node: node})
		}
		result := OK
		if apply(confchange.Replace(changes)) != nil {
			result = Refused
		} else if rng.IntN(6) == 0 {
			result = Unknown
		}
		for i, c := range changes {
			h.Requests = append(h.Requests, Request{Op: ops[i], Member: string(c.Node), Invoke: at, Return: at + 1,
				Result: result, Continued: i > 0, Deferred: slices.Contains(ops, Add)})
		}
	}
	return h
}

func TestEveryHistoryOfRaftnodesRulesIsAccepted(t *testing.T) {
	canceled := 0
	for seed := range uint64(3000) {
		h := raftnodeHistory(t, rand.New(rand.NewPCG(seed, 1)))
		require.NoError(t, h.Check(), "seed %d", seed)
		for i := range h.Requests {
			h.Requests[i].Deferred = false
		}
		if h.Check() != nil {
			canceled++
		}
	}
	require.Greater(t, canceled, 30, "the generator must cancel replacements")
}
