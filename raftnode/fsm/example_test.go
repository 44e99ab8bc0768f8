package fsm_test

import (
	"fmt"
	"log"

	"coup/raftnode/fsm"
)

// A client that gets no response resends its command, so the log may hold it twice. Within a session, the second entry
// returns the first one's result and does not undo another client's write.
func ExampleKV_Apply() {
	state := fsm.NewKV()
	apply := func(c fsm.Command) fsm.Result {
		result, err := state.Apply(state.Applied()+1, c.Encode())
		if err != nil {
			log.Fatal(err)
		}
		return result
	}
	session := apply(fsm.Command{Op: fsm.OpenSession, TTL: 10_000}).Session
	write := fsm.Command{Op: fsm.Write, Key: "x", Value: "mine", Session: session, Sequence: 1}
	apply(write)
	apply(fsm.Command{Op: fsm.Write, Key: "x", Value: "theirs"})
	fmt.Println("repeated:", apply(write).Repeated)

	result, err := state.Get("x")
	fmt.Println(result.Value, err)
	// Output:
	// repeated: true
	// theirs <nil>
}
