package main

import (
	"fmt"
	"math"
	"time"

	"coup/checker/model"
	"coup/checker/record"
	"coup/history"
)

const (
	resurrects         = "resurrects"
	redelivers         = "redelivers"
	redeliversAndDrops = "redelivers-and-drops"
)

// misreporting are the stores whose responses are unusual or impossible, or reveal nothing.
var misreporting = []guarantee{
	{"unsigned-ids", "is correct, and returns IDs from 2^63", record.Pass, kills, "unique-ids", "they have no IDs"},
	{"quotes-tokens", "returns fencing tokens as strings, and repeats them after a restart", record.Violation, kills,
		"lock", "they have no tokens"},
	{"garbles", "returns a number in place of an empty list", record.Violation, cuts, "set log watch",
		"they read no lists"},
	{"denies-its-table", "answers one request in 20 with an error that its client knows to be impossible",
		record.Violation, cuts, "registers queue", alike},
	{redelivers, "is correct, declares at-least-once delivery, and delivers one element in 20 again", record.Pass,
		kills + "," + cuts, "queue", "they have no queues"},
	{redeliversAndDrops, "declares at-least-once delivery, and loses one element in 20", record.Violation, cuts, "queue",
		"they have no queues"},
}

// deleting lists the bugs that need deletes, which the in-memory runs do not have.
var deleting = []guarantee{
	{resurrects, "returns the last value of a deleted key on one node", record.Violation, cuts, "registers",
		"they have no deletes"},
}

// soaked lists the bugs that show only across the windows of a soak.
var soaked = []guarantee{
	{"wraps-ids", "repeats its IDs after 45 s, which is longer than a window", record.Violation, cuts, "unique-ids",
		"they have no IDs"},
}

// idPeriod is the time after which wraps-ids repeats its IDs, however many requests it gets.
const idPeriod = 45 * time.Second

// QueueGuarantee implements systems.Queueing.
func (s system) QueueGuarantee() (g model.QueueGuarantee) {
	if s.lie == redelivers || s.lie == redeliversAndDrops {
		g.Delivery = model.AtLeastOnce
	}
	return g
}

// misreport changes the response to a request that the store has executed.
func (s *store) misreport(e entry, done *history.Event) {
	switch n, number := done.Value.(history.Int); {
	case s.lie == "unsigned-ids" && number:
		done.Value = history.Text(fmt.Sprint(uint64(n) + math.MaxInt64))
	case s.lie == "quotes-tokens" && done.F == history.Acquire && number:
		l := s.leases[done.Key]
		l.value = history.Text(fmt.Sprint(s.asked - s.replayed))
		s.leases[done.Key], done.Value = l, l.value
	case s.lie == "wraps-ids" && number:
		second := fmt.Sprint(done.Key, " at ", e.At.Truncate(time.Second))
		s.numbers[second]++
		done.Value = history.Int(e.At%idPeriod/time.Second)*1_000_000 + s.numbers[second]
	case s.lie == resurrects:
		done.Revision = 0
		if all := s.changes[done.Key]; done.F == history.Read && done.Value == nil && e.Node == "n3" && len(all) > 1 {
			done.Value = all[len(all)-2].value
		}
	case s.lie == "garbles" && done.Value == history.Value(history.ListOf()):
		done.Value = history.Int(0)
	case s.rarely("denies-its-table"):
		done.Type, done.Error = history.Info, history.ErrorImpossible+": no such table"
	}
}
