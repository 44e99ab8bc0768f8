package crashpoint_test

import (
	"fmt"

	"coup/cluster/crashpoint"
)

// A pattern names an operation and a part of its path. In the name of a crash point, # stands for a number.
func ExampleMatch() {
	const point = "rename member/snap/#.snap.db to member/snap/db"
	for _, pattern := range []string{"rename snap/*", "rename snap/0001.snap.db", "rename wal/*", "unlink snap/*"} {
		fmt.Printf("%s: %t\n", pattern, crashpoint.Match(pattern, point))
	}
	// Output:
	// rename snap/*: true
	// rename snap/0001.snap.db: true
	// rename wal/*: false
	// unlink snap/*: false
}
