package growth

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"coup/internal/format"
)

// Name is the checker that reports a trend above its limit.
const Name = "growth"

// A Metric is something that a soak measures. Its value is stored, and is the key of its limit in a system file.
type Metric string

// The metrics. Sizes are in bytes, and times in seconds.
const (
	Memory    Metric = "memory"    // the anonymous and shared memory of a node's processes, resident or swapped
	Files     Metric = "files"     // their open file descriptors
	Threads   Metric = "threads"   // their threads
	Processes Metric = "processes" // their number, including zombies
	Data      Metric = "data"      // the size of a node's files
	Failover  Metric = "failover"  // from the exit or kill of a leader until clients are served
	Start     Metric = "start"     // from the start of a node's process until it responds
	Latency   Metric = "latency"   // the median of the successful operations
	Coup      Metric = "coup"      // like Memory, for coup, its helpers and the clients
)

// Metrics lists all metrics, in the order of reports.
var Metrics = []Metric{Memory, Files, Threads, Processes, Data, Failover, Start, Latency, Coup}

const mib = 1 << 20

var metrics = map[Metric]struct {
	name string
	rule trendRule
}{
	Memory:    {"node memory", trendRule{Least: 16 * mib, Share: 0.1}},
	Files:     {"open file count", trendRule{Least: 16, Share: 0.1}},
	Threads:   {"thread count", trendRule{Least: 16, Share: 0.1}},
	Processes: {"process count", trendRule{Least: 16, Share: 0.1}},
	Data:      {"data size", trendRule{Least: mib / 2, Share: 0.1}},
	Failover:  {"failover time", trendRule{Least: 0.5, Share: 0.5, Noisy: true}},
	Start:     {"start time", trendRule{Least: 0.3, Share: 0.5, Noisy: true, Delayed: true}},
	Latency:   {"latency", trendRule{Least: 0.01, Share: 1, Noisy: true}},
	Coup:      {"coup memory", trendRule{Least: 32 * mib, Share: 0.1}},
}

// Name returns the metric's name in reports.
func (m Metric) Name() string { return metrics[m].name }

// IsHeld reports whether the metric is a resource that a node's processes hold, so that a restart resets it.
func (m Metric) IsHeld() bool { return m == Memory || m == Files || m == Threads || m == Processes }

// IsSize reports whether the metric is in bytes.
func (m Metric) IsSize() bool { return m == Memory || m == Data || m == Coup }

// IsTime reports whether the metric is in seconds.
func (m Metric) IsTime() bool { return m == Failover || m == Start || m == Latency }

// Format returns a value with its unit.
func (m Metric) Format(value float64) string {
	switch {
	case m.IsTime():
		return format.Latency(time.Duration(value * float64(time.Second)))
	case !m.IsSize():
		return rounded(value)
	case value < mib:
		return rounded(value/(1<<10)) + " KiB"
	}
	return rounded(value/mib) + " MiB"
}

func rounded(value float64) string {
	if value < 10 {
		return strconv.FormatFloat(math.Round(10*value)/10, 'f', -1, 64)
	}
	return format.Count(int(math.Round(value)))
}

// A Trend is a metric that kept growing.
type Trend struct {
	Metric Metric `json:"metric"`
	// Node is the node in one of whose processes it grew. It is empty if the growth is that of the cluster.
	Node string `json:"node,omitempty"`
	Rise
}

// String returns a sentence about the trend.
func (t Trend) String() string {
	m, where := t.Metric, ""
	switch {
	case t.Node != "":
		where = " within one process of " + t.Node
	case m.IsHeld():
		where = " across restarts"
	}
	rate := m.Format(t.Rate()*60) + " a minute"
	if t.Over > 20*time.Minute {
		rate = m.Format(t.Rate()*3600) + " an hour"
	}
	return fmt.Sprintf("%s grew by %s%s, from %s to %s in %s", m.Name(), rate, where, m.Format(t.From), m.Format(t.To),
		format.Time(t.Over))
}

// Limits holds, by metric, how much a trend may add before it fails a soak.
type Limits map[string]float64

// Exceeds returns the limit that the trend has exceeded, if any.
func (t Trend) Exceeds(limits Limits) (limit float64, ok bool) {
	limit, ok = limits[string(t.Metric)]
	return limit, ok && t.Excess > limit
}
