package coup_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"coup"
	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

// This is the main function of a program that has every coup command, and tests your server by default.
func ExampleMain() {
	var perform func(ctx context.Context, url string, op workload.Op) (history.Value, error) // your client

	coup.Main(&coup.Server{SystemName: "store", Path: "bin/store", Ask: perform,
		Arguments: func(l cluster.Launch) []string {
			arguments := []string{"-address", l.Address, "-data", l.Data}
			for _, peer := range l.Peers {
				arguments = append(arguments, "-peer", peer.Address)
			}
			return arguments
		}})
}

// A client maps each response to an error. This store responds with 409 or 421 only before it changes anything, so
// those operations failed. After a 500, the compare-and-set may have taken effect, which a history calls "info".
func ExampleFailed() {
	errorOf := func(status int) error {
		switch status {
		case http.StatusOK:
			return nil
		case http.StatusConflict:
			return coup.ErrMismatch
		case http.StatusMisdirectedRequest:
			return coup.Failed(errors.New("not the leader"))
		}
		return errors.New(http.StatusText(status))
	}
	for _, status := range []int{200, 409, 421, 500} {
		cas := history.Event{F: history.CAS}
		systems.End(&cas, errorOf(status))
		fmt.Println(status, cas.Type)
	}
	// Output:
	// 200 ok
	// 409 fail
	// 421 fail
	// 500 info
}
