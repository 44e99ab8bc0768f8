package search

import (
	"errors"
	"time"

	"coup/cluster"
	"coup/internal/machine"
	"coup/internal/run/runner"
	"coup/nemesis/reconfig"
)

const (
	// measuredTime is the end of the warm-up that is measured. Clients may still be starting before that.
	measuredTime = 400 * time.Millisecond
	// usageEvery is how often a cluster reports its usage under faults.
	usageEvery = 2 * time.Second
	// usageFrom is how long a cluster must have been under faults for that usage to replace the estimate.
	usageFrom = 4 * time.Second
	// usagePeriod is the time over which that usage is averaged. Random scripts cost less than the opening before them.
	usagePeriod = 10 * time.Second
)

// A measurer is an Observer that receives the CPU and memory usage of a cluster.
type measurer interface {
	Measured(Measurement)
	// Used reports the recent CPU usage under faults, and the current memory.
	Used(Usage)
}

// A meter measures a cluster from within its own process.
type meter struct {
	to      measurer
	leads   bool // it owes a Measurement
	cluster cluster.Cluster
	status  runner.Progress // the latest

	began   sample    // before the environment started the nodes
	started time.Time // when it had done so
	formed  sample    // when they had a leader, or when a search began to start them many times
	warming []sample  // during the warm-up; nil at other times

	latest sample
	// spent holds the samples of the latest usagePeriod, with the CPU time since the warm-up. It is nil unless the faults
	// are in progress.
	spent []sample
}

// A sample holds the totals of the cluster's processes.
type sample struct {
	at     time.Time
	cpu    time.Duration
	memory uint64
}

// step follows the phases of the run.
func (m *meter) step(s runner.Step) {
	hasLeader := s.Name == runner.StepLeader && s.State == runner.StepDone
	switch {
	case m.formed.at.IsZero() && (s.Name == runner.StepFirstStart || hasLeader):
		m.formed = m.takeSample()
	case s.Name == runner.StepHeal:
		m.spent = nil
	case s.Name != runner.StepWarmUp:
	case s.State == runner.StepBegan && m.leads:
		m.warming = []sample{m.takeSample()}
	case s.State == runner.StepDone:
		m.latest = m.takeSample()
		m.spent = []sample{{at: m.latest.at}}
		if m.leads {
			m.to.Measured(m.measure())
		}
		fallthrough
	default:
		m.warming = nil
	}
}

// tick takes a sample if one is due.
func (m *meter) tick(status runner.Progress) {
	m.status = status
	if m.warming != nil {
		m.warming = append(m.warming, m.takeSample())
	} else if m.spent != nil && time.Since(m.latest.at) >= usageEvery {
		m.add(m.takeSample())
	}
}

// add takes in a sample under faults. The total falls when a container exits, since nothing inherits its CPU time.
func (m *meter) add(s sample) {
	total := m.spent[len(m.spent)-1].cpu + max(0, s.cpu-m.latest.cpu)
	m.latest = s
	m.spent = append(m.spent, sample{at: s.at, cpu: total})
	for s.at.Sub(m.spent[1].at) >= usagePeriod {
		m.spent = m.spent[1:]
	}
	if elapsed := s.at.Sub(m.spent[0].at); elapsed >= usageFrom {
		m.to.Used(Usage{(total - m.spent[0].cpu).Seconds() / elapsed.Seconds(), s.memory})
	}
}

func (m *meter) measure() Measurement {
	from, to := m.warming[0], m.latest
	for _, s := range m.warming {
		if to.at.Sub(s.at) >= measuredTime {
			from = s
		}
	}
	if to.at.Sub(from.at) < measuredTime/2 {
		return Measurement{Alone: "the warm-up was too short to measure a cluster"}
	}
	found := Measurement{CPUs: (to.cpu - from.cpu).Seconds() / to.at.Sub(from.at).Seconds(), Memory: to.memory,
		StartCPU: m.formed.cpu - m.began.cpu, Started: m.started.Sub(m.began.at),
		Formed: m.formed.at.Sub(m.started), Reserved: m.status.Reserved, Rate: m.status.Load,
		Removal: reconfig.KnownRemoval(m.cluster)}
	if err := m.checkApart(); err != nil {
		found.Alone = err.Error()
	}
	return found
}

// checkApart returns why no other cluster may run beside this one, or nil.
func (m *meter) checkApart() error {
	if c, ok := m.cluster.(interface{ CheckApart() error }); ok {
		return c.CheckApart()
	}
	return errors.New("this environment cannot keep clusters apart")
}

// takeSample measures this process, its descendants, and the processes that a daemon runs for the cluster.
func (m *meter) takeSample() sample {
	s := sample{at: time.Now()}
	var others []int
	if c, ok := m.cluster.(interface{ ProcessRoots() []int }); ok {
		others = c.ProcessRoots()
	}
	s.cpu, s.memory = machine.Used(others...)
	return s
}
