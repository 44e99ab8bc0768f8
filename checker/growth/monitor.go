package growth

import (
	"cmp"
	"slices"
	"time"
)

// A Log is what a soak stores about growth.
type Log struct {
	// Series holds the whole soak. For the resources of nodes, each value is that of the largest node.
	Series map[Metric]Series `json:"series,omitempty"`
	Trends []Trend           `json:"trends,omitempty"`
	Limits Limits            `json:"limits,omitempty"` // empty while the cluster may be warming up
	// Oldest is the greatest age that a process of a node has reached, or 0 if none was measured.
	Oldest time.Duration `json:"oldest_ns,omitempty"`
}

// HasOnlyYoungProcesses reports whether restarts have been too frequent for a slow leak to show within a process.
func (l Log) HasOnlyYoungProcesses() bool { return l.Oldest > 0 && l.Oldest < longLife }

// Truncate removes the measurements from a time on.
func (l Log) Truncate(end time.Duration) {
	for metric, s := range l.Series {
		s.Truncate(end)
		l.Series[metric] = s
	}
}

// A Process is one observation of the processes of a node.
type Process struct {
	Node  string
	Began time.Duration // tells the starts of a node apart
	Use   map[Metric]float64
}

// A life holds the measurements of a node from one start to its exit, by the time since that start.
type life struct {
	node       string
	began, age time.Duration
	series     map[Metric]Series
}

// A Monitor finds the trends of one cluster. All times are those of its soak.
type Monitor struct {
	log Log // its trends are those of earlier clusters
	// cluster has this cluster's part of each series. For a held resource, it has one value from each start instead,
	// so that the age of a process plays no part.
	cluster map[Metric]Series
	living  map[string]*life
	longest []*life // that have ended, longest first

	added  float64 // see Workload
	loaded time.Duration
}

const (
	// settled is the age at which processes are compared across restarts.
	settled = 3 * time.Second
	// keptLives is how many ended processes a Monitor remembers.
	keptLives = 8
	// longLife is the age from which the trend of a single process counts.
	longLife = 2 * time.Minute
	// Live data may take so many times its size: as a state, a snapshot and a log of that size, each beside garbage.
	diskFactor, memoryFactor = 5, 6
)

// NewMonitor returns the Monitor of a new cluster. earlier is the log of the soak so far.
func NewMonitor(earlier Log) *Monitor {
	m := &Monitor{log: earlier, cluster: map[Metric]Series{}, living: map[string]*life{}}
	m.log.Series = clone(earlier.Series)
	return m
}

func clone(all map[Metric]Series) map[Metric]Series {
	copied := map[Metric]Series{}
	for metric, s := range all {
		copied[metric] = Series{s.Width, slices.Clone(s.Buckets)}
	}
	return copied
}

func add(all map[Metric]Series, metric Metric, at time.Duration, value float64) {
	s := all[metric]
	s.Add(at, value)
	all[metric] = s
}

// Add adds a value of a metric that belongs to no single process.
func (m *Monitor) Add(metric Metric, at time.Duration, value float64) {
	add(m.log.Series, metric, at, value)
	add(m.cluster, metric, at, value)
}

// Workload records that clients have added so many bytes of live data, in a period of that length.
func (m *Monitor) Workload(bytes float64, period time.Duration) {
	m.added += bytes
	m.loaded += period
}

// Observe adds the nodes that run at a time. It returns those whose start is new to it.
func (m *Monitor) Observe(at time.Duration, running []Process) (started []Process) {
	largest, living := map[Metric]float64{}, map[string]*life{}
	for _, p := range running {
		l := m.living[p.Node]
		if l == nil || l.began != p.Began {
			l = &life{node: p.Node, began: p.Began, series: map[Metric]Series{}}
			started = append(started, p)
		}
		age := at - p.Began
		for metric, value := range p.Use {
			add(l.series, metric, age, value)
			if l.age < settled && age >= settled && age < 3*settled {
				add(m.cluster, metric, at, value)
			}
			largest[metric] = max(largest[metric], value)
		}
		l.age, living[p.Node] = age, l
		m.log.Oldest = max(m.log.Oldest, age)
	}
	for metric, value := range largest {
		add(m.log.Series, metric, at, value)
	}
	for node, l := range m.living {
		if living[node] != l {
			m.longest = append(m.longest, l)
		}
	}
	slices.SortFunc(m.longest, longestFirst)
	m.longest, m.living = m.longest[:min(len(m.longest), keptLives)], living
	return started
}

func longestFirst(a, b *life) int {
	return cmp.Or(cmp.Compare(b.age, a.age), cmp.Compare(a.node, b.node), cmp.Compare(a.began, b.began))
}

// Log returns a copy of the measurements, with the trends so far and without limits.
func (m *Monitor) Log() Log {
	trends := slices.Clone(m.log.Trends)
	keep := func(t Trend) { // once for all clusters
		i := slices.IndexFunc(trends, func(o Trend) bool { return o.Metric == t.Metric && (o.Node == "") == (t.Node == "") })
		if i < 0 {
			trends = append(trends, t)
		} else if t.Excess > trends[i].Excess {
			trends[i] = t
		}
	}
	for _, metric := range Metrics {
		rule := m.rule(metric)
		if metric.IsHeld() {
			if t, ok := m.withinProcess(metric, rule); ok {
				keep(t)
			}
			rule.Noisy = true // a new member has no data yet
		}
		if rise, ok := detect(m.cluster[metric], rule); ok {
			keep(Trend{Metric: metric, Rise: rise})
		}
	}
	return Log{Series: clone(m.log.Series), Trends: trends, Oldest: m.log.Oldest}
}

func (m *Monitor) rule(metric Metric) trendRule {
	rule := metrics[metric].rule
	if m.loaded > 0 && metric == Data {
		rule.Explained = diskFactor * m.added / m.loaded.Seconds()
	} else if m.loaded > 0 && metric == Memory {
		rule.Explained = memoryFactor * m.added / m.loaded.Seconds()
	}
	return rule
}

// withinProcess returns the largest trend among the processes that lived longest. A young process may only be warming
// up, so its trend counts only if no process is much older, and at least half of those of its age have one too.
func (m *Monitor) withinProcess(metric Metric, rule trendRule) (largest Trend, ok bool) {
	lives := slices.Clone(m.longest)
	for _, l := range m.living {
		lives = append(lives, l)
	}
	slices.SortFunc(lives, longestFirst)
	compared, rising := 0, 0
	for _, l := range lives {
		if l.age < lives[0].age/2 {
			break
		}
		compared++
		if rise, found := detect(l.series[metric], rule); found {
			rising++
			ok = ok || l.age >= longLife
			if rise.Excess > largest.Excess {
				largest = Trend{Metric: metric, Node: l.node, Rise: rise}
			}
		}
	}
	return largest, ok || rising > 0 && 2*rising >= compared
}
