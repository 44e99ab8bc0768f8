package launch

import (
	"context"
	"errors"
	"os"

	"coup/cluster/netns"
	"coup/internal/campaign/search"
	"coup/internal/present/web"
	"coup/internal/run/runner"
	"coup/internal/run/testbed"
	"coup/internal/usage"
)

// MayGrow reports whether the planned run could have additional clusters; see search.Team.
func (r *Run) MayGrow(e testbed.Environment) bool {
	return e.Name == testbed.Namespaces && !netns.Inside() && !r.KeepGoing && search.MayGrow(r.setup(e, nil))
}

// A TeamObserver follows the clusters of a team. It is itself the observer of the first.
type TeamObserver interface {
	runner.Observer
	Additional(number int) runner.Observer // see search.Team.Observe
}

// Team executes a run that adds clusters while the machine has room. lighter lets those have fewer nodes and a lower
// rate, unless the system fixes the number of nodes. A nil room measures this machine. The caller has not entered the
// environment.
func (r *Run) Team(stopCtx, killCtx context.Context, e testbed.Environment, lighter bool, room search.RoomFunc,
	observer TeamObserver) (search.TeamResult, error) {
	if room == nil {
		gauge := search.NewGauge()
		defer gauge.Close()
		room = gauge.Room
	}
	result, err := search.Team{Setup: r.setup(e, observer), Lighter: lighter && r.System.Traits().Nodes == 0,
		Run: r.processes(search.ThisMachine().CPUsOfWorker(search.MaxWorkers)).RunMember, Observe: observer.Additional,
		Room: room}.Do(stopCtx, killCtx)
	_ = web.WriteIndex(r.Options.Results) // the run's own report already covers write errors
	if _, ok := errors.AsType[*runner.OptionError](err); ok {
		return result, usage.Wrap(err)
	}
	return result, err
}

// UsePrivateTmp gives the cluster of an assignment a /tmp of its own if it runs in namespaces, which the caller is
// about to enter. The caller must call remove afterward.
func UsePrivateTmp(a search.Assignment, e testbed.Environment) (remove func()) {
	if e.Name != testbed.Namespaces || netns.Inside() {
		return func() {}
	}
	cache, _ := os.UserCacheDir()
	return netns.UsePrivateTmp(append(a.Directories(), a.Options.System, a.Binary, cache)...)
}
