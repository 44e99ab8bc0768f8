package workload_test

import (
	"fmt"
	"time"

	"coup/history"
	"coup/workload"
)

// A generator has no clock and does no I/O: the caller passes in the time, executes each operation, and reports its
// completion. Here the first read of k1 fails, so the generator of final reads repeats it after a pause.
func ExampleGenerator() {
	var g workload.Generator = workload.NewFinalReads(workload.FinalReadOptions{
		Nodes: []string{"n1"}, Keys: []string{"k1", "k2"},
	})
	var now time.Duration
	for next := g.Next(now); next.Kind != workload.Done; next = g.Next(now) {
		if next.Kind == workload.Wait {
			now = next.At
			continue
		}
		done := next.Op.Invocation(now) // a real run calls Client.Do here
		done.Type = history.OK
		if done.Key == "k1" && now == 0 {
			done.Type = history.Fail
		}
		g.Completed(done)
		fmt.Println(now, done.F, done.Key, done.Type)
	}
	// Output:
	// 0s read k1 fail
	// 0s read k2 ok
	// 100ms read k1 ok
}
