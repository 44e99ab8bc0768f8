package api_test

import (
	"fmt"

	"coup/raftnode/api"
)

// Decode rejects a misspelled field, so that a typo cannot turn a conditional write into an unconditional one.
func ExampleDecode() {
	for _, body := range []string{
		`{"if": [{"key": "leader", "exists": false}], "then": [{"put": "leader", "value": "n1"}]}`,
		`{"iff": [{"key": "leader", "exists": false}], "then": [{"put": "leader", "value": "n1"}]}`,
	} {
		var txn api.TransactionRequest
		if err := api.Decode([]byte(body), &txn); err != nil {
			fmt.Println("rejected:", err)
			continue
		}
		fmt.Println("put", *txn.Then[0].Put, *txn.Then[0].Value)
	}
	// Output:
	// put leader n1
	// rejected: unknown field "iff"
}
