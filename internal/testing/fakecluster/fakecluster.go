// Package fakecluster provides an in-memory cluster for testing faults.
package fakecluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/cluster"
)

// A Cluster is an in-memory cluster. Its probes and process states are always accurate. Its other methods can be made
// to fail, or to report success without doing anything.
type Cluster struct {
	Present []cluster.Node

	Mu        sync.Mutex
	Cuts      map[cluster.Link]bool
	Processes map[string]cluster.ProcessState
	PIDs      int
	Bad       map[cluster.Link][]cluster.Degradation
	dice      *rand.Rand
	// Pretends lists the actions that report success but do nothing: any of "cut", "restore", "kill", "restart",
	// "pause", "resume", "degrade" and "repair".
	Pretends []string
	Fails    []string // actions that return an error
	Asked    []string // the actions requested so far

	Gone    string // a node that cannot be restarted
	Virtual bool
	others  int // calls from goroutines other than the one that called New
	maker   string
}

// goroutine returns an identifier of the calling goroutine.
func goroutine() string {
	var b [64]byte
	name, _, _ := strings.Cut(string(b[:runtime.Stack(b[:], false)]), " [")
	return name
}

// Callers describes the goroutines that have called the cluster.
func (f *Cluster) Callers() []string {
	if f.others == 0 {
		return []string{"the test's"}
	}
	return []string{"the test's", fmt.Sprint(f.others, " others")}
}

func (f *Cluster) called() {
	if goroutine() != f.maker {
		f.others++
	}
}

func (f *Cluster) Sequential() bool { return f.Virtual }

// New returns a cluster of running nodes.
func New(nodes int) *Cluster {
	f := &Cluster{Cuts: map[cluster.Link]bool{}, Processes: map[string]cluster.ProcessState{}, maker: goroutine()}
	f.Bad, f.dice = map[cluster.Link][]cluster.Degradation{}, rand.New(rand.NewPCG(99, 0))
	for i := range nodes {
		id := fmt.Sprintf("n%d", i+1)
		f.Present = append(f.Present, cluster.Node{ID: id})
		f.PIDs++
		f.Processes[id] = cluster.ProcessState{State: "running", PID: f.PIDs}
	}
	return f
}

func (f *Cluster) Environment() string                 { return "fake" }
func (f *Cluster) Nodes() []cluster.Node               { return f.Present }
func (f *Cluster) Collect(context.Context, bool) error { return nil }
func (f *Cluster) Close(context.Context) error         { return nil }

func (f *Cluster) Do(what string, change func()) error {
	f.Mu.Lock()
	defer f.Mu.Unlock()
	f.called()
	f.Asked = append(f.Asked, what)
	if slices.Contains(f.Fails, what) {
		return errors.New(what + " failed")
	}
	if !slices.Contains(f.Pretends, what) {
		change()
	}
	return nil
}

func (f *Cluster) Set(node, state string) func() {
	return func() {
		pid := f.Processes[node].PID
		switch {
		case state == "dead":
			pid = 0
		case f.Processes[node].State == "dead":
			f.PIDs++
			pid = f.PIDs
		}
		f.Processes[node] = cluster.ProcessState{State: state, PID: pid}
	}
}

func (f *Cluster) Kill(_ context.Context, node string) error {
	return f.Do("kill", f.Set(node, "dead"))
}
func (f *Cluster) Lost(node string) bool { return f.Gone == node }
func (f *Cluster) Restart(_ context.Context, node string) error {
	if f.Lost(node) {
		return errors.New("its disk is gone")
	}
	return f.Do("restart", f.Set(node, "running"))
}
func (f *Cluster) Pause(_ context.Context, node string) error {
	return f.Do("pause", f.Set(node, "paused"))
}
func (f *Cluster) Resume(_ context.Context, node string) error {
	return f.Do("resume", f.Set(node, "running"))
}

func (f *Cluster) Process(_ context.Context, node string) (cluster.ProcessState, error) {
	f.Mu.Lock()
	defer f.Mu.Unlock()
	f.called()
	return f.Processes[node], nil
}

func (f *Cluster) Cut(_ context.Context, links []cluster.Link) error {
	return f.Do("cut", func() {
		for _, l := range links {
			f.Cuts[l] = true
		}
	})
}

func (f *Cluster) Restore(_ context.Context, links []cluster.Link) error {
	return f.Do("restore", func() {
		for _, l := range links {
			delete(f.Cuts, l)
		}
	})
}

func (f *Cluster) Probe(_ context.Context, links []cluster.Link) ([]cluster.Probe, error) {
	f.Mu.Lock()
	defer f.Mu.Unlock()
	f.called()
	var probes []cluster.Probe
	for _, l := range links {
		p := cluster.Probe{Link: l, Sent: 5, Received: 5}
		if f.Cuts[l] {
			p.Received = 0
		}
		probes = append(probes, p)
	}
	return probes, nil
}

func (f *Cluster) Degrades(context.Context, cluster.Disturbance) error { return nil }

func (f *Cluster) Degrade(_ context.Context, links []cluster.Link, d cluster.Degradation) error {
	return f.Do("degrade", func() {
		for _, l := range links {
			f.Bad[l] = append(f.Bad[l], d)
		}
	})
}

func (f *Cluster) Repair(_ context.Context, links []cluster.Link, kind cluster.Disturbance) error {
	return f.Do("repair", func() {
		for _, l := range links {
			f.Bad[l] = slices.DeleteFunc(f.Bad[l], func(d cluster.Degradation) bool { return d.Kind == kind })
			if len(f.Bad[l]) == 0 {
				delete(f.Bad, l)
			}
		}
	})
}

func (f *Cluster) Measure(_ context.Context, links []cluster.Link, _ cluster.Disturbance,
	datagrams int) (all []cluster.Measurement, _ error) {
	f.Mu.Lock()
	defer f.Mu.Unlock()
	f.called()
	for _, l := range links {
		m := cluster.Measurement{Link: l, Sent: datagrams, Took: time.Second, Standing: cluster.Carries,
			Fresh: cluster.Carries}
		passed := 0
		for range datagrams {
			lost := false
			for _, d := range f.Bad[l] {
				hit := f.dice.Float64() < d.Share
				switch d.Kind {
				case cluster.Loss:
					lost = lost || hit
				case cluster.Corrupt:
					if lost = lost || hit; hit {
						m.Damaged++
					}
				case cluster.Duplicate:
					if hit {
						m.Twice++
					}
				case cluster.Reorder:
					if hit {
						m.Late++
					}
				case cluster.Limit:
					passed++
					lost = passed > cluster.Burst(d.Rate)+d.Rate
				}
			}
			if !lost {
				m.Received++
			}
		}
		for _, d := range f.Bad[l] {
			switch d.Kind {
			case cluster.Delay:
				m.Delay = d.Delay
			case cluster.Silence:
				m.Standing, m.Fresh = cluster.Silent, cluster.Refused
			case cluster.Refuse:
				m.Fresh = cluster.Refused
			}
		}
		all = append(all, m)
	}
	return all, nil
}

// Whole reports whether every node is running and every link is intact.
func (f *Cluster) Whole() bool {
	for _, p := range f.Processes {
		if p.State != "running" {
			return false
		}
	}
	return len(f.Cuts) == 0 && len(f.Bad) == 0
}
