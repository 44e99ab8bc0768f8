package testbed

import (
	"context"
	"sync"

	"coup/docker"
	"coup/systems"
	"coup/systems/builtin"
	"coup/systems/catalogue"
	"coup/systems/file"
)

// SystemInfo describes a system for "coup systems".
type SystemInfo struct {
	Name    string   `json:"name"`
	About   string   `json:"about"`
	Version string   `json:"version,omitempty"` // the default version; empty if it is not known
	In      []string `json:"in"`                // the environments in which it can run on this machine
	Lacks   string   `json:"lacks,omitempty"`   // why it can run in none

	Status string `json:"-"` // a few words for the table
}

// DescribeSystems describes systems without building or starting any. unusable holds the environments that do not work.
func (b *Testbed) DescribeSystems(ctx context.Context, all []catalogue.Setting,
	unusable map[string]error) []SystemInfo {
	infos := make([]SystemInfo, len(all))
	var group sync.WaitGroup
	for i, s := range all {
		group.Go(func() {
			info := SystemInfo{Name: s.Name, About: s.About, Version: builtin.Version(ctx, s.Name), Status: "ready"}
			var lacks error
			switch info.In, lacks = b.whereItRuns(ctx, s.Name, unusable); {
			case len(info.In) == 0 && lacks != nil:
				info.Lacks, info.Status = lacks.Error(), "not installed"
			case len(info.In) == 1 && info.In[0] == Docker:
				info.Status = "needs Docker"
				if lacks != nil {
					info.Lacks = "Without Docker: " + lacks.Error()
				}
			}
			infos[i] = info
		})
	}
	group.Wait()
	return infos
}

// whereItRuns returns the environments in which a system can run, and a reason why it cannot run in another one.
func (b *Testbed) whereItRuns(ctx context.Context, name string, unusable map[string]error) (in []string, lacks error) {
	system, err := builtin.Find(name)
	if err != nil {
		return nil, err
	}
	described, isFile := system.(*file.System)
	for _, e := range b.ReachableEnvironments() {
		if e.Name == Simulator && name != "raftnode" || system.Traits().Attached != nil && e.Name != Docker {
			continue
		}
		err := unusable[e.Name]
		if isFile && err == nil {
			err = Prerequisites(ctx, system, e.Name)
		}
		if isFile && err == nil && e.Name == Docker && !system.Traits().Containers && !runsInEmptyImage(ctx, described) {
			continue
		}
		if err == nil {
			in = append(in, e.Name)
		} else {
			lacks = err
		}
	}
	return in, lacks
}

// runsInEmptyImage reports whether a system's program is a static binary that has been built already.
func runsInEmptyImage(ctx context.Context, s *file.System) bool {
	canceled, cancel := context.WithCancel(ctx)
	cancel() // so that nothing is built
	program, err := s.Program(canceled, "")
	return err == nil && s.Server == "" && docker.Runs(program) == nil // the image would lack the wrapper
}

// Prerequisites returns a [*file.MissingError] if a system needs something that is not installed, to run in the named
// environment.
func Prerequisites(ctx context.Context, system systems.System, environment string) error {
	described, ok := system.(*file.System)
	if !ok {
		return nil
	}
	local := environment == Namespaces || environment != Hosts && !system.Traits().Containers
	return described.Missing(ctx, local)
}
