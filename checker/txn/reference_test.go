package txn

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
	"coup/internal/docgen"
	"coup/internal/format"
)

// A referenceTxn is a transaction in a history that is short enough to try every order.
type referenceTxn struct {
	process    int
	begin, end int
	outcome    history.Type
	ops        []referenceOp
}

type referenceOp struct {
	write bool
	key   int
	value int   // the value written
	found []int // at most one value for a register
	scan  bool  // one of the reads that make up a scan, which reads all keys atomically
}

// A referenceChecker searches for an order that the definition of an isolation level allows. Read-uncommitted requires
// only that the writes of transactions do not interleave. Under read-committed, each read sees some earlier commit.
// Under snapshot isolation, all reads see the same commit, and no other transaction has written the same keys since.
// Under serializability, they see the latest commit. Under prefix, other transactions may have written the keys since.
// Under causal and read-atomic, a transaction has observed some others, and each of its reads sees an earlier commit
// that is no older than their writes.
type referenceChecker struct {
	level     forbids
	registers bool
	txns      []referenceTxn
	effect    []bool // whether each transaction with an unknown outcome took effect
	at        []int  // the 1-based position of each transaction in the order; 0 if not yet placed
	states    [][][]int
}

const referenceKeys = 3

func (p *referenceChecker) anyOrder() bool {
	var open []int
	p.effect = make([]bool, len(p.txns))
	for i, t := range p.txns {
		p.effect[i] = t.outcome == history.OK
		if t.outcome == history.Info {
			open = append(open, i)
		}
	}
	for chosen := range 1 << len(open) {
		for bit, i := range open {
			p.effect[i] = chosen>>bit&1 == 1
		}
		p.at = make([]int, len(p.txns))
		p.states = [][][]int{make([][]int, referenceKeys)}
		if p.known() && p.extend() {
			return true
		}
	}
	return false
}

// known reports whether every value that was read was written once.
func (p *referenceChecker) known() bool {
	for _, t := range p.txns {
		for _, op := range t.ops {
			for i, v := range op.found {
				written := slices.ContainsFunc(p.txns, func(t referenceTxn) bool {
					return slices.ContainsFunc(t.ops, func(o referenceOp) bool { return o.write && o.key == op.key && o.value == v })
				})
				if t.outcome == history.OK && (!written || slices.Contains(op.found[:i], v)) {
					return false
				}
			}
		}
	}
	return true
}

func (p *referenceChecker) before(a, b int) bool {
	switch x, y := p.txns[a], p.txns[b]; p.level.scope {
	case session:
		return a < b && x.process == y.process
	case realtime:
		return a < b && x.process == y.process || x.outcome == history.OK && x.end < y.begin
	}
	return false
}

func (p *referenceChecker) extend() bool {
	whole := true
	for i := range p.txns {
		if !p.effect[i] || p.at[i] > 0 {
			continue
		}
		whole = false
		may, since := true, 0
		for j := range p.txns {
			if p.effect[j] && p.before(j, i) {
				may, since = may && p.at[j] > 0, max(since, p.at[j])
			}
		}
		if !may || !p.fits(i, since) {
			continue
		}
		p.at[i] = len(p.states)
		next := slices.Clone(p.states[len(p.states)-1])
		for _, op := range p.txns[i].ops {
			if op.write {
				next[op.key] = p.write(next[op.key], op.value)
			}
		}
		p.states = append(p.states, next)
		if p.extend() {
			return true
		}
		p.at[i], p.states = 0, p.states[:len(p.states)-1]
	}
	return whole && (p.level.strength != uncommitted || p.registers || p.unmixed())
}

func (p *referenceChecker) write(held []int, value int) []int {
	if p.registers {
		return []int{value}
	}
	return append(slices.Clone(held), value)
}

// fits reports whether transaction i can come next, given that it has observed the order up to position since.
func (p *referenceChecker) fits(i, since int) bool {
	t, last := p.txns[i], len(p.states)-1
	if t.outcome != history.OK {
		since = last
	}
	switch p.level.strength {
	case committed:
		return t.outcome != history.OK || p.fitsCommitted(t)
	case atomic, causal:
		return t.outcome != history.OK || p.fitsCommitted(t) && p.fitsSeen(i)
	case prefix, snapshot:
		for s := last; s >= since; s-- {
			fresh := true
			for _, op := range t.ops {
				fresh = fresh && (!op.write || p.level.strength == prefix ||
					slices.Equal(p.states[s][op.key], p.states[last][op.key]))
			}
			if fresh && (t.outcome != history.OK || p.sees(t, p.states[s]) && p.fitsCommitted(t)) {
				return true
			}
		}
		return false
	case serial:
		return t.outcome != history.OK || p.sees(t, p.states[last])
	}
	return true
}

func (p *referenceChecker) sees(t referenceTxn, state [][]int) bool {
	state = slices.Clone(state)
	for _, op := range t.ops {
		if op.write {
			state[op.key] = p.write(state[op.key], op.value)
		} else if !slices.Equal(state[op.key], op.found) {
			return false
		}
	}
	return true
}

// fitsCommitted reports whether each read sees an earlier commit, or the latest commit plus some of the transaction's
// own writes.
func (p *referenceChecker) fitsCommitted(t referenceTxn) bool {
	for i, op := range t.ops {
		if op.write {
			continue
		}
		seen := false
		for _, state := range p.states {
			seen = seen || slices.Equal(state[op.key], op.found)
		}
		own := p.states[len(p.states)-1][op.key]
		for _, earlier := range t.ops[:i] {
			if earlier.write && earlier.key == op.key {
				own = p.write(own, earlier.value)
				seen = seen || slices.Equal(own, op.found)
			}
		}
		if !seen {
			return false
		}
	}
	return true
}

// seen returns the transactions that transaction i must have observed: those whose writes it read and, under causal,
// the earlier ones of its process and everything that these observed.
func (p *referenceChecker) seen(i int) (seen []int) {
	t := p.txns[i]
	for j, other := range p.txns {
		direct := p.before(j, i)
		for _, op := range t.ops {
			for _, w := range other.ops {
				direct = direct || t.outcome == history.OK && !op.write && w.write && w.key == op.key &&
					slices.Contains(op.found, w.value)
			}
		}
		if !direct || !p.effect[j] || i == j {
			continue
		}
		if seen = append(seen, j); p.level.strength == causal && p.at[j] > 0 {
			seen = append(seen, p.seen(j)...)
		}
	}
	return seen
}

// fitsSeen reports whether a transaction is internally consistent and reads nothing older than the transactions that it
// has observed.
func (p *referenceChecker) fitsSeen(i int) bool {
	held, known := make(map[int][]int), make(map[int]bool) // the transaction's view of each key
	for _, op := range p.txns[i].ops {
		own := held[op.key]
		switch {
		case op.write:
			held[op.key] = p.write(own, op.value)
			known[op.key] = known[op.key] || p.registers
		case known[op.key]:
			if !slices.Equal(own, op.found) {
				return false
			}
		case len(own) > len(op.found) || !slices.Equal(own, op.found[len(op.found)-len(own):]):
			return false
		default:
			known[op.key], held[op.key] = true, op.found
			for _, j := range p.seen(i) {
				if p.at[j] == 0 || !p.includes(op, j) {
					return false
				}
			}
		}
	}
	return true
}

// includes reports whether the result of a read is no older than the writes of transaction j.
func (p *referenceChecker) includes(read referenceOp, j int) bool {
	for _, w := range p.txns[j].ops {
		if !w.write || w.key != read.key || slices.Contains(read.found, w.value) {
			continue
		}
		if !p.registers {
			return false
		}
		later := false // whether the value that was read replaced this write
		for s := p.at[j]; s < len(p.states); s++ {
			later = later || slices.Equal(p.states[s][read.key], read.found)
		}
		if !later {
			return false
		}
	}
	return true
}

// unmixed reports whether each list was written in the order in which it was read, if all reads agree on one order.
func (p *referenceChecker) unmixed() bool {
	for key := range referenceKeys {
		var longest []int
		agree := true
		for _, t := range p.txns {
			for _, op := range t.ops {
				if op.write || op.key != key || t.outcome != history.OK {
					continue
				}
				short, long := op.found, longest
				if len(short) > len(long) {
					short, long = long, short
				}
				agree = agree && slices.Equal(short, long[:len(short)])
				longest = long
			}
		}
		rest := slices.DeleteFunc(slices.Clone(longest),
			func(v int) bool { return !slices.Contains(p.states[len(p.states)-1][key], v) })
		if held := p.states[len(p.states)-1][key]; agree && !slices.Equal(rest, held[:len(rest)]) {
			return false
		}
	}
	return true
}

// randomTxns returns the transactions of a system that loses, interleaves and delays a random share of its writes.
func randomTxns(random *rand.Rand, registers, scans bool) []referenceTxn {
	txns := make([]referenceTxn, 2+random.IntN(5))
	wrong := random.IntN(4)
	value, states := 0, [][][]int{make([][]int, referenceKeys)}
	p := referenceChecker{registers: registers}
	for i := range txns {
		t := &txns[i]
		t.process, t.outcome = random.IntN(4), history.OK
		t.begin = 2*i + 1
		for j := range txns[:i] { // a process runs one transaction at a time
			if txns[j].process == t.process {
				t.begin = max(t.begin, txns[j].end+1)
			}
		}
		t.end = t.begin + 1 + 2*random.IntN(4)
		switch random.IntN(12) {
		case 0:
			t.outcome = history.Fail
		case 1:
			t.outcome = history.Info
			t.process = 10 + i
		}
		base := states[len(states)-1]
		if random.IntN(4) < wrong {
			base = states[random.IntN(len(states))]
		}
		view, next := slices.Clone(base), slices.Clone(states[len(states)-1])
		for range 1 + random.IntN(3) {
			if scans && random.IntN(3) == 0 {
				for key := range referenceKeys {
					found := view[key]
					if random.IntN(12) < wrong {
						found = states[random.IntN(len(states))][key]
					}
					t.ops = append(t.ops, referenceOp{key: key, found: found, scan: true})
				}
				continue
			}
			op := referenceOp{key: random.IntN(referenceKeys), write: random.IntN(2) == 0}
			if op.write {
				value++
				op.value = value
				view[op.key], next[op.key] = p.write(view[op.key], value), p.write(next[op.key], value)
			} else {
				op.found = view[op.key]
				if random.IntN(12) < wrong {
					op.found = states[random.IntN(len(states))][op.key]
				}
				if random.IntN(60) < wrong && len(op.found) > 1 {
					op.found = slices.Clone(op.found)
					slices.Reverse(op.found)
				}
			}
			t.ops = append(t.ops, op)
		}
		if t.outcome == history.OK || random.IntN(4) < wrong {
			states = append(states, next)
		}
	}
	if random.IntN(4) < wrong { // make some reads return a random state
		for i := range txns {
			for k := range txns[i].ops {
				if op := &txns[i].ops[k]; !op.write && random.IntN(6) == 0 {
					op.found = states[random.IntN(len(states))][op.key]
				}
			}
		}
	}
	return txns
}

func (t referenceTxn) op(registers bool) history.Op {
	op := history.Op{
		F: history.Txn, Process: t.process, Invoke: time.Duration(t.begin), Return: time.Duration(t.end), Outcome: t.outcome,
	}
	if t.outcome == history.Info {
		op.Return = history.Never
	}
	var parts []history.Value
	var scanned []history.Value
	for _, o := range t.ops {
		var found []history.Value
		for _, v := range o.found {
			found = append(found, history.Int(v))
		}
		key := history.Text("k" + strconv.Itoa(o.key))
		if o.scan {
			if found != nil {
				scanned = append(scanned, history.ListOf(key, history.ListOf(found...)))
			}
			if o.key == referenceKeys-1 {
				parts = append(parts, history.ListOf(history.Text("scan"), history.Text("k"), history.ListOf(scanned...)))
				scanned = nil
			}
			continue
		}
		switch {
		case o.write && registers:
			parts = append(parts, history.ListOf(history.Text("w"), key, history.Int(o.value)))
		case o.write:
			parts = append(parts, history.ListOf(history.Text("append"), key, history.Int(o.value)))
		case !registers:
			parts = append(parts, history.ListOf(history.Text("r"), key, history.ListOf(found...)))
		case found == nil:
			parts = append(parts, history.ListOf(history.Text("r"), key, history.Absent{}))
		default:
			parts = append(parts, history.ListOf(history.Text("r"), key, found[0]))
		}
	}
	op.In = history.ListOf(parts...)
	if t.outcome == history.OK {
		op.Out = op.In
	}
	return op
}

// Catches an anomaly that is reported although a valid order exists, and reports how many histories without a valid
// order are detected. COUP_HISTORIES sets the number of histories.
func TestAgreesWithAllOrders(t *testing.T) {
	histories, _ := strconv.Atoi(os.Getenv("COUP_HISTORIES"))
	if histories == 0 {
		histories = 2000
	}
	table := [][]string{{"level", "lists", "lists and scans", "registers"}}
	for _, level := range levels {
		table = append(table, []string{level.Name})
	}
	for _, objects := range table[0][1:] {
		registers, scans := objects == "registers", objects == "lists and scans"
		wrong, found := make([]int, len(levels)), make([]int, len(levels))
		for seed := range histories {
			txns := randomTxns(rand.New(rand.NewPCG(uint64(seed), 7)), registers, scans)
			h := New()
			for _, txn := range txns {
				op := txn.op(registers)
				require.NoError(t, h.Add(&op))
			}
			result := h.Check()
			named := make([]referenceTxn, len(txns)) // without the keys that scans did not find
			for i, txn := range txns {
				named[i] = txn
				named[i].ops = slices.DeleteFunc(slices.Clone(txn.ops),
					func(op referenceOp) bool { return op.scan && op.found == nil })
			}
			type definition struct {
				forbids
				named bool
			}
			known := make(map[definition]bool)
			for i, level := range levels {
				d := definition{level.at, level.Name == repeatable}
				sound, asked := known[d]
				if !asked {
					p := referenceChecker{level: level.at, registers: registers, txns: txns}
					if d.named {
						p.txns = named
					}
					sound = p.anyOrder()
					known[d] = sound
				}
				if !sound {
					wrong[i]++
				}
				if !level.Holds(result.Anomalies) {
					if sound {
						for _, a := range result.Anomalies {
							t.Log(a.Name, a.Text, a.Story)
						}
						for i, txn := range txns {
							t.Log(i, txn.process, txn.begin, txn.end, txn.outcome, h.did(int32(i)))
						}
						t.Fatalf("seed %d of %s: %s allows this", seed, objects, level.Name)
					}
					found[i]++
				}
			}
		}
		for i, level := range levels {
			table[i+1] = append(table[i+1], fmt.Sprintf("%s of %s", format.Count(found[i]), format.Count(wrong[i])))
			if level.Proves(!registers) {
				require.Equal(t, wrong[i], found[i], "%s of %s: a pass is a proof", level.Name, objects)
			}
		}
	}
	t.Log("Invalid histories detected:\n" + docgen.Table(table))
	if page := os.Getenv("COUP_PAGE"); page != "" {
		require.NoError(t, docgen.Write(page, "Checking histories", "isolation", "`make agreement` writes this.",
			fmt.Sprintf("Invalid histories detected, in samples of %s random histories:\n\n", format.Count(histories))+
				docgen.Table(table)))
	}
}
