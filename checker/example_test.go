package checker_test

import (
	"context"
	"fmt"
	"log"
	"strings"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
)

// A history has one line of JSON for each invocation and each completion. In this one, a read returns a value that an
// acknowledged write had replaced before the read began.
func Example() {
	events, _, err := history.Decode(strings.NewReader(strings.TrimSpace(`
{"time":1,"process":0,"type":"invoke","f":"write","key":"x","value":1}
{"time":2,"process":0,"type":"ok","f":"write","key":"x","value":1}
{"time":3,"process":0,"type":"invoke","f":"write","key":"x","value":2}
{"time":4,"process":0,"type":"ok","f":"write","key":"x","value":2}
{"time":5,"process":1,"type":"invoke","f":"read","key":"x"}
{"time":6,"process":1,"type":"ok","f":"read","key":"x","value":1}
`)))
	if err != nil {
		log.Fatal(err)
	}
	ops, err := history.Ops(events)
	if err != nil {
		log.Fatal(err)
	}
	result := checker.Linearizability(context.Background(), record.Evidence{Ops: ops}, checker.Options{})
	for _, key := range result.Suspect {
		fmt.Printf("%s: %s\n", key.Key, key.Outcome)
	}
	// Output: x: violation
}
