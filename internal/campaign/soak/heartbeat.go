package soak

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
)

const (
	// beatEvery is the interval between a soak's heartbeats.
	beatEvery = 5 * time.Second
	// fileHeartbeat holds a timestamp and a status line for supervisors. It goes stale if the soak makes no progress.
	fileHeartbeat = "heartbeat"
)

// heartbeat is an Observer that also emits the soak's heartbeat.
type heartbeat struct {
	runner.Observer
	soak *soaking
	beat time.Time // time of the last heartbeat
}

// Step implements runner.Observer.
func (p *heartbeat) Step(step runner.Step) {
	p.Observer.Step(step)
	p.beatIfDue()
}

// Progress implements runner.Observer. It passes on the counts and the remaining time of the whole soak.
func (p *heartbeat) Progress(now runner.Progress) {
	k := p.soak
	now.Left = k.timeLeft(now.Now)
	for _, earlier := range k.total.report.Stats.Ops {
		now.OK += earlier.OK
		now.Fail += earlier.Fail
		now.Info += earlier.Info
	}
	p.Observer.Progress(now)
	p.beatIfDue()
}

func (p *heartbeat) beatIfDue() {
	if time.Since(p.beat) >= beatEvery {
		p.beat = time.Now()
		p.soak.reportAlive(p.soak.status())
	}
}

// timeLeft estimates the remaining time, at a time of the current window.
func (k *soaking) timeLeft(inWindow time.Duration) time.Duration {
	switch {
	case k.Replay != nil && k.keepsAll:
		return max(0, k.Replay.Last.Options.Duration-inWindow)
	case k.Replay != nil:
		rest := *k.Replay
		rest.Age.Time = max(k.Window, rest.Age.Time-k.report.Age.Time)
		return max(0, rest.Estimate(k.Window)-inWindow)
	case k.report.Verdict == record.Pass:
		return max(0, k.left()-inWindow)
	}
	return max(0, k.left())
}

// status returns a one-line summary of the soak's progress.
func (k *soaking) status() string {
	return fmt.Sprintf("%v of %v, %s so far: %s checked, %s operations ok", k.report.Tested.Round(time.Second),
		k.Options.Duration,
		k.report.Verdict, format.Of(k.total.windows, "window"), format.Count(k.report.OK))
}

func (k *soaking) reportAlive(status string) {
	_ = os.WriteFile(filepath.Join(k.report.Dir, fileHeartbeat),
		[]byte(time.Now().UTC().Format(time.RFC3339)+"  "+status+"\n"), 0o644)
	if k.Alive != nil {
		k.Alive(status)
	}
}

// endHeartbeat removes the live progress file and emits a last heartbeat with the verdict.
func (k *soaking) endHeartbeat() {
	_ = os.Remove(filepath.Join(k.report.Dir, rundir.FileLive))
	k.reportAlive(fmt.Sprintf("ended after %v: %s", k.report.Took.Round(time.Second), k.report.Verdict))
}
