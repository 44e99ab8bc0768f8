package soak

import (
	"context"
	"os"
	"slices"
	"sync"
	"time"

	"coup/checker/growth"
	"coup/cluster"
	"coup/cluster/footprint"
	"coup/internal/process"
	"coup/systems"
)

// Memory is the memory at the end of a window in bytes, as in footprint.Use. It is 0 if it could not be measured.
type Memory struct {
	Suite int64 `json:"suite"` // of coup, its helpers and the clients
	Node  int64 `json:"node"`  // of the largest node
}

// A meter measures a cluster and coup itself, beside the windows.
type meter struct {
	cluster  cluster.Cluster
	begun    time.Time     // the zero of the soak's times
	booted   time.Duration // when the machine started, as such a time
	versions bool          // the system keeps replaced values

	mu      sync.Mutex
	monitor *growth.Monitor
	latest  Memory
	started []growth.Process // since the last window ended
}

// A meter measures the nodes' files in every dataEvery-th round, since that costs more than the rest. If they are many,
// it also waits dataPause times as long as that took.
const dataEvery, dataPause = 4, 10

func newMeter(c cluster.Cluster, system systems.System, begun time.Time, earlier growth.Log) *meter {
	_, versions := system.(systems.VersionKeeper)
	return &meter{cluster: c, begun: begun, booted: time.Since(begun) - footprint.Uptime(), versions: versions,
		monitor: growth.NewMonitor(earlier)}
}

// run measures until ctx is done.
func (m *meter) run(ctx context.Context, window time.Duration) {
	interval := min(max(window/10, 200*time.Millisecond), time.Second)
	var dataDue time.Time
	for round := 0; process.Sleep(ctx, interval) == nil; round++ {
		begun := time.Now()
		data := round%dataEvery == 0 && begun.After(dataDue)
		m.measure(ctx, data)
		if data {
			dataDue = begun.Add(min(dataPause*time.Since(begun), window))
		}
	}
}

// locate returns the footprints of the nodes by ID, and the first processes of the nodes and services.
func (m *meter) locate(ctx context.Context, data bool) (nodes map[string]footprint.Node, roots map[int]bool) {
	c, can := m.cluster.(footprint.Cluster)
	if !can {
		return nil, nil
	}
	nodes, roots = map[string]footprint.Node{}, map[int]bool{}
	for _, node := range m.cluster.Nodes() {
		if found, err := c.Footprint(ctx, node.ID, data); err == nil { // it may have just been removed
			nodes[node.ID], roots[found.PID] = found, true
		}
	}
	for _, service := range cluster.TraitsOf(m.cluster).Services {
		if found, err := c.Footprint(ctx, service, false); err == nil {
			roots[found.PID] = true
		}
	}
	return nodes, roots
}

// measure takes one round of measurements.
func (m *meter) measure(ctx context.Context, data bool) {
	table := footprint.ReadTable() // first, so that no node in it can pass for a helper
	nodes, roots := m.locate(ctx, data)
	own := table.Below(os.Getpid(), roots)
	var running []growth.Process
	var sizes []int64
	var memory Memory
	for id, node := range nodes {
		sizes = append(sizes, node.Data)
		for _, helper := range node.Helpers {
			own = append(own, table.Below(helper, nil)...)
		}
		pids := table.Below(node.PID, nil)
		for _, other := range node.Others {
			pids = append(pids, table.Below(other, nil)...)
		}
		if node.Init && len(pids) > 0 {
			own, pids = append(own, pids[0]), pids[1:]
		}
		if use, ok := footprint.Measure(pids); ok {
			running = append(running, growth.Process{Node: id, Began: m.booted + table.Began(node.PID), Use: metricsOf(use)})
			memory.Node = max(memory.Node, use.Memory)
		}
	}
	slices.Sort(own)
	use, measured := footprint.Measure(slices.Compact(own))
	memory.Suite = use.Memory

	now := time.Since(m.begun)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.latest = memory
	m.started = append(m.started, m.monitor.Observe(now, running)...)
	if measured {
		m.monitor.Add(growth.Coup, now, float64(memory.Suite))
	}
	if len(sizes) > 0 && !slices.Contains(sizes, footprint.Unknown) {
		m.monitor.Add(growth.Data, now, float64(slices.Max(sizes)))
	}
}

func metricsOf(u footprint.Use) map[growth.Metric]float64 {
	all := map[growth.Metric]float64{growth.Memory: float64(u.Memory), growth.Threads: float64(u.Threads),
		growth.Processes: float64(u.Processes)}
	if u.Files != footprint.Unknown {
		all[growth.Files] = float64(u.Files)
	}
	return all
}
