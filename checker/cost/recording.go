package cost

import (
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"coup/history"
)

// A Recording describes a synthetic history on which the checkers are measured.
type Recording struct {
	Ops, Clients, Keys int
	Unknown            float64 // fraction of operations with an unknown outcome
	Search             bool    // also measure Porcupine
	Silent             bool    // a failed cas does not report the value that it found
	Lists              bool    // the operations are list-append transactions
}

// An operation is an invocation, and a function that applies it to a correct store and returns the completion.
type operation struct {
	asked history.Event
	does  func() history.Event
}

// Write simulates the clients and writes their history.
func (r Recording) Write(to io.Writer) error {
	random, w := rand.New(rand.NewPCG(1, uint64(r.Ops))), history.NewWriter(to)
	next := registers(random, r.Keys, r.Silent)
	if r.Lists {
		next = lists(random)
	}
	clients := make([]struct {
		process int
		doing   operation
		done    bool // it took effect
		answer  history.Event
	}, r.Clients)
	for i := range clients {
		clients[i].process = i
	}
	processes := r.Clients
	var now time.Duration
	for ended := 0; ended < r.Ops; {
		c := &clients[random.IntN(r.Clients)]
		var e history.Event
		switch {
		case c.doing.does == nil:
			c.doing, c.done = next(), false
			e = c.doing.asked
			e.Type = history.Invoke
		case !c.done && random.IntN(2) == 0:
			c.answer, c.done = c.doing.does(), true
			continue
		case random.Float64() < r.Unknown:
			e = c.doing.asked
			e.Type, e.Error = history.Info, "timeout: no answer"
		case c.done:
			e = c.answer
		default:
			e = c.doing.does()
		}
		now += time.Duration(1000 + random.IntN(5000))
		e.Time, e.Process, e.Node = now, c.process, "n1"
		if err := w.Append(&e); err != nil {
			return err
		}
		if e.Type != history.Invoke {
			c.doing.does = nil
			ended++
		}
		if e.Type == history.Info {
			c.process = processes
			processes++
		}
	}
	return w.Flush()
}

// registers returns a generator of random operations on the given number of registers.
func registers(random *rand.Rand, keys int, silent bool) func() operation {
	all, value := make([]history.Value, keys), history.Int(0)
	for i := range all {
		all[i] = history.Absent{}
	}
	return func() operation {
		key := random.IntN(keys)
		value++
		held, expected, wanted := &all[key], all[key], value
		e := history.Event{F: history.Read, Key: fmt.Sprint("k", key)}
		if kind := random.IntN(10); kind >= 7 {
			e.F, e.Value = history.CAS, history.ChangeOf(expected, wanted)
		} else if kind >= 4 {
			e.F, e.Value = history.Write, wanted
		}
		return operation{e, func() history.Event {
			e := e
			e.Type = history.OK
			switch found := *held; {
			case e.F == history.Read && found != (history.Absent{}):
				e.Value = found
			case e.F == history.CAS && found != expected:
				if e.Type, e.Error = history.Fail, history.ErrorMismatch; !silent {
					e.Held = found
				}
			case e.F != history.Read:
				*held = wanted
			}
			return e
		}}
	}
}

const (
	opsInTransaction = 4
	keysAtATime      = 10
	writesToAKey     = 100 // after which the key is replaced
)

// lists returns a generator of random list-append transactions.
func lists(random *rand.Rand) func() operation {
	type list struct {
		name   history.Text
		held   []history.Value
		writes history.Int
	}
	var current [keysAtATime]*list
	keys := 0
	return func() operation {
		var of [opsInTransaction]*list
		asked := make([]history.Value, opsInTransaction)
		appended := make([]history.Value, opsInTransaction) // nil for a read
		for i := range asked {
			at := random.IntN(keysAtATime)
			if current[at] == nil || current[at].writes == writesToAKey {
				current[at] = &list{name: history.Text(fmt.Sprint("k", keys))}
				keys++
			}
			of[i] = current[at]
			asked[i] = history.ListOf(history.Text("r"), of[i].name, nil)
			if random.IntN(2) == 0 {
				of[i].writes++
				appended[i] = of[i].writes
				asked[i] = history.ListOf(history.Text("append"), of[i].name, appended[i])
			}
		}
		return operation{history.Event{F: history.Txn, Value: history.ListOf(asked...)}, func() history.Event {
			for i, l := range of {
				if appended[i] != nil {
					l.held = append(l.held, appended[i])
				} else {
					asked[i] = history.ListOf(history.Text("r"), l.name, history.ListOf(l.held...))
				}
			}
			return history.Event{Type: history.OK, F: history.Txn, Value: history.ListOf(asked...)}
		}}
	}
}
