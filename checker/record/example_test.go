package record_test

import (
	"fmt"

	"coup/checker/record"
)

// A batch passes only if each of its runs passes.
func ExampleWorst() {
	fmt.Println(record.Worst(record.Pass, record.Pass))
	fmt.Println(record.Worst(record.Pass, record.Inconclusive))
	verdict := record.Worst(record.Pass, record.Violation, record.Inconclusive)
	fmt.Println(verdict, "with exit code", verdict.ExitCode())
	// Output:
	// pass
	// inconclusive
	// violation with exit code 1
}
