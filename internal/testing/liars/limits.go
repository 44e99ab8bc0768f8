package main

import (
	"os/signal"
	"strings"
	"syscall"
	"time"

	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/workload"
)

// limited lists the stores that are correct within limits, and faulty ones that only real nodes expose.
var limited = []guarantee{
	{"limits-values", "is correct, and refuses values above 8 KiB", record.Inconclusive, none, "registers", alike},
	{"limits-values-openly", "declares that limit", record.Pass, none, "registers", alike},
	{"guards-its-clock", "is correct, and panics on purpose when its clock jumps", record.Inconclusive, bigJumps,
		"registers", alike},
	{"guards-its-clock-openly", "declares that limit", record.Pass, bigJumps, "registers", alike},
	{"ignores-stop", "ignores SIGTERM, so it never stops cleanly", record.Inconclusive, "power-off", "registers", alike},
	{"one-refuses-the-lock", "refuses a contended lock on one node after 10 s", record.Unavailable,
		none, "lock", "they have no locks"},
}

const (
	bigJumps       = "jump-clock=5s"
	maxValueSize   = 8 << 10
	maxClockOffset = time.Second
)

// withLimits adds the limits that a store declares to its traits.
func withLimits(lie string, t cluster.Traits) cluster.Traits {
	switch lie {
	case "limits-values-openly":
		t.MaxValueSize = maxValueSize
	case "guards-its-clock-openly":
		t.MaxClockOffset = maxClockOffset
	}
	return t
}

// DeclaredOperations implements systems.Declarer.
func (s system) DeclaredOperations() []string {
	if s.lie == resurrects {
		return []string{"delete"}
	}
	if strings.HasPrefix(s.lie, "limits-values") {
		return []string{workload.LargeValues}
	}
	return versionOperations(s.lie)
}

// asNumbers replaces the strings in an operation by the numbers that they represent, which is all that the store keeps.
// It reports whether the written string is within the limit.
func asNumbers(op workload.Op) (_ workload.Op, fits bool) {
	number := func(v history.Value) (n int64, size int) {
		text, _ := v.(history.Text)
		n, _ = workload.DecodeValue(string(text))
		return n, len(text)
	}
	switch value := op.Value.(type) {
	case history.Text:
		n, size := number(value)
		op.Value = history.Int(n)
		return op, size <= maxValueSize
	case history.Change:
		old, _ := number(value.Old)
		n, size := number(value.New)
		op.Value = history.Pair{old, n}
		return op, size <= maxValueSize
	}
	return op, true
}

// enforceLimits starts what a node's process needs for the stores in limited.
func enforceLimits(lie string) {
	if lie == "ignores-stop" {
		signal.Ignore(syscall.SIGTERM)
	}
	if !strings.HasPrefix(lie, "guards-its-clock") {
		return
	}
	go func() {
		for begun := time.Now(); ; time.Sleep(10 * time.Millisecond) {
			if now := time.Now(); (now.Round(0).Sub(begun.Round(0)) - now.Sub(begun)).Abs() > maxClockOffset {
				panic("the clock has jumped")
			}
		}
	}()
}
