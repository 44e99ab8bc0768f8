package stats_test

import (
	"fmt"
	"time"

	"coup/checker/record"
	"coup/checker/stats"
	"coup/history"
)

// A failed operation does not end an outage.
func ExampleLongestOutage() {
	ops := []history.Op{
		{F: history.Write, Invoke: 1 * time.Second, Return: 2 * time.Second, Outcome: history.OK},
		{F: history.Write, Invoke: 4 * time.Second, Return: 5 * time.Second, Outcome: history.Fail},
		{F: history.Write, Invoke: 8 * time.Second, Return: 9 * time.Second, Outcome: history.OK},
	}
	outage := stats.LongestOutage(ops, record.Span{To: 10 * time.Second})
	fmt.Println(outage.From, "to", outage.To)
	// Output: 2s to 9s
}
