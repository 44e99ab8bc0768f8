package plan

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/memory"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/maintenance"
	"coup/nemesis/strategy"
	"coup/systems"
	"coup/systems/inprocess"
)

// request asks for a run of a server on a simulated cluster.
func request(t *testing.T, faults string) Request {
	selection, err := catalogue.Choose(faults)
	require.NoError(t, err)
	server := &systems.Server{SystemName: "store", Leads: true}
	o := runner.Defaults()
	return Request{Options: o, System: server, Selection: selection,
		Cluster: memory.New(cluster.Options{Nodes: o.Nodes, Software: server}, 0, nil)}
}

func skipped(p Plan, reason error) (names []string) {
	for _, l := range p.Skipped {
		if errors.Is(l.Reason, reason) {
			names = append(names, l.Fault.Name)
		}
	}
	return names
}

// Catches a default run that accuses a lease of failing under a wrong clock.
func TestClockFaultsAreOmittedWithLeases(t *testing.T) {
	r := request(t, "default,strobe-clock")
	r.Options.Workload = "lock"
	p, err := Make(r)
	require.NoError(t, err)
	require.Equal(t, []string{"kill-leader", "strobe-clock"}, p.Options.Required)
	require.NotContains(t, nemesis.Names(p.Faults), "jump-clock")
	require.Contains(t, skipped(p, errLeases), "jump-clock")
}

// Catches a group that makes a run invalid because one of its faults contradicts another option.
func TestAGroupOmitsWhatTheOptionsExclude(t *testing.T) {
	r := request(t, "disk")
	r.Options.LoseUnsynced = false
	p, err := Make(r)
	require.NoError(t, err)
	require.NotContains(t, p.Options.Faults, "power-off")

	r = request(t, "power-off")
	r.Options.LoseUnsynced = false
	_, err = Make(r)
	require.ErrorContains(t, err, "power-off")
}

// plainDisks is a cluster whose killed nodes keep their unsynced writes.
type plainDisks struct {
	inprocess.Cluster
	software cluster.Software
}

func (c plainDisks) Software() cluster.Software { return c.software }

func TestPowerLossIsDroppedOnlyIfItIsNotRequired(t *testing.T) {
	r := request(t, "none")
	r.Cluster = plainDisks{software: r.System}
	p, err := Make(r)
	require.NoError(t, err)
	require.False(t, p.Options.LoseUnsynced)

	r.Chosen.PowerLoss = true
	_, err = Make(r)
	require.ErrorAs(t, err, new(*PowerLossError))
}

func TestChosenOptionsAreKept(t *testing.T) {
	for _, faults := range []string{"default", "all"} {
		r := request(t, faults)
		r.System.(*systems.Server).Failover = 10 * time.Second
		p, err := Make(r)
		require.NoError(t, err)
		require.Greater(t, p.Options.Duration, r.Options.Duration, "a slow system needs more time")

		r.Options.Overtime, r.Chosen = time.Second, Chosen{Duration: true, Overtime: true}
		p, err = Make(r)
		require.NoError(t, err)
		require.Equal(t, r.Options.Duration, p.Options.Duration)
		require.Equal(t, time.Second, p.Options.Overtime)
	}
}

func TestAnInvalidStrategyIsRefused(t *testing.T) {
	r := request(t, "default")
	r.System.(*systems.Server).CustomStrategies = []strategy.Strategy{{Name: "mine"}}
	_, err := Make(r)
	require.ErrorContains(t, err, `"mine" has no first move`)
}

func TestTheEssentialsAreRequiredFromTheDefaultLengthOn(t *testing.T) {
	for _, c := range []struct {
		duration, usual, failover time.Duration
		want                      bool
	}{
		{time.Minute, 0, 0, true}, {59 * time.Second, 0, 0, false}, {30 * time.Second, 30 * time.Second, 0, true},
		{time.Minute, 0, 10 * time.Second, false}, {150 * time.Second, 0, 10 * time.Second, true},
	} {
		r := request(t, "default")
		r.Options.Duration, r.Chosen.Duration, r.DefaultDuration = c.duration, true, c.usual
		r.System.(*systems.Server).Failover = c.failover
		p, err := Make(r)
		require.NoError(t, err)
		require.Equal(t, c.want, p.Options.Spec(p.Faults).RequiresEssentials(), "%+v", c)
	}
}

// onXFS is a server that declares its file system.
type onXFS struct{ *systems.Server }

func (s onXFS) Traits() cluster.Traits {
	traits := s.Server.Traits()
	traits.FileSystem = cluster.XFS
	return traits
}

func TestTheSystemNamesTheFileSystemUnlessTheUserDoes(t *testing.T) {
	for chosen, want := range map[string]string{"": cluster.XFS, cluster.Ext4: cluster.Ext4} {
		r := request(t, "kill-all")
		r.System, r.Options.FileSystem = onXFS{r.System.(*systems.Server)}, chosen
		p, err := Make(r)
		require.NoError(t, err)
		require.Equal(t, want, p.Options.Settings().Cluster.FileSystem)
	}
}

func TestAStallMayBlockUnlessItIsNamedOrTheSystemSurvivesIt(t *testing.T) {
	mayBlock := func(faults string, survives bool) []string {
		r := request(t, faults)
		server := r.System.(*systems.Server)
		server.SurvivesDiskStall = survives
		r.Cluster = memory.New(cluster.Options{Nodes: 3, Software: server}, time.Millisecond, nil)
		p, err := Make(r)
		require.NoError(t, err)
		require.Contains(t, p.Options.Faults, "stall-leader")
		return p.Options.MayBlock
	}
	require.Equal(t, []string{"stall-leader", "stall-point"}, mayBlock("default", false))
	require.Equal(t, []string{"stall-point"}, mayBlock("default,stall-leader", false))
	require.Empty(t, mayBlock("default", true))
	require.Empty(t, mayBlock("stall-leader", false))
}

func TestAScriptNeedsTheOperationThatItNames(t *testing.T) {
	r := request(t, "script=run compcat on leader")
	_, err := Make(r)
	require.ErrorContains(t, err, `no maintenance operation "compcat": it declares none`)

	r.System.(*systems.Server).CustomFaults = catalogue.MaintenanceFaults(maintenance.Operation{Name: "compact",
		F: "compact", Workloads: []string{"registers"}})
	_, err = Make(r)
	require.ErrorContains(t, err, `no maintenance operation "compcat": use compact`)

	r.Selection = request(t, "script=run compact on leader").Selection
	_, err = Make(r)
	require.NoError(t, err)
}

func TestOnlyADefaultRunChoosesSettings(t *testing.T) {
	varied := func(faults string, seed uint64, change func(*Request)) ([]string, error) {
		r := request(t, faults)
		r.System.(*systems.Server).Variations = cluster.Variations{"batch": {"64", "1"}, "every": {"1000", "10"}}
		r.Options.Seed = seed
		change(&r)
		p, err := Make(r)
		return p.Options.Choices(), err
	}
	seen := map[string]bool{}
	for seed := range uint64(20) {
		choices, err := varied("default", seed, func(r *Request) { r.Options.Vary = []string{"batch=1"} })
		require.NoError(t, err)
		require.Len(t, choices, 2)
		require.Equal(t, "batch=1", choices[1])
		seen[choices[0]] = true
	}
	require.Equal(t, map[string]bool{"every=1000": true, "every=10": true}, seen)

	for faults, soak := range map[string]bool{"kill-leader": false, "default": true} {
		choices, err := varied(faults, 1, func(r *Request) { r.Chosen.Soak = soak })
		require.NoError(t, err)
		require.Empty(t, choices, faults)
	}
	_, err := varied("default", 1, func(r *Request) { r.Options.Vary = []string{"batch=2"} })
	require.ErrorContains(t, err, "with one of")
}

// Catches a named fault that the run may drop, once it turns out to be impossible, as if a group had selected it.
func TestThePlanKeepsWhichFaultsWereNamed(t *testing.T) {
	p, err := Make(request(t, "process,kill-leader"))
	require.NoError(t, err)
	require.Greater(t, len(p.Faults), 1)
	require.Equal(t, []string{"kill-leader"}, p.Options.Named)
}
