package workload

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/history"
	"coup/workload/sqlspec"
)

// sqlWorkload generates the transactions for the built-in SQL client, which decides how to spell them. Package sqlspec
// describes the keys.
var sqlWorkload = Definition{
	Name: sqlspec.Workload, Checker: "transactions", Traits: Traits{Readers: true, SQL: true}, Optional: sqlspec.Kinds(),
	Summary: "SQL transactions through many indexes, beside schema changes: isolation, constraints and indexes must hold",
	Load: func(o Options) Load {
		g := &sqlLoad{pace: newPace(o.withDefaults(), sqlspec.Workload)}
		g.generate = g.transact
		g.longest, g.reads, g.writes = 3+g.random.IntN(3), 45+g.random.IntN(21), 30+g.random.IntN(40)
		for range 8 + g.random.IntN(8) {
			g.active = append(g.active, g.create())
		}
		g.groupOf = map[string]*itemGroup{}
		g.groups = []*itemGroup{g.newGroup(), g.newGroup()}
		read := func(key string) Op { return Op{F: history.Txn, Value: history.ListOf(ReadOf(key))} }
		return newAudits(withReaders(g, &g.pace, target{read: read}), &g.pace)
	},
}

var _ = registerBuiltIn(sqlWorkload)

const (
	liveItems    = 4  // the number of rows of a group around which inserts and deletes balance
	groupItems   = 30 // the number of items after which a group is replaced, because every scan returns all of them
	contestEvery = 5  // the mean number of transactions from one contest to the next
	rivalsEvery  = 6  // the mean number of contests from one for a unique value to the next
	creators     = 4  // the number of transactions that create one list
)

// sqlLoad is the Load of the workload sql.
type sqlLoad struct {
	appends
	groups  []*itemGroup
	groupOf map[string]*itemGroup // by key, including retired ones
	contest []history.List        // the transactions of a contest that are still to be sent
}

// An itemGroup is the items under one prefix. Its elements field counts them, and beside its contested values.
type itemGroup struct {
	*object
	live []string // the items that were inserted, and that no transaction is deleting or may have deleted
}

func (group *itemGroup) item(n int64) string { return fmt.Sprintf("%s/%d", group.key, n) }

// delete returns the micro-operation that deletes the live item at a position.
func (group *itemGroup) delete(i int) history.Value {
	key := group.live[i]
	group.live = slices.Delete(group.live, i, i+1)
	return appendOf(key, sqlspec.Deleted)
}

func (g *sqlLoad) newGroup() *itemGroup {
	group := &itemGroup{object: g.create()}
	g.groupOf[group.key] = group
	return group
}

func appendOf(key string, element int) history.Value {
	return history.ListOf(history.Text("append"), history.Text(key), history.Int(element))
}

// Next implements Generator. The transactions of a contest do not wait for their turns, but use them up.
func (g *sqlLoad) Next(now time.Duration) Next {
	if len(g.contest) == 0 {
		return g.pace.Next(now)
	}
	due := g.next
	g.next = min(due, now)
	next := g.pace.Next(now)
	g.next = due + max(0, g.next-now)
	return next
}

// planContest plans transactions that conflict if they overlap, which those chosen at random rarely do. Either they
// all insert the same unique value, or all create the same list, or each reads what the next one writes, so that no
// serial order exists if all commit.
func (g *sqlLoad) planContest() {
	if g.random.IntN(rivalsEvery) == 0 {
		group := g.groups[g.random.IntN(len(g.groups))]
		group.beside++
		for n := range 2 + g.random.IntN(2) {
			key := sqlspec.Rival(fmt.Sprintf("%s/u%d", group.key, group.beside), n)
			g.contest = append(g.contest, history.ListOf(appendOf(key, sqlspec.Inserted)))
		}
		return
	}
	if g.random.IntN(2) == 0 {
		for list := g.create(); len(g.contest) < creators; {
			g.contest = append(g.contest, history.ListOf(list.append()))
		}
		return
	}
	writes := make([]history.Value, 2+g.random.IntN(4)/3)
	for i := range writes {
		if g.random.IntN(2) == 0 {
			writes[i] = g.onItem(false)
		} else {
			writes[i] = g.onList(false)
		}
	}
	for i, write := range writes {
		key := string(writes[(i+1)%len(writes)].(history.List).Elements()[1].(history.Text))
		read := ReadOf(key)
		if group := sqlspec.Group(key); group != "" && g.random.IntN(4) == 0 {
			read = scanOf(strings.TrimSuffix(group, "/"))
		}
		g.contest = append(g.contest, history.ListOf(read, write))
	}
}

func (g *sqlLoad) transact(int) Op {
	if len(g.contest) == 0 && g.random.IntN(contestEvery) == 0 {
		g.planContest()
	}
	if len(g.contest) > 0 {
		op := Op{F: history.Txn, Value: g.contest[0]}
		g.contest = g.contest[1:]
		return op
	}
	var ops []history.Value
	readOnly, itemShare := g.random.IntN(6) == 0, []int{0, 50, 100}[g.random.IntN(3)]
	for range 1 + g.random.IntN(g.longest) {
		reads := readOnly || g.random.IntN(100) < g.reads
		if g.random.IntN(100) < itemShare {
			ops = append(ops, g.onItem(reads))
		} else {
			ops = append(ops, g.onList(reads))
		}
	}
	return Op{F: history.Txn, Value: history.ListOf(ops...)}
}

func (g *sqlLoad) onList(reads bool) history.Value {
	at := min(g.random.IntN(len(g.active)), g.random.IntN(len(g.active)))
	list := g.active[at]
	if reads {
		return ReadOf(list.key)
	}
	if int(list.elements)+1 >= g.writes {
		g.active[at] = g.create()
	}
	return list.append()
}

func (g *sqlLoad) onItem(reads bool) history.Value {
	at := g.random.IntN(len(g.groups))
	group := g.groups[at]
	switch choice := g.random.IntN(6); {
	case reads && choice == 0:
		return scanOf(group.key)
	case reads && (choice == 1 || len(group.live) == 0): // a row that is being inserted or deleted, or will be soon
		return ReadOf(group.item(max(1, group.elements+1-g.random.Int64N(liveItems))))
	case reads:
		return ReadOf(group.live[g.random.IntN(len(group.live))])
	case g.random.IntN(2*liveItems) < len(group.live):
		return group.delete(g.random.IntN(len(group.live)))
	}
	if group.elements++; group.elements >= groupItems {
		g.groups[at] = g.newGroup()
	}
	return appendOf(group.item(group.elements), sqlspec.Inserted)
}

// Completed implements Generator.
func (g *sqlLoad) Completed(e history.Event) {
	g.pace.Completed(e)
	g.trackItems(e)
}

// trackItems lets an item be deleted once its insert has succeeded, and again if its delete failed.
func (g *sqlLoad) trackItems(e history.Event) {
	list, _ := e.Value.(history.List)
	ops := list.Elements()
	for _, op := range ops {
		op, _ := op.(history.List)
		parts := op.Elements()
		if len(parts) != 3 || parts[0] != history.Text("append") {
			continue
		}
		key, _ := parts[1].(history.Text)
		if _, isRival := sqlspec.Contested(string(key)); isRival {
			continue
		}
		group := g.groupOf[strings.TrimSuffix(sqlspec.Group(string(key)), "/")]
		has := func(element int) bool { return slices.Contains(ops, appendOf(string(key), element)) }
		if group != nil &&
			(e.Type == history.OK && !has(sqlspec.Deleted) || e.Type == history.Fail && !has(sqlspec.Inserted)) {
			group.live = append(group.live, string(key))
		}
	}
}

// finalBatch is the number of keys in one final read.
const finalBatch = 8

// Final implements Load. It reads every list and every group.
func (g *sqlLoad) Final(o FinalReadOptions) Final {
	o.F, o.FirstProcess, o.Everywhere, o.Audit = history.Txn, g.UnusedProcess(), true, true
	o.Keys, o.Values = nil, map[string]history.Value{}
	for keys := range slices.Chunk(g.keys(), finalBatch) {
		var ops []history.Value
		for _, key := range keys {
			if g.groupOf[key] != nil {
				ops = append(ops, scanOf(key))
			} else {
				ops = append(ops, ReadOf(key))
			}
		}
		o.Keys, o.Values[keys[0]] = append(o.Keys, keys[0]), history.ListOf(ops...)
	}
	reads := NewFinalReads(o)
	reads.wanted++
	reads.require(place{key: sqlspec.Comparison})
	return reads
}
