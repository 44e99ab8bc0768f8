package model_test

import (
	"fmt"

	"coup/checker/model"
	"coup/history"
)

// After one acknowledged addition of 5, a read must return 5. A 0 means that the addition was lost, and a 10 that it
// was applied twice.
func ExampleCounter() {
	for _, read := range []history.Int{0, 5, 10} {
		finding := model.Counter([]history.Op{
			{Process: 0, F: history.Add, Key: "c", In: history.Int(5), Invoke: 1, Return: 2, Outcome: history.OK},
			{Process: 1, F: history.Read, Key: "c", Out: read, Invoke: 3, Return: 4, Outcome: history.OK, Index: 2},
		})
		fmt.Printf("read %d: violation %t\n", read, len(finding.Broken)+len(finding.Told) > 0)
	}
	// Output:
	// read 0: violation true
	// read 5: violation false
	// read 10: violation true
}
