package simproc

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestPatchedRuntime in package exactreplay runs these tests with the patched runtime.
func needPatch(t *testing.T) {
	if !Available() {
		t.Skip("needs the patched runtime")
	}
}

func TestAPausedProcessDoesNothing(t *testing.T) {
	needPatch(t)
	synctest.Test(t, func(t *testing.T) {
		p, messages, steps := New(nil), make(chan int, 1), 0
		go func() {
			p.Enter()
			time.AfterFunc(2*time.Second, func() { steps++ })
			go func() { steps += <-messages }()
			go func() {
				select {
				case <-time.After(2 * time.Second):
					steps++
				case <-t.Context().Done():
				}
			}()
			Outside(func() { time.AfterFunc(2*time.Second, func() { steps += 100 }) })
			time.Sleep(2 * time.Second)
			steps++
		}()
		time.Sleep(time.Second)
		p.SetPaused(true)
		messages <- 1
		time.Sleep(time.Minute)
		runtime.GC()
		if steps != 100 {
			t.Errorf("%d steps while paused, want only the 100 outside of the process", steps)
		}
		p.SetPaused(false)
		synctest.Wait()
		if steps != 104 {
			t.Errorf("%d steps after resuming, want 104", steps)
		}
	})
}

func TestAPanicEndsOnlyItsGoroutine(t *testing.T) {
	needPatch(t)
	var got any
	defer func() {
		if deadlock := recover(); deadlock == nil || got != "broken" { // the goroutine stays blocked
			t.Errorf("the process got %v, and the bubble ended with %v", got, deadlock)
		}
	}()
	synctest.Test(t, func(*testing.T) {
		p := New(func(value any) { got = value })
		go func() {
			p.Enter()
			time.AfterFunc(time.Second, func() { panic("broken") })
		}()
		time.Sleep(time.Minute)
	})
}

// TestChoices prints the runtime's choices, for TestPatchedRuntime to compare. The mutex is held across a sleep.
func TestChoices(t *testing.T) {
	needPatch(t)
	synctest.Test(t, func(*testing.T) {
		var choices []int
		var mu sync.Mutex
		var all sync.WaitGroup
		ready, set := make(chan int), map[int]bool{}
		close(ready)
		for i := range 20 {
			set[i] = true
			all.Go(func() {
				time.Sleep(time.Second)
				mu.Lock()
				defer mu.Unlock()
				time.Sleep(time.Second)
				select {
				case <-ready:
					choices = append(choices, i)
				case <-ready:
					choices = append(choices, rand.IntN(1000))
				}
			})
		}
		all.Wait()
		for i := range set {
			choices = append(choices, i)
		}
		fmt.Println("choices", choices)
	})
}
