package soak

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/model"
	"coup/checker/record"
	"coup/history"
	"coup/internal/plaintext"
	"coup/internal/results/migrate"
	"coup/internal/results/rundir"
)

// past remembers the data that earlier windows of a soak wrote, so that later windows can verify that it is still
// there. Each place is read again after one window, then after two, four, eight and so on, and every place is read at
// the end. A window therefore reads only a few of them, however long the soak lasts. If there are too many, thin drops
// some evenly, so that the remainder still spans the whole soak.
type past struct {
	Schema int          `json:"schema"`
	Places []remembered `json:"places"`
	// Thinned is true if places have been dropped.
	Thinned   bool     `json:"thinned,omitempty"`
	Generated idMemory `json:"generated,omitzero"`
}

type remembered struct {
	record.Stored
	Looks int `json:"looks"` // how many times it has been read again
}

// maxRemembered limits the number of remembered reads and writes, to about 10 MB.
const maxRemembered = 20_000

// due returns the places to read again at the end of a window. For the last window, that is all of them.
func (p *past) due(window int, last bool) (due []record.Stored) {
	for _, r := range p.Places {
		if last || r.Run+1<<r.Looks <= window {
			due = append(due, r.Stored)
		}
	}
	return due
}

// addWindow adds the results of a window's final reads, and updates the earlier places that the window read again. For
// the other places it counts the faults that they have been through since their last read.
func (p *past) addWindow(window int, back *rereader, evidence record.Evidence) {
	again := make(map[place]*record.Look)
	for i := range evidence.Looks {
		again[placeOf(evidence.Looks[i].Again)] = &evidence.Looks[i]
	}
	for i := range p.Places {
		r := &p.Places[i]
		r.Writes, r.Exposed = nil, false // a loss can reach back only into the previous window
		if look := again[placeOf(r.Read)]; look != nil {
			r.Looks, r.Read, r.Faults = r.Looks+1, look.Again, nil
			r.Read.Time += look.Clock
			if look.Again.F == history.Dequeue { // the element must not come out again
				r.Open = slices.DeleteFunc(r.Open, func(e history.Event) bool { return e.Value == look.Again.Value })
			}
			continue
		}
		for _, f := range evidence.Faults {
			if f.Attempt == record.Installed {
				if r.Faults == nil {
					r.Faults = make(map[string]int)
				}
				r.Faults[f.Name]++
			}
		}
	}
	for _, s := range model.LeftBehind(back.read, evidence.Ops, window, back.clock) {
		p.Places = append(p.Places, remembered{Stored: s})
	}
	p.thin(maxRemembered)
}

// annotate prepares the places of the latest window for a loss that the guarantee allows.
func (p *past) annotate(window int, evidence record.Evidence, o checker.Options, clock time.Duration) {
	var own []*record.Stored
	for i := range p.Places {
		if r := &p.Places[i]; r.Run == window {
			own = append(own, &r.Stored)
		}
	}
	checker.AnnotateWrites(own, evidence, o, clock)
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
		p.Thinned = true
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

// dataOutlives reports whether a resumed soak finds the data of its earlier windows. On endpoints, coup removes it.
func (s Soak) dataOutlives() bool {
	return s.System != nil && s.System.Traits().Preexisting() && s.System.Traits().Endpoints() == nil
}

// savePast writes filePast if the nodes outlive the soak.
func (k *soaking) savePast() error {
	if !k.dataOutlives() {
		return nil
	}
	k.past.Schema = migrate.SoakPast(k.Options.System).Version
	return rundir.WriteState(filepath.Join(k.report.Dir, filePast), k.past)
}

// loadPast reads the file that savePast wrote. If there is no such file, it starts empty.
func (k *soaking) loadPast() error {
	path := filepath.Join(k.report.Dir, filePast)
	text, err := plaintext.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || !k.dataOutlives() {
		return nil // a fresh cluster holds no earlier data
	}
	if err == nil {
		err = plaintext.RewordJSON(json.Unmarshal(text, migrate.SoakPast(k.Options.System).Into(&k.past)))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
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
