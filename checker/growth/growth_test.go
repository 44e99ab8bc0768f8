package growth

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A shape returns a value in MiB or seconds, at a fraction x of a soak.
type shape func(x float64, rng *rand.Rand) float64

// sawtooth rises from 0 to 1 and falls back, so many times.
func sawtooth(x, teeth, phase float64) float64 { return math.Mod(x*teeth+phase, 1) }

// detections returns for how many of 100 seeds Detect finds a trend.
func detections(metric Metric, samples int, of func(rng *rand.Rand) shape) (n int) {
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 1))
		value, s := of(rng), Series{}
		for i := range samples {
			v := value(float64(i)/float64(samples), rng)
			if metric.IsSize() {
				v *= mib
			}
			s.Add(time.Duration(i)*time.Second, v)
		}
		if _, ok := detect(s, metrics[metric].rule); ok {
			n++
		}
	}
	return n
}

// Each case has a random parameter p from 0 to 1.
func TestDetect(t *testing.T) {
	for name, c := range map[string]struct {
		metric Metric
		trend  bool
		value  func(x, p float64, rng *rand.Rand) float64
	}{
		"noise": {Memory, false, func(_, _ float64, r *rand.Rand) float64 { return 100 + 80*r.Float64() }},
		"a step": {Memory, false, func(x, p float64, r *rand.Rand) float64 {
			return 100 + 200*math.Ceil(x-p) + 5*r.Float64()
		}},
		"a cache that fills": {Memory, false, func(x, p float64, r *rand.Rand) float64 {
			return 500*(1-math.Exp(-x/(0.05+0.25*p))) + 5*r.Float64()
		}},
		"a heap that reaches its limit": {Memory, false, func(x, p float64, r *rand.Rand) float64 {
			return 1000*min(x, 0.55*p) + 5*r.Float64()
		}},
		"compaction": {Data, false, func(x, p float64, _ *rand.Rand) float64 {
			return 10 + 64*sawtooth(x, 1.2+20*p*p, math.Mod(97*p, 1))
		}},
		"a slight rise": {Memory, false, func(x, _ float64, _ *rand.Rand) float64 { return 100 + 10*x }},
		"elections that sometimes split": {Failover, false, func(_, _ float64, r *rand.Rand) float64 {
			return 0.3 + 0.6*r.ExpFloat64()
		}},
		"starts that are held up": {Start, false, func(_, _ float64, r *rand.Rand) float64 {
			return 0.5 + 3*float64(r.IntN(2))*r.ExpFloat64()
		}},
		"a busy period": {Latency, false, func(x, p float64, r *rand.Rand) float64 {
			return 0.002 + 0.05*r.Float64()*max(0, 1-10*math.Abs(x-p))
		}},

		"a leak": {Memory, true, func(x, _ float64, r *rand.Rand) float64 { return 100 + 200*x + 20*r.Float64() }},
		"a leak after a warm-up": {Memory, true, func(x, _ float64, r *rand.Rand) float64 {
			return 300*(1-math.Exp(-x/0.04)) + 200*x + 10*r.Float64()
		}},
		"a leak that begins late": {Memory, true, func(x, p float64, r *rand.Rand) float64 {
			return 100 + 400*max(0, x-p/2) + 10*r.Float64()
		}},
		"a leak under garbage collection": {Memory, true, func(x, p float64, _ *rand.Rand) float64 {
			return (50 + 400*x) * (1 + sawtooth(x, 30, p)/2)
		}},
		"a start that gets slower": {Start, true, func(x, _ float64, r *rand.Rand) float64 {
			return 0.2 + 4*x + 0.1*r.ExpFloat64()
		}},
		"a start that gets slower while the writes get fewer": {Start, true, func(x, _ float64, r *rand.Rand) float64 {
			return 0.2 + 6*(1-math.Exp(-2*x)) + 0.1*r.ExpFloat64()
		}},
		"a start that gets slower, and is often held up": {Start, true, func(x, _ float64, r *rand.Rand) float64 {
			return 0.5 + 4*x + 3*float64(r.IntN(3)/2)*r.ExpFloat64()
		}},
	} {
		for _, samples := range []int{100, 600} {
			t.Run(fmt.Sprint(name, "/", samples), func(t *testing.T) {
				found := detections(c.metric, samples, func(rng *rand.Rand) shape {
					p := rng.Float64()
					return func(x float64, rng *rand.Rand) float64 { return c.value(x, p, rng) }
				})
				require.Equal(t, map[bool]int{true: 100}[c.trend], found)
			})
		}
	}
}

// watch returns a Monitor that has seen three nodes for ten minutes. Each restarts after lasts seconds, and memory
// returns its size in MiB.
func watch(lasts int, memory func(node, now, age int) float64) *Monitor {
	m := NewMonitor(Log{})
	for now := range 600 {
		var running []Process
		for node := range 3 {
			age := min(now, (now+node*lasts/3)%lasts)
			running = append(running, Process{Node: fmt.Sprint("n", node+1), Began: time.Duration(now-age) * time.Second,
				Use: map[Metric]float64{Memory: memory(node, now, age) * mib}})
		}
		m.Observe(time.Duration(now)*time.Second, running)
	}
	return m
}

func sentences(m *Monitor) (all []string) {
	for _, t := range m.Log().Trends {
		all = append(all, t.String())
	}
	return all
}

func TestGrowthWithinAProcessDiffersFromGrowthAcrossRestarts(t *testing.T) {
	warmUp := func(age int) float64 { return 200 * (1 - math.Exp(-float64(age)/4)) }
	require.Empty(t, sentences(watch(30, func(_, _, age int) float64 { return warmUp(age) })))

	leaks := func(_, _, age int) float64 { return 20 + 8*float64(age) }
	require.Equal(t, []string{"node memory grew by 480 MiB a minute within one process of n1, from 68 MiB to 212 MiB in 18.0s"},
		sentences(watch(30, leaks)))

	loadsMore := sentences(watch(30, func(_, now, age int) float64 { return warmUp(age) + float64(now-age)/2 }))
	require.Len(t, loadsMore, 1)
	require.Contains(t, loadsMore[0], "30 MiB a minute across restarts")

	onlyOne := sentences(watch(6000, func(node, now, _ int) float64 { return 50 + float64(node/2*now) }))
	require.Len(t, onlyOne, 1)
	require.Contains(t, onlyOne[0], "within one process of n3")
}

func TestFrequentRestartsAreReported(t *testing.T) {
	constant := func(_, _, _ int) float64 { return 1 }
	require.True(t, watch(30, constant).Log().HasOnlyYoungProcesses())
	require.False(t, watch(300, constant).Log().HasOnlyYoungProcesses())
	require.False(t, Log{}.HasOnlyYoungProcesses())
}

func TestDataThatTheWorkloadAddsIsNoTrend(t *testing.T) {
	for added, trends := range map[float64]int{150 * mib: 0, 100 * mib: 1} {
		m := NewMonitor(Log{})
		for now := range 600 {
			m.Add(Data, time.Duration(now)*time.Second, float64(now)*mib)
		}
		m.Workload(added, 10*time.Minute)
		require.Len(t, m.Log().Trends, trends)
	}
}

func TestOnlyADeclaredLimitIsExceeded(t *testing.T) {
	trend := Trend{Metric: Files, From: 10, To: 110, Excess: 100}
	for want, limits := range map[bool]Limits{true: {"files": 99}, false: {"files": 100, "threads": 1}} {
		_, exceeds := trend.Exceeds(limits)
		require.Equal(t, want, exceeds)
	}
	_, exceeds := trend.Exceeds(nil)
	require.False(t, exceeds)
}

// Catches a resumed soak that forgets a trend, or that joins two clusters into one.
func TestANewClusterKeepsTheLogButNotTheSeries(t *testing.T) {
	first := watch(30, func(_, _, age int) float64 { return 8 * float64(age) }).Log()
	log := first
	for cluster := range 5 {
		m := NewMonitor(log)
		for now := range 100 {
			m.Add(Data, time.Duration(100*cluster+now)*time.Second, float64(cluster)*100*mib)
		}
		log = m.Log()
	}
	require.Equal(t, first.Trends, log.Trends)
	require.LessOrEqual(t, len(log.Series[Data].Buckets), maxBuckets)
	require.Zero(t, log.Series[Data].Buckets[0].At)
}

func TestAHeldResourceWithoutALimitLeaks(t *testing.T) {
	trend := func(m Metric, excess float64) Trend { return Trend{Metric: m, Excess: excess} }
	log := Log{Trends: []Trend{trend(Memory, 20*mib), trend(Memory, 50*mib), trend(Files, 99), trend(Processes, 20),
		trend(Data, mib), trend(Latency, 1), trend(Coup, 99*mib)}}
	var lines []string
	for _, leak := range log.Leaks(Limits{"files": 100}) {
		lines = append(lines, leak.Allowance())
	}
	require.Equal(t, []string{`memory = "100MiB"`, "processes = 40"}, lines)
}

func TestALimitNeedsMeasurements(t *testing.T) {
	m := watch(6000, func(_, _, _ int) float64 { return 1 })
	for now := range 100 {
		m.Add(Data, time.Duration(now)*time.Second, mib) // then it became unreadable
		m.Add(Start, time.Duration(now)*time.Second, 1)
	}
	m.Add(Failover, 599*time.Second, 1)
	limits := Limits{"memory": 1, "files": 1, "data": 1, "failover": 1, "start": 1}
	require.Equal(t, []Metric{Files, Data, Failover}, m.Log().Unchecked(limits))
}
