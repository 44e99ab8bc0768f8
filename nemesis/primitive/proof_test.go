package primitive_test

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/netns"
	"coup/docker"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/systems/raftnode"
	_ "coup/systems/raftnode/faults" // the tables and the page include these faults
)

type n1Leads struct{}

func (n1Leads) Leaders(context.Context) []string { return []string{"n1"} }

// puppets is a fake three-node cluster. Each test scripts how its disks, clocks and processes react
// to a fault.
type puppets struct {
	since    time.Time
	report   cluster.Failpoints
	state    cluster.ProcessState
	expected string
	deaf     bool             // commands have no effect
	obey     func(p *puppets) // called after a command is accepted; may be nil
	seen     func(time.Duration) time.Duration
	refused  error // returned by Restart
	immortal bool  // Kill does nothing
	patient  bool  // time passes, and proofs are retried
	mute     bool  // commands are accepted but get no response
}

func (*puppets) Environment() string                 { return "puppets" }
func (*puppets) Nodes() []cluster.Node               { return []cluster.Node{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}} }
func (*puppets) Collect(context.Context, bool) error { return nil }
func (*puppets) Close(context.Context) error         { return nil }
func (p *puppets) Sequential() bool                  { return !p.patient }
func (*puppets) Breakable() error                    { return nil }
func (p *puppets) ExpectExit(_, words string)        { p.expected = words }
func (p *puppets) ExitLine(string) string            { return p.expected }
func (p *puppets) Restart(context.Context, string) error {
	if p.refused == nil {
		p.state = cluster.ProcessState{State: "running", PID: 2}
		p.report.Disk.Faults = cluster.DiskFaults{}
	}
	return p.refused
}

func (p *puppets) Kill(context.Context, string) error {
	if p.state.State == "dead" {
		return os.ErrProcessDone
	}
	if !p.immortal {
		p.state = cluster.ProcessState{State: "dead"}
	}
	return nil
}

func (p *puppets) Process(context.Context, string) (cluster.ProcessState, error) { return p.state, nil }

func (p *puppets) BreakDisk(_ context.Context, _ string, f cluster.DiskFaults) (cluster.Failpoints, error) {
	if !p.deaf {
		p.report.Disk.Faults = f
		if p.obey != nil {
			p.obey(p)
		}
	}
	if p.mute {
		return cluster.Failpoints{}, io.ErrUnexpectedEOF
	}
	return p.report, nil
}

func (p *puppets) BreakClock(_ context.Context, _ string, f cluster.ClockFaults) (cluster.Failpoints, error) {
	p.report.Clock.Faults = f
	return p.report, nil
}

func (p *puppets) BreakMessages(_ context.Context, _ string, f cluster.MessageFaults) (cluster.Failpoints, error) {
	if !p.deaf {
		p.report.Messages.Faults = f
		if p.obey != nil {
			p.obey(p)
		}
	}
	return p.report, nil
}

func (p *puppets) Failpoints(context.Context, string) (cluster.Failpoints, error) {
	now := time.Since(p.since)
	p.report.Clock.True, p.report.Clock.Seen = now, p.seen(now)
	p.report.Clock.Offset = p.report.Clock.Seen - now
	return p.report, nil
}

func puppet() *puppets {
	return &puppets{
		since: time.Now(), state: cluster.ProcessState{State: "running", PID: 1},
		seen: func(now time.Duration) time.Duration { return now },
	}
}

func dies(p *puppets) {
	if p.report.Disk.Faults != (cluster.DiskFaults{}) {
		p.state = cluster.ProcessState{State: "dead"}
	}
}

func waits(p *puppets) {
	p.report.Disk.Counts.SyncsDelayed++
	p.report.Disk.Counts.SyncsWaiting = 0
	if p.report.Disk.Faults != (cluster.DiskFaults{}) {
		p.report.Disk.Counts.SyncsWaiting = 1
	}
}

// restarts delays an fsync, and then loses its faults but not its counters.
func restarts(p *puppets) {
	p.report.Disk.Counts.SyncsDelayed++
	p.report.Disk.Faults = cluster.DiskFaults{}
}

// befalls counts an affected message, as a node does when the fault works.
func befalls(p *puppets) {
	c := &p.report.Messages.Counts
	c.Lost, c.Late, c.Twice = c.Lost+1, c.Late+1, c.Twice+1
}

func install(t *testing.T, name string, p *puppets) (nemesis.Installed, nemesis.Outcome) {
	faults, err := catalogue.Parse(name)
	require.NoError(t, err)
	require.Len(t, faults, 1)
	return faults[0].Install(t.Context(), p, n1Leads{}, rand.New(rand.NewPCG(1, 1)))
}

// Catches a fault that counts as proven although the node ignored it, survived a failed fsync, or
// kept a correct clock.
func TestFaultsWithFailpointsAreProven(t *testing.T) {
	for _, c := range []struct {
		name, fault string
		puppet      func(*puppets)
		want        string // in the reason; empty for a fault that is installed
	}{
		{"a node that ends", "fail-fsync", func(p *puppets) { p.obey = dies }, ""},
		{"a node that ends before it answers", "fail-write", func(p *puppets) { p.obey, p.mute = dies, true }, ""},
		{"a node that neither ends nor answers", "fail-write", func(p *puppets) { p.mute = true }, "unexpected EOF"},
		{"a node that goes on after a failed fsync", "fail-fsync", func(*puppets) {}, "should be dead"},
		{"a node that goes on with a full disk", "full-disk", func(*puppets) {}, "should be dead"},
		{"a disk that waits", "slow-fsync", func(p *puppets) { p.obey = waits }, ""},
		{"a disk to which nothing is written", "slow-fsync", func(*puppets) {}, "did not call fsync"},
		{"a disk that a restart has repaired", "slow-fsync", func(p *puppets) { p.obey = restarts }, "no longer slow"},
		{"a clock that goes right", "clock-rate", func(*puppets) {}, "at the rate"},
		{"a clock that does not jump", "jump-clock", func(*puppets) {}, "jumped by"},
		{"messages that come late", "delay-messages", func(p *puppets) { p.obey = befalls }, ""},
		{"messages that come twice", "duplicate-messages", func(p *puppets) { p.obey = befalls }, ""},
		{"messages that are lost", "lose-messages", func(p *puppets) { p.obey = befalls }, ""},
		{"messages that come in time", "delay-messages", func(*puppets) {}, "no node reports an affected"},
		{"nodes that do not obey", "lose-messages", func(p *puppets) { p.deaf = true }, "should be"},
		{"a clock that does not strobe", "strobe-clock", func(*puppets) {}, "back and forth by"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := puppet()
				p.patient = strings.Contains(c.fault, "clock")
				c.puppet(p)
				installed, out := install(t, c.fault, p)
				require.NotNil(t, installed, "what may be half in force must be healed")
				if c.want == "" {
					require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
					return
				}
				require.Equal(t, nemesis.ResultIndeterminate, out.Result)
				require.Contains(t, out.Reason, c.want)
			})
		})
	}
}

// onAMachine is a puppets cluster whose disk faults are injected by the machine.
type onAMachine struct{ *puppets }

func (onAMachine) ByMachine(cluster.Part) error { return nil }

// pausedMachine is a cluster whose clocks cannot be read, as while its nodes are paused.
type pausedMachine struct{ onAMachine }

func (pausedMachine) Failpoints(context.Context, string) (cluster.Failpoints, error) {
	return cluster.Failpoints{}, errors.New("the clock was read")
}

func (m pausedMachine) DiskReport(context.Context, string) (cluster.DiskReport, error) {
	return m.report.Disk, nil
}

// Catches a proof that reads the clock. That holds the lock of a paused node for seconds, and delays its resumption.
func TestADiskFaultIsProvenWithoutTheClock(t *testing.T) {
	p := &puppets{state: cluster.ProcessState{State: "running", PID: 1}, patient: true}
	p.obey = func(p *puppets) { p.report.Disk.Counts.SyncsDelayed++ }
	c := pausedMachine{onAMachine{p}}
	slow, _ := catalogue.Find("slow-fsync")
	active, installed := slow.Install(t.Context(), c, n1Leads{}, rand.New(rand.NewPCG(1, 1)))
	require.Equal(t, nemesis.ResultInstalled, installed.Result, installed.Reason)
	healed := active.Heal(t.Context())
	require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
}

// Catches a fault that is reported as skipped, and so never healed, although its node is dead. This happens when the
// disk fails the node before it responds to the command.
func TestADiskFaultThatEndsItsNodeIsHealed(t *testing.T) {
	fails := func(p *puppets) { p.report.Disk.Counts.SyncsFailed = 1; dies(p) }
	for want, obey := range map[nemesis.Result]func(*puppets){
		nemesis.ResultInstalled: fails, nemesis.ResultSkipped: nil,
	} {
		p := puppet()
		p.obey = obey
		fault, _ := catalogue.Find("fail-fsync")
		installed, out := fault.Install(t.Context(), onAMachine{p}, n1Leads{}, rand.New(rand.NewPCG(1, 1)))
		require.Equal(t, want, out.Result, out.Reason)
		require.Equal(t, p.state.State == "dead", installed != nil)
	}
	p := puppet()
	p.obey = dies
	fault, _ := catalogue.Find("fail-fsync")
	installed, out := fault.Install(t.Context(), onAMachine{p}, n1Leads{}, rand.New(rand.NewPCG(1, 1)))
	require.Equal(t, nemesis.ResultIndeterminate, out.Result, "it ended for another reason")
	require.NotNil(t, installed)
}

// Catches healing that counts as proven although the disk is still broken, an fsync still waits, or
// the node did not restart.
func TestHealingOfFailpointsIsProven(t *testing.T) {
	for _, c := range []struct {
		name, fault string
		obey        func(*puppets)
		after       func(*puppets) // called once the fault is installed
		want        string
	}{
		{"a node that came back", "fail-fsync", dies, func(*puppets) {}, ""},
		{"a node that does not come back", "fail-write", dies, func(p *puppets) { p.refused = errors.New("no") }, "no"},
		{"a node that was never gone", "torn-write", dies, func(p *puppets) {
			p.state, p.immortal = cluster.ProcessState{State: "running", PID: 1}, true
		}, "still has pid 1"},
		{"a node that went on, and is killed", "full-disk", dies, func(p *puppets) {
			p.state = cluster.ProcessState{State: "running", PID: 1}
		}, ""},
		{"a node that exits just before that kill", "torn-write", dies, func(p *puppets) {
			p.state = cluster.ProcessState{State: "dead", PID: 1}
		}, ""},
		{"a disk that is still broken", "slow-fsync", waits, func(p *puppets) { p.deaf = true }, "still has faults"},
		{"messages that go right again", "lose-messages", befalls, func(*puppets) {}, ""},
		{"messages that are still lost", "lose-messages", befalls, func(p *puppets) { p.deaf = true }, "should be"},
		{"messages that are still held", "delay-messages", befalls, func(p *puppets) { p.report.Messages.Counts.Waiting = 3 },
			"still holds 3 messages"},
		{"an fsync that still waits", "slow-fsync", waits, func(p *puppets) { p.obey = nil }, "still has faults"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := puppet()
				p.obey = c.obey
				installed, out := install(t, c.fault, p)
				require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
				c.after(p)
				healed := installed.Heal(t.Context())
				if c.want == "" {
					require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
					require.Empty(t, p.expected, "from now on a death is one that nobody asked for")
					return
				}
				require.Equal(t, nemesis.ResultNotHealed, healed.Result)
				require.Contains(t, healed.Reason, c.want)
			})
		})
	}
}

// Catches a run that injects disk and clock faults although they were not selected by name or group.
func TestFaultsWithFailpointsMustBeSelected(t *testing.T) {
	weighted, err := catalogue.Parse("torn-write:3")
	require.NoError(t, err)
	require.True(t, weighted[0].Failpoints, "a weight changes nothing")
	waiting := catalogue.Where(func(f nemesis.Fault) bool { return f.RealNodes && !f.OnRequest })
	broken := catalogue.Where(func(f nemesis.Fault) bool { return f.Failpoints && f.Groups != nil })
	require.NotEmpty(t, waiting)
	require.NotEmpty(t, broken)
	for list, want := range map[string][]nemesis.Fault{
		"all": slices.Concat(catalogue.All(), waiting), "disk,clock,messages": broken,
		"all,disk,clock,messages": slices.Concat(catalogue.All(), waiting, broken),
		"default,aimed,machine,disk,clock,messages,joint-reconfig,superseded-snapshot,corruption,rolling-upgrade,torn-join,crash-point,power-off,amnesia,unknown-members,script": catalogue.Every(),
	} {
		found, err := catalogue.Parse(list)
		require.NoError(t, err)
		require.ElementsMatch(t, spellings(want), spellings(found))
	}
	for _, f := range slices.Concat(catalogue.All(), waiting) {
		require.False(t, f.Failpoints)
	}
	for _, f := range broken {
		require.True(t, f.Failpoints)
		require.NoError(t, f.Check(netns.DryRun(t.Context(), 3, raftnode.System{})), "they would be started with failpoints")
		require.NoError(t, f.Check(docker.Environment{}.DryRun(t.Context(), 3, raftnode.System{})))
		require.ErrorContains(t, f.Check(unbreakable{puppet()}), "without failpoints")
		require.ErrorContains(t, f.Check(struct{ cluster.Cluster }{puppet()}), "use an environment with real nodes")
		if f.Minimum > 1 {
			require.ErrorContains(t, f.Check(few{puppet()}), f.Name+" needs at least 3 nodes")
		}
	}
	for _, name := range []string{"joint-reconfig", "kill-leader@fsync"} {
		held, err := catalogue.Parse(name)
		require.NoError(t, err)
		require.True(t, held[0].Failpoints)
		require.NoError(t, held[0].Check(netns.DryRun(t.Context(), 5, raftnode.System{})))
		require.NoError(t, held[0].Check(docker.Environment{}.DryRun(t.Context(), 5, raftnode.System{})))
		require.ErrorContains(t, held[0].Check(netns.DryRun(t.Context(), 2, raftnode.System{})), "needs at least")
	}
}

func spellings(faults []nemesis.Fault) (all []string) {
	for _, f := range faults {
		all = append(all, catalogue.Spell(f))
	}
	return all
}

type unbreakable struct{ *puppets }

func (unbreakable) Breakable() error { return errors.New("without failpoints") }

type few struct{ *puppets }

func (few) Nodes() []cluster.Node { return []cluster.Node{{ID: "n1"}} }

// linked is a puppets cluster whose links can be cut.
type linked struct {
	*puppets
	cut   map[cluster.Link]bool
	lying bool // cuts and restores have no effect
}

func (l *linked) set(links []cluster.Link, cut bool) error {
	for _, link := range links {
		if !l.lying {
			l.cut[link] = cut
		}
	}
	return nil
}

func (l *linked) Cut(_ context.Context, links []cluster.Link) error     { return l.set(links, true) }
func (l *linked) Restore(_ context.Context, links []cluster.Link) error { return l.set(links, false) }
func (l *linked) Probe(_ context.Context, links []cluster.Link) (probes []cluster.Probe, _ error) {
	for _, link := range links {
		p := cluster.Probe{Link: link, Sent: 3, Received: 3}
		if l.cut[link] {
			p.Received = 0
		}
		probes = append(probes, p)
	}
	return probes, nil
}

// Catches a fault that counts as installed although the clock is correct or no link is cut, one that is only partly
// healed, and one whose clock is not recorded as soon as it may be wrong.
func TestAStretchedLeaseIsProven(t *testing.T) {
	for _, c := range []struct {
		name    string
		seen    func(now time.Duration) time.Duration
		lying   bool
		install nemesis.Result
	}{
		{"slow and cut off", func(now time.Duration) time.Duration { return now / 10 }, false, nemesis.ResultInstalled},
		{"a right clock", func(now time.Duration) time.Duration { return now }, false, nemesis.ResultIndeterminate},
		{"nothing is cut", func(now time.Duration) time.Duration { return now / 10 }, true, nemesis.ResultIndeterminate},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := &linked{puppets: puppet(), cut: map[cluster.Link]bool{}, lying: c.lying}
				l.patient, l.puppets.seen = true, c.seen
				faults, err := catalogue.Parse("stretch-lease")
				require.NoError(t, err)
				require.NoError(t, faults[0].Check(l))
				in, out := faults[0].Install(t.Context(), l, n1Leads{}, rand.New(rand.NewPCG(1, 1)))
				require.Equal(t, c.install, out.Result, out.Reason)
				require.Equal(t, map[string]cluster.ClockFaults{"n1": {Rate: 0.1}}, out.Clocks)
				require.Equal(t, []string{"n1"}, out.Targets)
				require.Len(t, out.Links, 4)
				if c.install == nemesis.ResultInstalled {
					require.Len(t, l.cut, 4)
					healed := in.Heal(t.Context())
					require.Equal(t, nemesis.ResultNotHealed, healed.Result, "its clock is slow still")
					l.puppets.seen = func(now time.Duration) time.Duration { return now }
					l.set(out.Links, true)
					l.lying = true
				}
				healed := in.Heal(t.Context())
				require.Equal(t, c.install != nemesis.ResultInstalled && !c.lying, healed.Result == nemesis.ResultHealed,
					healed.Reason)
			})
		})
	}
}
