package crashimage

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/model"
	"coup/history"
)

func TestWritesRepeatChangesOfTheRunWithNewValues(t *testing.T) {
	step := func(verb, key string, n int) history.Value {
		return history.ListOf(history.Text(verb), history.Text(key), history.Int(n))
	}
	txn := func(steps ...history.Value) history.Op {
		return history.Op{F: history.Txn, In: history.ListOf(steps...)}
	}
	write := func(key string, n int) history.Op { return history.Op{F: history.Write, Key: key, In: history.Int(n)} }
	for _, c := range []struct {
		model  string
		ops    []history.Op
		before int // the operations that precede the crash
		want   string
	}{
		{model.Register, []history.Op{write("a", 1), write("b", 1), write("c", 1), write("c", 2),
			{F: history.CAS, Key: "c", In: history.Pair{2, 7}}, write("a", 2), write("d", 4)}, 4, "c8 b2 d5 "},
		{model.Register, []history.Op{write("a", 1), write("b", 1)}, 0, "a2 "},
		{model.Transactions, []history.Op{txn(step("append", "a", 1), step("append", "g/1", 1), step("append", "a", 2)),
			txn(step("append", "g/2", 1))}, 2, `[["append","a",3],["append","a",4]] `},
		{"bank", []history.Op{txn(step("add", "k/1", -5), step("add", "k/2", 5))}, 1,
			`[["add","k/1",-5],["add","k/2",5]] `},
	} {
		for i := range c.ops {
			c.ops[i].Outcome, c.ops[i].Invoke, c.ops[i].Return = history.OK, time.Duration(2*i+1), time.Duration(2*i+2)
		}
		d, got, used := newDataIndex(c.ops, nil, checker.Options{Model: c.model}, 1), "", map[string]history.Int{}
		for _, op := range d.at(time.Duration(2 * c.before)).writes() {
			got += fmt.Sprintf("%s%v ", op.Key, d.renew(op, used).Value)
		}
		require.Equal(t, c.want, got)
	}
}
