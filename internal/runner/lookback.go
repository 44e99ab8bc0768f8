package runner

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/history"
	"coup/internal/report"
	"coup/workload"
)

// past remembers the data that earlier windows of a soak wrote, so that later windows can verify that it is still
// there. Each place is read again after one window, then after two, four, eight and so on, and every place is read at
// the end. A window therefore reads only a few of them, however long the soak lasts. If there are too many, thin drops
// some evenly, so that the remainder still spans the whole soak.
type past struct {
	Schema int          `json:"schema"` // 1
	Places []remembered `json:"places"`
}

type remembered struct {
	checker.Stored
	Looks int `json:"looks"` // how many times it has been read again
}

// mostRemembered limits the number of remembered reads and writes, to about 10 MB.
const mostRemembered = 20_000

// due returns the places to read again at the end of a window. For the last window, that is all of them.
func (p *past) due(window int, last bool) (due []checker.Stored) {
	for _, r := range p.Places {
		if last || r.Run+1<<r.Looks <= window {
			due = append(due, r.Stored)
		}
	}
	return due
}

// addWindow adds the results of a window's final reads, and updates the earlier places that the window read again. For
// the other places it counts the faults that they have been through since their last read.
func (p *past) addWindow(window int, back *lookBack, evidence checker.Evidence) {
	again := make(map[place]*checker.Look)
	for i := range evidence.Looks {
		again[placeOf(evidence.Looks[i].Again)] = &evidence.Looks[i]
	}
	for i := range p.Places {
		r := &p.Places[i]
		if look := again[placeOf(r.Read)]; look != nil {
			r.Looks, r.Read, r.Faults = r.Looks+1, look.Again, nil
			r.Read.Time += look.Clock
			continue
		}
		for _, f := range evidence.Faults {
			if f.Attempt == checker.Installed {
				if r.Faults == nil {
					r.Faults = make(map[string]int)
				}
				r.Faults[f.Name]++
			}
		}
	}
	for _, s := range checker.LeftBehind(back.read, evidence.Ops, window, back.clock) {
		p.Places = append(p.Places, remembered{Stored: s})
	}
	p.thin(mostRemembered)
}

// thin groups the places by how often they have been read, and drops every second place of the largest group until at
// most most reads and writes remain.
func (p *past) thin(most int) {
	for {
		size, sum := make(map[int]int), 0
		for _, r := range p.Places {
			n := 1 + len(r.Makers) + len(r.Open)
			size[r.Looks], sum = size[r.Looks]+n, sum+n
		}
		if sum <= most {
			return
		}
		largest, goes := 0, false
		for looks, n := range size {
			if n > size[largest] || n == size[largest] && looks > largest {
				largest = looks
			}
		}
		p.Places = slices.DeleteFunc(p.Places, func(r remembered) bool {
			goes = goes != (r.Looks == largest)
			return r.Looks == largest && goes
		})
	}
}

// filePast is the file that stores past, so that a soak that is resumed on the same nodes can still verify their data.
const filePast = "past.json"

// keepPast writes filePast if the nodes outlive the soak.
func (k *soaking) keepPast() error {
	if k.System == nil || k.System.Traits().Attached == nil {
		return nil
	}
	k.past.Schema = 1
	return report.WriteJSON(filepath.Join(k.report.Dir, filePast), k.past)
}

// recallPast reads the file that keepPast wrote. If a soak from an older version has no such file, it starts empty.
func (k *soaking) recallPast() error {
	path := filepath.Join(k.report.Dir, filePast)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || k.System == nil || k.System.Traits().Attached == nil {
		return nil // a fresh cluster holds no earlier data
	}
	if err == nil {
		err = json.Unmarshal(text, &k.past)
	}
	if err == nil && k.past.Schema != 1 {
		err = fmt.Errorf("it has schema %d; this program reads schema 1", k.past.Schema)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// lookBack connects one window of a soak to the earlier ones: it tells the run which data to read again, and receives
// the results of the run's own final reads.
type lookBack struct {
	begun time.Time        // start of the soak
	clock time.Duration    // soak time at which the run's clock was zero
	due   []checker.Stored // the places to read again
	read  []checker.Stored // the results of the final reads
}

// A place identifies the target of a read: a key, or the reads of a transaction.
type place struct {
	key  string
	asks history.Value
}

func placeOf(e history.Event) place {
	if e.F != history.Txn {
		return place{key: e.Key}
	}
	var asks []history.Value
	list, _ := e.Value.(history.List)
	for _, part := range list.Elements() {
		read, _ := part.(history.List)
		if three := read.Elements(); len(three) == 3 {
			asks = append(asks, history.ListOf(three[0], three[1], history.Absent{}))
		}
	}
	return place{asks: history.ListOf(asks...)}
}

// name returns the key under which the final reads refer to the place.
func (p place) name() string {
	if list, txn := p.asks.(history.List); txn {
		return list.String()
	}
	return p.key
}

// lastReads wraps the final reads and records the last result for each place.
type lastReads struct {
	workload.Final
	here  map[int]bool // by process: its current read is served by the node's local state
	found map[place]checker.Stored
}

// Next implements workload.Generator.
func (g *lastReads) Next(now time.Duration) workload.Next {
	next := g.Final.Next(now)
	if next.Kind == workload.Invoke {
		g.here[next.Op.Process] = next.Op.FollowerRead()
	}
	return next
}

// Completed implements workload.Generator.
func (g *lastReads) Completed(e history.Event) {
	if e.Type == history.OK && e.F != history.Watch && e.F != history.Generate { // neither reads stored data
		g.found[placeOf(e)] = checker.Stored{Read: e, Here: g.here[e.Process]}
	}
	g.Final.Completed(e)
}

// laterReads reads the data of earlier windows again. These reads are kept out of the run's history, because that
// history does not contain the writes that they observe.
type laterReads struct {
	workload.Final
	due   map[string]checker.Stored
	found func(checker.Look)
}

// Completed implements workload.Generator.
func (g *laterReads) Completed(e history.Event) {
	if s, known := g.due[placeOf(e).name()]; known && e.Type == history.OK {
		g.found(checker.Look{Stored: s, Again: e})
	}
	g.Final.Completed(e)
}

// readAll performs the final reads. In a window of a soak, it then reads the data of earlier windows again.
func (l *loop) readAll(load workload.Load) {
	if l.back == nil {
		l.finalReads("final reads", load.Final(l.finalOptions()))
		return
	}
	last := l.lastReads(load)
	if !l.finalReads("final reads", last) {
		return
	}
	for _, s := range last.found {
		l.back.read = append(l.back.read, s)
	}
	slices.SortFunc(l.back.read, func(a, b checker.Stored) int {
		return cmp.Or(cmp.Compare(a.Read.Time, b.Read.Time), cmp.Compare(a.Read.Process, b.Read.Process))
	})
	if len(l.back.due) > 0 {
		l.finalReads("read earlier windows again", l.laterReads(l.back.due, func(look checker.Look) {
			look.Clock = l.back.clock
			if err := l.recorder.Look(look); err != nil {
				l.problem("The reads of earlier windows could not be recorded: %v.", err)
			}
		}))
	}
}

func (l *loop) finalOptions() workload.FinalReadOptions {
	return workload.FinalReadOptions{Seed: l.options.Seed, Nodes: l.nodes, Concurrency: l.options.Concurrency,
		Until: workload.Never, Alone: l.worked.before.Alone()}
}

func (l *loop) lastReads(load workload.Load) *lastReads {
	return &lastReads{load.Final(l.finalOptions()), make(map[int]bool), make(map[place]checker.Stored)}
}

// laterReads returns a generator that reads the due places in the same way as the final reads that first observed them.
func (l *loop) laterReads(due []checker.Stored, found func(checker.Look)) *laterReads {
	o := l.finalOptions()
	o.F, o.Everywhere, o.FirstProcess = due[0].Read.F, due[0].Here, l.unused
	o.Values = make(map[string]history.Value)
	named := make(map[string]checker.Stored)
	for _, s := range due {
		p := placeOf(s.Read)
		named[p.name()], o.Values[p.name()] = s, p.asks
		o.Keys = append(o.Keys, p.name())
	}
	if l.options.Mix == FullMix && l.workload.Name() == workload.Default {
		return &laterReads{workload.NewReplicaReads(o, nil), named, found}
	}
	return &laterReads{workload.NewFinalReads(o), named, found}
}
