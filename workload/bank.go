package workload

import (
	"fmt"

	"coup/history"
)

// bankWorkload is the bank workload: transactions transfer money between accounts. The seed determines the number of
// accounts.
var bankWorkload = Definition{
	Name: "bank", Checker: "bank",
	Summary: "transactions that move money between accounts: every read must see the same total, and all acknowledged transfers",
	Load: func(o Options) Load {
		g := &bank{pace: newPace(o.withDefaults(), "bank")}
		g.generate, g.accounts = g.transact, 2+g.random.IntN(9)
		g.inFlight, g.unknown = map[int]int{}, map[int]int{}
		g.rare = append(g.rare, func() (Op, bool) {
			op := g.transfer(0)
			op.Class = classOldKey
			return op, true
		})
		return g
	},
}

// transfersPerBank is the number of transfers after which a bank is replaced with a new one.
const transfersPerBank = 500

// bank is the Load of the bank workload. Accounts start at 0 and may be overdrawn, so the total is always 0. The total
// would also be 0 if all transfers were lost, so only the individual balances reveal that.
type bank struct {
	pace
	accounts  int
	transfers int
	inFlight  map[int]int // the bank of each transfer in flight, by process
	unknown   map[int]int // transfers of unknown outcome, by bank
}

func (g *bank) account(bank, n int) string {
	return fmt.Sprintf("%s/%d", g.key(bank+1), n+1)
}

func (g *bank) transact(process int) Op {
	now := g.transfers / transfersPerBank
	if g.random.IntN(100) < readPercent {
		return Op{F: history.Txn, Value: g.all(now)}
	}
	g.transfers++
	g.inFlight[process] = now
	return g.transfer(now)
}

// transfer returns a transaction that moves money between two accounts of a bank.
func (g *bank) transfer(bank int) Op {
	from := g.random.IntN(g.accounts)
	to := (from + 1 + g.random.IntN(g.accounts-1)) % g.accounts
	largest := 20
	if g.options.Varied {
		largest = largestAddend
	}
	amount := history.Int(1 + g.random.IntN(largest))
	add := func(account int, amount history.Int) history.Value {
		return history.ListOf(history.Text("add"), history.Text(g.account(bank, account)), amount)
	}
	return Op{F: history.Txn, Value: history.ListOf(add(from, -amount), add(to, amount))}
}

// Completed implements Generator. Enough transfers of unknown outcome explain any balance, so a varied load moves on to
// a new bank after a few of them.
func (g *bank) Completed(e history.Event) {
	bank, transfer := g.inFlight[e.Process]
	delete(g.inFlight, e.Process)
	if !g.slots.release(e) || !transfer || e.Type != history.Info || !g.options.Varied {
		return
	}
	if g.unknown[bank]++; g.unknown[bank] >= g.options.OpenPerKey {
		g.transfers = max(g.transfers, (bank+1)*transfersPerBank)
	}
}

// all returns the micro-operations that read all accounts of a bank.
func (g *bank) all(bank int) history.List {
	var ops []history.Value
	for n := range g.accounts {
		ops = append(ops, ReadOf(g.account(bank, n)))
	}
	return history.ListOf(ops...)
}

// Final implements Load. It reads all accounts of every bank at every node.
func (g *bank) Final(o FinalReadOptions) Final {
	o.Keys, o.FirstProcess, o.Everywhere, o.F = nil, g.UnusedProcess(), true, history.Txn
	o.Values = make(map[string]history.Value)
	for n := range g.transfers/transfersPerBank + 1 {
		name := fmt.Sprint(n)
		o.Keys, o.Values[name] = append(o.Keys, name), g.all(n)
	}
	return NewFinalReads(o)
}
