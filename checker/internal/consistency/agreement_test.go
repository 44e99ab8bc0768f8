package consistency

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/guarantee"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

var keys = []string{"x", "y"}

// declarations has each guarantee alone, and the combinations in which they interact.
var declarations = []string{
	"linearizable", "stale-reads", "stale-reads=4ns", "monotonic-reads", "read-your-writes",
	"stale-reads=9ns,monotonic-reads,read-your-writes,sticky", "eventual", "eventual,monotonic-reads,read-your-writes",
	"eventual,stale-reads=4ns", "failover-loss", "unsynced-loss=4ns", "stale-reads,failover-loss",
	"stale-reads=6ns,monotonic-reads,read-your-writes,failover-loss=8ns",
	"monotonic-reads,read-your-writes,failover-loss",
}

func parse(t testing.TB, declaration string) guarantee.Guarantee {
	g, err := guarantee.Parse(declaration)
	require.NoError(t, err)
	return g
}

// The checker accepts exactly the histories that the definitions allow. With the rules that it applies only where a
// few operations prove a violation, it never rejects a history that they allow.
func TestAgreesWithDefinitions(t *testing.T) {
	histories, _ := strconv.Atoi(cmp.Or(os.Getenv("COUP_HISTORIES"), "1000"))
	for _, declaration := range declarations {
		for _, model := range []string{"register", "set"} {
			t.Run(model+"/"+declaration, func(t *testing.T) {
				t.Parallel()
				g, valid, between := parse(t, declaration), 0, 0
				for seed := range uint64(histories) {
					in := smallHistory(seed, g, model == "set")
					r := reference{Guarantee: g, ops: slices.Concat(in.Registers, in.Sets), set: model == "set",
						windows: in.Windows, final: in.Final, sharded: in.Sharded}
					c := analyze(t.Context(), in, g)
					c.measure()
					exact := slices.DeleteFunc(slices.Clone(c.violations), func(v record.Reason) bool { return isRefusal(v, r.ops) })
					partial := len(c.violations) - len(exact) + len(c.excessiveLosses())
					want := r.accepts()
					r.strict = true
					switch {
					case len(c.unknown) > 0:
						t.Fatalf("seed %d is undecided: %v\n%s", seed, c.unknown, describe(in))
					case len(exact) > 0 && want, len(exact)+partial == 0 && !want:
						t.Fatalf("seed %d: valid is %t, but the checker reports %v\n%s", seed, want, exact, describe(in))
					case want && partial > 0:
						between++
						require.False(t, r.accepts(), "seed %d: %v\n%s", seed, c.violations, describe(in))
					case want:
						valid++
					}
				}
				t.Logf("%d histories: %d valid, %d invalid only by a partial rule", histories, valid, between)
				require.Greater(t, valid, histories/10)
				require.Less(t, valid, histories*19/20)
			})
		}
	}
}

// isRefusal reports whether a violation comes from the rule for a cas that fails without reporting a value.
func isRefusal(v record.Reason, ops []history.Op) bool {
	return slices.ContainsFunc(ops, func(op history.Op) bool {
		return hist.IsMismatch(op) && op.Held == nil && slices.Contains(v.Proof, operation(&op))
	})
}

func describe(in Input) string {
	var b strings.Builder
	fmt.Fprintf(&b, "final %d, sharded %t\n", in.Final, in.Sharded)
	for _, w := range in.Windows {
		fmt.Fprintf(&b, "window %d-%d, bound %d\n", w.From, w.To, w.Bound)
	}
	for _, op := range slices.Concat(in.Registers, in.Sets) {
		fmt.Fprintf(&b, "%d-%d p%d %s %s %s %v -> %v %s held %v\n", op.Invoke, op.Return, op.Process, op.Asked, op.Key, op.F,
			op.In, op.Out, op.Outcome, op.Held)
	}
	return b.String()
}

// smallHistory returns the history of a store that is often stale, loses writes at the windows, and sometimes errs.
func smallHistory(seed uint64, g guarantee.Guarantee, set bool) Input {
	random := rand.New(rand.NewPCG(seed, 99))
	chance := func(percent int) bool { return random.IntN(100) < percent }
	ticks := func(n int) time.Duration { return time.Duration(random.IntN(n)) }
	in := Input{Sharded: chance(15)}
	var spans []record.Span
	for at := 3 + ticks(12); g.AllowsLoss() && len(spans) < 2 && at < 30; at += 5 + ticks(20) {
		spans = append(spans, record.Span{From: at, To: at + ticks(8)})
	}
	in.Windows = Given(spans, nil, g)
	for i := range in.Windows {
		if w := &in.Windows[i]; !w.Failover && chance(50) {
			w.MaxAge = w.Bound
		} else if !w.Failover && i > 0 {
			w.Synced = in.Windows[i-1].From
		}
	}
	var (
		ops     []history.Op
		log     []history.Op // the writes that the store holds
		free    [3]time.Duration
		process = [3]int{0, 1, 2}
		now     time.Duration
		written = map[string]int{}
		deleted = map[string]bool{}
		writes  int
		pending = in.Windows
		used    = keys[:1+random.IntN(2)]
	)
	// state returns the value of a key after some writes.
	state := func(key string, log []history.Op) (held history.Value) {
		var elements []history.Value
		for _, w := range log {
			if w.Key == key {
				_, held = hist.Arguments(&w)
				elements = append(elements, w.In)
			}
		}
		if set {
			return history.ListOf(elements...)
		} else if held == (history.Absent{}) {
			return nil
		}
		return held
	}
	length := 4 + random.IntN(7)
	for i := range length + random.IntN(4) {
		slot := random.IntN(len(free))
		now = max(now+ticks(4), free[slot]+1)
		if i == length {
			now = max(now, slices.Max(free[:])+1)
			for _, w := range in.Windows {
				now = max(now, w.To+1)
			}
			in.Final = now
		}
		for ; len(pending) > 0 && pending[0].From+ticks(6) <= now; pending = pending[1:] {
			log = log[:max(0, len(log)-random.IntN(4))]
		}
		node := []string{"n1", "n1", "n1", "n2"}[random.IntN(4)]
		op := history.Op{Index: int64(i), Process: process[slot], F: history.Read, Key: used[random.IntN(len(used))],
			Invoke: now, Return: now + ticks(2) + ticks(2)*ticks(7), Outcome: history.OK, Node: node, Asked: node}
		free[slot] = op.Return
		visible := log
		if chance(45) && (i < length || chance(30)) {
			visible = log[:max(0, len(log)-random.IntN(3))]
		}
		if len(visible) > 0 && chance(10) {
			hole := random.IntN(len(visible))
			visible = slices.Delete(slices.Clone(visible), hole, hole+1)
		}
		if i >= length || writes == 6 || chance(45) {
			if op.Out = state(op.Key, visible); chance(2) {
				if op.Out = history.Int(random.IntN(4)); set {
					op.Out = history.ListOf(op.Out, history.Int(1))
				}
			}
			if chance(4) {
				op.Outcome, op.Out = history.Fail, nil
			}
			ops = append(ops, op)
			continue
		}
		writes, written[op.Key] = writes+1, written[op.Key]+1
		op.F, op.In = history.Write, history.Int(written[op.Key])
		switch held, _ := state(op.Key, visible).(history.Int); {
		case set:
			op.F = history.Add
		case !deleted[op.Key] && chance(20):
			op.F, op.In, deleted[op.Key] = history.Delete, nil, true
		case chance(40):
			expected := held
			if held == 0 || chance(25) {
				expected = history.Int(1 + random.IntN(written[op.Key]))
			}
			op.F, op.In = history.CAS, history.Pair{int64(expected), int64(written[op.Key])}
			if expected != held && chance(90) || chance(10) {
				if op.Outcome, op.Error = history.Fail, history.ErrorMismatch; chance(40) {
					op.Held = hist.OrAbsent(state(op.Key, visible))
				}
			}
		}
		applied := op.Outcome == history.OK && chance(95)
		if op.Outcome == history.OK && chance(15) {
			op.Outcome, op.Return, applied = history.Info, history.Never, chance(60)
			process[slot] += len(process)
		} else if op.Outcome == history.OK && chance(4) {
			op.Outcome, applied = history.Fail, chance(30)
		}
		if at := len(log); applied {
			if chance(15) {
				at = max(0, at-1)
			}
			log = slices.Insert(slices.Clone(log), at, op)
		}
		ops = append(ops, op)
	}
	if set {
		in.Sets = ops
	} else {
		in.Registers = ops
	}
	return in
}
