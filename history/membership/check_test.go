package membership

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// parse builds a history over the initial voters a, b and c from lines such as "1-2 add d ok" or
// "3-4 linearizable abc/d", where the letters after the slash are learners.
func parse(t *testing.T, text string) *History {
	h := &History{Version: Version, Initial: Config{Voters: []string{"a", "b", "c"}}}
	for line := range strings.SplitSeq(text, ";") {
		words, r := strings.Fields(line), Request{Node: "a"}
		_, err := fmt.Sscanf(words[0], "%d-%d", &r.Invoke, &r.Return)
		require.NoError(t, err)
		if len(words) == 4 {
			r.Op, r.Member, r.Result = Op(words[1]), words[2], Result(words[3])
		} else {
			voters, learners, _ := strings.Cut(words[2], "/")
			r.Op, r.Result, r.Consistency = List, OK, Consistency(words[1])
			r.Listed = &Config{Voters: strings.Split(voters, ""), Learners: strings.Split(learners, "")}
		}
		h.Requests = append(h.Requests, r)
	}
	return h
}

func TestCheck(t *testing.T) {
	for _, c := range []struct{ name, history, violation string }{
		{"acknowledged addition", "1-2 add d ok; 3-4 linearizable abcd", ""},
		{"lost addition", "1-2 add d ok; 3-4 linearizable abc", "why d is not a member"},
		{"lost removal", "1-2 remove c ok; 3-4 linearizable abc", "why c is a voter"},
		{"lost later", "1-2 remove c ok; 3-4 linearizable ab; 5-6 linearizable abc", "why c is a voter"},
		{"lost promotion", "1-2 add-learner d ok; 3-4 promote d ok; 5-6 linearizable abc/d", "why d is a learner"},
		{"refused", "1-2 add d refused; 3-4 linearizable abc", ""},
		{"refused, but applied", "1-2 add d refused; 3-4 linearizable abcd", "why d is a voter"},
		{"never requested", "1-2 add d ok; 3-4 linearizable abd", "why c is not a member"},
		{"unknown, not applied", "1-2 add d unknown; 3-4 linearizable abc", ""},
		{"unknown, applied late", "1-2 add d unknown; 3-4 linearizable abc; 8-9 linearizable abcd", ""},
		{"unknown, applied halfway", "1-2 add d unknown; 3-4 linearizable abc/d; 5-6 linearizable abcd", ""},
		{"unknown, applied early", "1-2 linearizable abcd; 3-4 add d unknown", "why d is a voter"},
		{"unknown, rolled back", "1-2 add d unknown; 3-4 linearizable abcd; 5-6 linearizable abc", "why d is not"},
		{"unknown, applied twice", "1-2 add d unknown; 3-4 linearizable abcd; 5-6 remove d ok; 7-8 linearizable abcd",
			"why d is a voter"},
		{"conflict, removal last", "1-4 add d ok; 2-3 remove d ok; 5-6 linearizable abc", ""},
		{"conflict, addition last", "1-4 add d ok; 2-3 remove d ok; 5-6 linearizable abcd", ""},
		{"two orders", "1-9 add d ok; 1-9 remove c ok; 2-5 linearizable abcd; 2-5 linearizable ab", "no order"},
		{"stale listing", "1-2 add d ok; 3-4 stale abc; 5-6 converged abcd", ""},
		{"uncommitted listing", "1-4 add d refused; 2-3 stale abcd; 5-6 converged abc", ""},
		{"converged on a lost change", "1-2 add d ok; 3-4 stale abcd; 5-6 converged abc", "why d is not a member"},
		{"converged on a refused change", "1-2 remove c refused; 5-6 converged ab", "why c is not a member"},
		{"converged too early", "1-4 add d ok; 2-3 remove d ok; 5-6 converged abcd; 7-8 converged abc", ""},
		{"node that joins by itself", "1-2 join d unknown; 5-6 converged abcd", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			err := parse(t, c.history).Check()
			if c.violation == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorAs(t, err, new(*Violation))
			require.ErrorContains(t, err, c.violation)
		})
	}
}

func TestMalformedHistoryIsNoViolation(t *testing.T) {
	newer := parse(t, "1-2 add d ok")
	newer.Version++
	for _, h := range []*History{newer, parse(t, "2-1 add d ok"), parse(t, "1-2 evict d ok"), parse(t, "1-2 add d maybe"),
		parse(t, "1-2 eventual abc"), {Version: Version, Requests: []Request{{Op: List, Result: OK}}}} {
		err := h.Check()
		require.Error(t, err)
		require.NotErrorAs(t, err, new(*Violation))
	}
}

// linearizable tries every order of the requests, and every subset of those with an unknown outcome.
func linearizable(state map[string]role, left []Request) bool {
	if !slices.ContainsFunc(left, func(r Request) bool { return r.Result == OK }) {
		return true
	}
	for i, r := range left {
		if r.Result == Refused ||
			slices.ContainsFunc(left, func(o Request) bool { return o.Result == OK && o.Return < r.Invoke }) {
			continue
		}
		rest := slices.Delete(slices.Clone(left), i, i+1)
		if r.Op == List {
			if r.Listed.roleOf("c") == state["c"] && r.Listed.roleOf("d") == state["d"] && linearizable(state, rest) {
				return true
			}
			continue
		}
		before := state[r.Member]
		ignorable := r.Op == Add && before == learner || r.Op == AddLearner && before == voter ||
			r.Op == Promote && before == absent
		state[r.Member] = map[Op]role{Add: voter, Promote: voter, AddLearner: learner, Remove: absent}[r.Op]
		found := linearizable(state, rest)
		if state[r.Member] = before; found || ignorable && linearizable(state, rest) {
			return true
		}
	}
	return false
}

func TestCheckAgreesWithBruteForce(t *testing.T) {
	rng, legal := rand.New(rand.NewPCG(1, 2)), 0
	const histories = 3000
	for range histories {
		var lines []string
		for range 3 + rng.IntN(5) {
			at := rng.IntN(12)
			what := []string{"add", "add-learner", "promote", "remove"}[rng.IntN(4)] + " " + []string{"c", "d"}[rng.IntN(2)] +
				" " + []string{"ok", "unknown", "unknown", "refused"}[rng.IntN(4)]
			if rng.IntN(3) == 0 {
				what = "linearizable " + []string{"abc", "abc", "abcd", "ab", "abd", "abc/d", "ab/c"}[rng.IntN(7)]
			}
			lines = append(lines, fmt.Sprintf("%d-%d %s", at, at+rng.IntN(4), what))
		}
		h := parse(t, strings.Join(lines, ";"))
		requests := slices.Clone(h.Requests)
		for _, r := range h.Requests {
			if r.Op == Add && r.Result == Unknown { // it may have been carried out halfway
				r.Op = AddLearner
				requests = append(requests, r)
			}
		}
		want := linearizable(map[string]role{"c": voter}, requests)
		require.Equal(t, want, h.Check() == nil, "%q", lines)
		if want {
			legal++
		}
	}
	require.InDelta(t, histories/2, legal, histories/3, "the generator must produce both verdicts")
}

func TestManyUnknownOutcomesStayCheap(t *testing.T) {
	var lines []string
	for i := range 200 {
		lines = append(lines, fmt.Sprintf("%d-%d add d unknown; %[1]d-%[2]d remove d unknown", 2*i, 2*i+1))
	}
	require.ErrorAs(t, parse(t, strings.Join(lines, ";")+"; 900-901 linearizable ab").Check(), new(*Violation))
}

func TestStats(t *testing.T) {
	h := parse(t, "1-5 add d ok; 4-8 remove c unknown; 10-12 remove b refused; 13-14 stale abc; 15-16 converged abc")
	for _, span := range [][2]time.Duration{{6, 9}, {9, 9}, {11, 13}, {13, 14}} { // only the first interrupts a change
		h.Failures = append(h.Failures, Failure{Start: span[0], End: span[1]})
	}
	require.Equal(t, Stats{OK: 1, Refused: 1, Unknown: 1, Overlapping: 2, Interrupted: 1, Listings: 1}, h.Stats())
}

// rounds returns a linearizable history like those of a run: three concurrent changes and a listing in each round.
func rounds(requests int, listings Consistency) *History {
	rng := rand.New(rand.NewPCG(3, 4))
	h := &History{Version: Version, Initial: Config{Voters: []string{"a", "b", "c"}}}
	votes := map[string]bool{"a": true, "b": true, "c": true}
	for at := time.Duration(0); len(h.Requests) < requests; at += 10 {
		for range 3 {
			r := Request{Op: []Op{Add, Remove}[rng.IntN(2)], Member: []string{"b", "c", "d"}[rng.IntN(3)], Invoke: at,
				Return: at + 5, Result: []Result{OK, OK, Refused, Unknown}[rng.IntN(4)]}
			if h.Requests = append(h.Requests, r); r.Result == OK || r.Result == Unknown && rng.IntN(2) == 0 {
				votes[r.Member] = r.Op == Add
			}
		}
		voters := slices.DeleteFunc([]string{"a", "b", "c", "d"}, func(node string) bool { return !votes[node] })
		h.Requests = append(h.Requests, Request{Op: List, Result: OK, Invoke: at + 6, Return: at + 7,
			Consistency: listings, Listed: &Config{Voters: voters}})
		h.Failures = append(h.Failures, Failure{Start: at + 1, End: at + 2})
	}
	return h
}

// Allocations measure the work of a check, whatever the speed of the machine.
func TestCheckGrowsLinearly(t *testing.T) {
	for _, listings := range []Consistency{Linearizable, Converged} {
		work := func(requests int) float64 {
			h := rounds(requests, listings)
			return testing.AllocsPerRun(1, func() { require.NoError(t, h.Check()) })
		}
		require.Less(t, work(10_000), 15*work(1_000), listings)

		h := rounds(2_000, listings)
		h.Requests[len(h.Requests)-1].Listed.Voters = []string{"b"}
		require.ErrorContains(t, h.Check(), "why a is not a member", listings)
	}
}

func TestTooManyConcurrentRequestsAreUndecided(t *testing.T) {
	h := parse(t, strings.Repeat("1-9 add d ok; 1-9 remove d ok; ", 40)+"10-11 linearizable abc")
	require.ErrorIs(t, h.Check(), errUndecided)
}

func BenchmarkCheck(b *testing.B) {
	for _, listings := range []Consistency{Linearizable, Converged} {
		for _, requests := range []int{1_000, 10_000, 100_000} {
			b.Run(fmt.Sprint(listings, "/", requests), func(b *testing.B) {
				h := rounds(requests, listings)
				for b.Loop() {
					require.NoError(b, h.Check())
					require.Positive(b, h.Stats().Interrupted)
				}
			})
		}
	}
}
