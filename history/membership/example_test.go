package membership_test

import (
	"fmt"
	"time"

	"coup/history/membership"
)

// The cluster acknowledges the removal of n3, and later lists n3 as a voter. That is a violation, unless the outcome of
// the removal is unknown.
func ExampleHistory_Check() {
	members := membership.Config{Voters: []string{"n1", "n2", "n3"}}
	h := membership.History{Version: membership.Version, Initial: members, Requests: []membership.Request{
		{Client: 1, Op: membership.Remove, Member: "n3", Node: "n1", Result: membership.OK,
			Invoke: 1 * time.Second, Return: 2 * time.Second},
		{Client: 2, Op: membership.List, Node: "n2", Result: membership.OK,
			Invoke: 3 * time.Second, Return: 4 * time.Second, Listed: &members, Consistency: membership.Linearizable},
	}}
	if v, ok := h.Check().(*membership.Violation); ok {
		fmt.Printf("%s returned %s after %s\n", v.Listing.Title(), v.Listing.Listed, v.Related[0].Title())
	}

	h.Requests[0].Result = membership.Unknown
	fmt.Println(h.Check())
	// Output:
	// list at n2 returned voters n1 n2 n3 after remove n3 at n1
	// <nil>
}
