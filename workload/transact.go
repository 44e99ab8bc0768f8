package workload

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"coup/history"
)

// A Transaction helps a client execute a history.Txn on a store that has conditional writes, but no interactive
// transactions. The client reads Keys into Held, calls Do, and writes the result on the condition that none of the keys
// has changed. Lists are stored as JSON, and sums as decimal numbers.
type Transaction struct {
	Keys   []string          // the keys of all micro-operations, without duplicates
	Writes bool              // true if any micro-operation writes
	Held   map[string]string // current values by key; the caller fills it in, and omits absent keys

	ops []small
}

type small struct {
	f, key string
	value  history.Value
}

// NewTransaction parses the value of a history.Txn operation.
func NewTransaction(value history.Value) (*Transaction, error) {
	list, _ := value.(history.List)
	t := &Transaction{Held: make(map[string]string)}
	for _, op := range list.Elements() {
		parts, _ := op.(history.List)
		three := parts.Elements()
		if len(three) != 3 {
			return nil, fmt.Errorf("not a transaction operation: %v", op)
		}
		f, _ := three[0].(history.Text)
		key, named := three[1].(history.Text)
		if !named || !slices.Contains([]history.Text{"r", "append", "add"}, f) {
			return nil, fmt.Errorf("not a transaction operation: %v", op)
		}
		t.ops = append(t.ops, small{string(f), string(key), three[2]})
		if !slices.Contains(t.Keys, string(key)) {
			t.Keys = append(t.Keys, string(key))
		}
		t.Writes = t.Writes || f != "r"
	}
	return t, nil
}

// Do applies the micro-operations to the values in Held. It returns their results, and the values to write by key.
func (t *Transaction) Do() (found history.List, write map[string]string) {
	write = make(map[string]string)
	now := make(map[string]history.Value)
	for _, key := range t.Keys {
		now[key] = kept(t.Held[key])
	}
	var all []history.Value
	for _, op := range t.ops {
		value := op.value
		switch op.f {
		case "r":
			value = now[op.key]
		case "append":
			list, _ := now[op.key].(history.List)
			longer := history.ListOf(append(list.Elements(), value)...)
			now[op.key], write[op.key] = longer, longer.String()
		case "add":
			sum, _ := now[op.key].(history.Int)
			amount, _ := value.(history.Int)
			now[op.key], write[op.key] = sum+amount, strconv.FormatInt(int64(sum+amount), 10)
		}
		all = append(all, history.ListOf(history.Text(op.f), history.Text(op.key), value))
	}
	return history.ListOf(all...), write
}

// kept parses a stored value. An invalid value becomes a list that contains -1, which no client appends.
func kept(text string) history.Value {
	var numbers []history.Int
	if text == "" {
		return history.Absent{}
	} else if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return history.Int(n)
	} else if json.Unmarshal([]byte(text), &numbers) != nil {
		numbers = []history.Int{-1}
	}
	var all []history.Value
	for _, n := range numbers {
		all = append(all, n)
	}
	return history.ListOf(all...)
}
