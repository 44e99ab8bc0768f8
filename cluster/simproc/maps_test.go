package simproc

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
)

var garbage [][]*int

// disturb moves later objects to other addresses, and the caller perhaps to another thread. TestPatchedRuntime varies
// the length of $GARBAGE.
func disturb() {
	amount := len(os.Getenv("GARBAGE"))
	for i := range amount {
		garbage = append(garbage, make([]*int, 1+i%20))
	}
	if amount%2 == 1 {
		garbage = nil
		runtime.GC()
	}
	for range amount % 3 {
		done := make(chan bool)
		go func() {
			runtime.LockOSThread() // the thread ends with this goroutine
			close(done)
		}()
		<-done
	}
}

// order fills a map until it has several tables, checks that it still works, and returns the start of its order.
func order[K comparable](t *testing.T, newKey func() K) (values []int) {
	m, keys := map[K]int{}, make([]K, 3000)
	for i := range keys {
		keys[i] = newKey()
		m[keys[i]] = i
	}
	for i, key := range keys {
		if got, found := m[key]; !found || got != i {
			t.Fatalf("a %T has lost key %d", m, i)
		}
		if i%2 == 0 {
			delete(m, key)
		}
	}
	for _, i := range m {
		values = append(values, i)
	}
	if len(values) != len(keys)/2 {
		t.Fatalf("a %T has %d keys, want %d", m, len(values), len(keys)/2)
	}
	return values[:20]
}

// TestOrderOfPointerKeys prints the order of maps whose keys hold addresses, for TestPatchedRuntime to compare.
func TestOrderOfPointerKeys(t *testing.T) {
	needPatch(t)
	pointer := func() **int { return new(*int) }
	type nested struct {
		name string
		at   [2]any
	}
	fmt.Println("choices before the bubble", rand.Int())
	disturb()
	fmt.Println("choices outside of the bubble", order(t, pointer))
	synctest.Test(t, func(t *testing.T) {
		fmt.Println("choices of pointers", order(t, pointer))
		fmt.Println("choices of channels", order(t, func() chan int { return make(chan int) }))
		fmt.Println("choices of interfaces", order(t, func() error { return new(os.PathError) }))
		fmt.Println("choices of structs", order(t, func() any { return nested{"a", [2]any{nil, pointer()}} }))

		var concurrent sync.Map
		var ranged, canceled, reflected []any
		made := reflect.MakeMap(reflect.MapOf(reflect.TypeFor[**int](), reflect.TypeFor[int16]()))
		ctx, cancel := context.WithCancel(t.Context())
		for i := range int16(30) {
			concurrent.Store(pointer(), i)
			context.AfterFunc(ctx, func() { canceled = append(canceled, i) })
			made.SetMapIndex(reflect.ValueOf(pointer()), reflect.ValueOf(i))
		}
		for _, i := range concurrent.Range {
			ranged = append(ranged, i)
		}
		for _, i := range made.Seq2() {
			reflected = append(reflected, i)
		}
		cancel()
		synctest.Wait()
		fmt.Println("choices of libraries", ranged, canceled, reflected)
	})
}

func TestAnUnhashableKeyStillPanics(t *testing.T) {
	needPatch(t)
	defer func() {
		if _, ok := recover().(runtime.Error); !ok {
			t.Error("a slice was accepted as a key")
		}
	}()
	map[any]bool{}[[]int{}] = true
}
