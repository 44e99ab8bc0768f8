package main

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/history"
	"coup/workload"
)

// store is all that the three nodes keep, for every workload. Each request happens at once. It is right, unless it
// tells a lie: gallery says what each means.
type store struct {
	mu      sync.Mutex
	lie     string
	keep    func(entry) error // puts a change on disk; nil for none
	log     []entry
	asked   int
	changes map[string][]change // of registers
	lists   map[string][]history.Value
	leases  map[string]lease  // locks, and keys that live with a session
	kept    map[string]string // by transactions
	rest    func()            // of a transaction that is half done
	behind  *store            // as it was a while ago

	numbers    map[string]history.Int // counters and ID sequences
	inherited  map[string]bool        // keys that were changed before the restart
	firstAsked time.Duration
}

// entry is a request that may have changed something. Its time decides what expires.
type entry struct {
	At       time.Duration `json:"at"`
	Workload string        `json:"workload"`
	Node     string        `json:"node"` // that was asked first
	Event    history.Event `json:"event"`
}

type change struct {
	revision uint64
	value    history.Value
	at       time.Duration
}

type lease struct {
	value history.Value // the token of a lock
	until time.Duration
}

const (
	leaseTime = 3 * time.Second        // of a lock or a session whose holder is silent
	staleness = 300 * time.Millisecond // of the answers of a stale node
	fading    = 30 * time.Second       // after which it is gone what nobody wrote again
	lateness  = 10 * time.Second       // of what watchers are told
)

// newStore makes a store that remembers a log. Only what follows is lied about.
func newStore(lie string, log []entry) *store {
	if lie == "forgets" {
		log = log[:max(0, len(log)-20)]
	}
	s := &store{numbers: map[string]history.Int{}, changes: map[string][]change{}, lists: map[string][]history.Value{},
		leases: map[string]lease{}, kept: map[string]string{}}
	if s.inherit(log); lie == "forgets-and-doubts" {
		log = nil
	}
	for _, e := range log {
		s.do(e)
	}
	if s.lie = lie; lie == "stale" {
		s.behind = newStore("", nil)
	}
	return s
}

// rarely tells a lie now and then.
func (s *store) rarely(lie string) bool { return s.lie == lie && s.asked%20 == 0 }

// do answers a request.
func (s *store) do(e entry) history.Event {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.behind != nil && e.Node == "n3" && !changes(e.Event) {
		for next := len(s.behind.log); next < len(s.log) && s.log[next].At < e.At-staleness; next++ {
			s.behind.do(s.log[next])
		}
		return s.behind.do(e)
	}
	if done, declined := s.declines(e); declined {
		return done
	}
	s.asked++
	if changes(e.Event) {
		s.log = append(s.log, e)
		if s.keep != nil {
			if err := s.keep(e); err != nil {
				panic(err) // nobody knows any more what the disk has
			}
		}
	}
	if s.rest != nil {
		defer s.rest()
		s.rest = nil
	}
	done := e.Event
	done.Type = history.OK
	switch {
	case e.Workload == "ephemeral":
		s.session(e, &done)
	case e.Workload == "queue" || e.Workload == "counter" || e.Workload == "unique-ids":
		s.queueOrNumber(&done)
	case done.F == history.Txn:
		done.Value = s.transact(done.Value)
	case done.F == history.Acquire || done.F == history.Release:
		s.lock(e, &done)
	case done.F == history.Add || done.F == history.Append:
		for range s.times() {
			s.lists[done.Key] = append(s.lists[done.Key], done.Value)
		}
	case done.F == history.Watch:
		s.watch(e, &done)
	case done.F == history.Read && (e.Workload == "set" || e.Workload == "log"):
		list := slices.Clone(s.lists[done.Key])
		if n := len(list); s.lie == "reorders" && n > 1 && s.asked%20 == 0 {
			list[n-1], list[n-2] = list[n-2], list[n-1]
		}
		done.Value = history.ListOf(list...)
	default:
		s.register(e, &done)
	}
	s.distort(e, &done)
	return done
}

// changes reports whether a request may change something.
func changes(e history.Event) bool {
	if e.F != history.Txn {
		return e.F.Changes()
	}
	list, _ := e.Value.(history.List)
	t, err := workload.NewTransaction(history.ListOf(slices.DeleteFunc(list.Elements(), searches)...))
	return err == nil && t.Writes
}

// searches reports whether an operation of a transaction reads all keys that begin with a text.
func searches(op history.Value) bool {
	list, _ := op.(history.List)
	parts := list.Elements()
	return len(parts) == 3 && parts[0] == history.Text("scan")
}

// times is how often a change takes effect.
func (s *store) times() int {
	switch {
	case s.rarely("drops"):
		return 0
	case s.rarely("doubles"):
		return 2
	}
	return 1
}

func (s *store) register(e entry, done *history.Event) {
	var last change
	if all := s.changes[done.Key]; len(all) > 0 {
		last = all[len(all)-1]
	}
	if s.lie == "fades" && e.At > last.at+fading {
		last = change{}
	}
	wanted := done.Value
	if pair, cas := wanted.(history.Pair); cas {
		if last.value != history.Value(history.Int(pair[0])) || s.rarely("refuses-cas") {
			done.Type, done.Error = history.Fail, history.ErrorMismatch
			return
		}
		wanted = history.Int(pair[1])
	}
	if done.F == history.Read {
		if done.Value, done.Revision = last.value, last.revision; s.rarely("renumbers") {
			done.Revision /= 2
		}
		return
	}
	done.Revision = uint64(len(s.log))
	if s.times() > 0 && (s.lie != "last-wins" || e.At > last.at) {
		s.changes[done.Key] = append(s.changes[done.Key], change{done.Revision, wanted, e.At})
	}
}

func (s *store) watch(e entry, done *history.Event) {
	from, _ := done.Value.(history.Int)
	done.Value, done.Revision = history.ListOf(), uint64(len(s.log))
	for s.lie == "late" && done.Revision > 0 && s.log[done.Revision-1].At > e.At-lateness {
		done.Revision--
	}
	if s.lie == "mute" {
		done.Revision = 0
	}
	if from == 0 {
		return
	}
	var told []history.Value
	for _, c := range s.changes[done.Key] {
		if c.revision < uint64(from) || c.revision > done.Revision || s.lie == "skips" && c.revision%20 == 0 {
			continue
		}
		told = append(told, history.ListOf(history.Int(c.revision), c.value))
		if s.lie == "doubles" && c.revision%20 == 0 {
			told = append(told, told[len(told)-1])
		}
	}
	if n := len(told); s.lie == "reorders" && n > 1 {
		told[n-1], told[n-2] = told[n-2], told[n-1]
	}
	done.Value, done.Revision = history.ListOf(told...), max(done.Revision, uint64(from)-1)
}

// expires is when a lease ends whose holder gave a sign now.
func (s *store) expires(now time.Duration) time.Duration {
	switch s.lie {
	case "hurries":
		return now + 30*time.Millisecond
	case "lingers":
		return now + lingering
	case "clings":
		return now + time.Hour
	}
	return now + leaseTime
}

func (s *store) lock(e entry, done *history.Event) {
	l := s.leases[done.Key]
	held := e.At < l.until
	switch {
	case done.F == history.Acquire && held, done.F == history.Release && (!held || l.value != done.Value):
		done.Type, done.Error = history.Fail, "held by another"
	case done.F == history.Release:
		if s.lie != "keeps" {
			delete(s.leases, done.Key)
		}
	default:
		done.Value = history.Int(len(s.log))
		if s.times() > 0 {
			s.leases[done.Key] = lease{done.Value, s.expires(e.At)}
		}
	}
}

func (s *store) session(e entry, done *history.Event) {
	l, known := s.leases[done.Key]
	switch lives := e.At < l.until; {
	case done.F == history.Read:
		if done.Value = nil; lives {
			done.Value = l.value
		}
	case known && !lives:
		done.Type, done.Error = history.Fail, "the session has ended"
	case done.F == history.Write:
		if s.times() > 0 {
			s.leases[done.Key] = lease{done.Value, s.expires(e.At)}
		}
	case s.lie != "keeps":
		s.leases[done.Key] = lease{}
	}
}

// transact does what a transaction asks for. Its searches come first.
func (s *store) transact(asked history.Value) history.Value {
	list, _ := asked.(history.List)
	all := list.Elements()
	var others []history.Value
	var places []int // of these
	for i, op := range all {
		if searches(op) {
			parts := op.(history.List).Elements()
			all[i] = history.ListOf(parts[0], parts[1], s.search(parts[1]))
		} else {
			others, places = append(others, op), append(places, i)
		}
	}
	found, _ := s.carryOut(history.ListOf(others...)).(history.List)
	for i, op := range found.Elements() {
		all[places[i]] = op
	}
	return history.ListOf(all...)
}

// search finds all keys that begin with a text, each with what it holds.
func (s *store) search(text history.Value) history.Value {
	begins, _ := text.(history.Text)
	var reads, found []history.Value
	for _, key := range slices.Sorted(maps.Keys(s.kept)) {
		if strings.HasPrefix(key, string(begins)) {
			reads = append(reads, workload.ReadOf(key))
		}
	}
	if len(reads) > 0 && s.rarely("overlooks") {
		reads = reads[1:]
	}
	held, _ := s.carryOut(history.ListOf(reads...)).(history.List)
	for _, op := range held.Elements() {
		read, _ := op.(history.List)
		found = append(found, history.ListOf(read.Elements()[1:]...))
	}
	return history.ListOf(found...)
}

func (s *store) carryOut(asked history.Value) history.Value {
	t, err := workload.NewTransaction(asked)
	if err != nil {
		return nil
	}
	var found history.Value
	for range max(1, s.times()) {
		for _, key := range t.Keys {
			t.Held[key] = s.kept[key]
		}
		now, write := t.Do()
		if found == nil {
			found = now
		}
		for i, key := range t.Keys {
			value, writes := write[key]
			switch {
			case !writes || s.rarely("drops"):
			case s.lie == "halves" && i > 0: // the next request still finds what was there
				before := s.rest
				s.rest = func() {
					if before != nil {
						before()
					}
					s.kept[key] = value
				}
			default:
				s.kept[key] = value
			}
		}
	}
	return found
}
