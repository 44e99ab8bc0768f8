package txn_test

import (
	"fmt"
	"log"
	"strings"

	"coup/checker/txn"
	"coup/history"
)

// Two concurrent transactions each append to the list that the other one found empty. This is write skew, which
// snapshot isolation allows and serializability forbids.
func Example() {
	events, _, err := history.Decode(strings.NewReader(strings.TrimSpace(`
{"time":1,"process":0,"type":"invoke","f":"txn","value":[["r","x",null],["append","y",1]]}
{"time":2,"process":1,"type":"invoke","f":"txn","value":[["r","y",null],["append","x",1]]}
{"time":3,"process":0,"type":"ok","f":"txn","value":[["r","x",[]],["append","y",1]]}
{"time":4,"process":1,"type":"ok","f":"txn","value":[["r","y",[]],["append","x",1]]}
{"time":5,"process":2,"type":"invoke","f":"txn","value":[["r","x",null],["r","y",null]]}
{"time":6,"process":2,"type":"ok","f":"txn","value":[["r","x",[1]],["r","y",[1]]]}
`)))
	if err != nil {
		log.Fatal(err)
	}
	ops, err := history.Ops(events)
	if err != nil {
		log.Fatal(err)
	}
	h := txn.New()
	for i := range ops {
		if err := h.Add(&ops[i]); err != nil {
			log.Fatal(err)
		}
	}
	anomalies := h.Check().Anomalies
	for _, anomaly := range anomalies {
		fmt.Println(anomaly.Name)
	}
	for _, name := range []string{"snapshot-isolation", "serializable"} {
		level, err := txn.FindLevel(name)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(name, level.Holds(anomalies))
	}
	// Output:
	// G2-item
	// snapshot-isolation true
	// serializable false
}
