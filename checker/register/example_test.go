package register_test

import (
	"fmt"
	"log"
	"time"

	"coup/checker/register"
	"coup/history"
)

// Live takes events one at a time, while the history is being recorded. Here a read returns a value that an
// acknowledged write had replaced before the read began.
func ExampleLive() {
	live := register.NewLive()
	for i, e := range []history.Event{
		{Process: 0, Type: history.Invoke, F: history.Write, Value: history.Int(1)},
		{Process: 0, Type: history.OK, F: history.Write, Value: history.Int(1)},
		{Process: 0, Type: history.Invoke, F: history.Write, Value: history.Int(2)},
		{Process: 0, Type: history.OK, F: history.Write, Value: history.Int(2)},
		{Process: 1, Type: history.Invoke, F: history.Read},
		{Process: 1, Type: history.OK, F: history.Read, Value: history.Int(1)},
	} {
		e.Index, e.Time, e.Key = int64(i), time.Duration(i+1)*time.Second, "x"
		if err := live.Take(&e); err != nil {
			log.Fatal(err)
		}
	}
	live.Settle()
	if v := live.Violation(); v != nil {
		fmt.Printf("at %v, process %d read %v from %s\n", v.At, v.Op.Process, v.Op.Out, v.Key)
	}
	// Output: at 6s, process 1 read 1 from x
}
