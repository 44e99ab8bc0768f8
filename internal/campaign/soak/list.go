package soak

import (
	"cmp"
	"encoding/json"
	"path/filepath"

	"coup/internal/results/archive"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/internal/spec"
)

// replayName is the name of the runs of `coup replay`.
const replayName = "replay"

// List returns the directories of all soaks in a results directory, newest first. It omits replays.
func List(results string) (dirs []string, err error) {
	runs, err := archive.List(results)
	for _, r := range runs {
		if Exists(r.Dir) && filepath.Base(filepath.Dir(r.Dir)) != replayName {
			dirs = append(dirs, r.Dir)
		}
	}
	return dirs, err
}

// Latest returns the directory of the newest soak that was started with equivalent arguments, or "" if there is none.
// system is the one that the arguments would test now, which also depends on the working directory.
func Latest(results string, arguments []string, system string) (string, error) {
	dirs, err := List(results)
	if err != nil {
		return "", err
	}
	for _, dir := range dirs {
		info, _, err := Recorded(dir)
		if err == nil && wasStartedWith(info, spec.Parse(arguments), system) {
			return dir, nil
		}
	}
	return "", nil
}

// wasStartedWith reports whether a soak's command line means the same as another, which may also name the system that
// the soak has tested by default.
func wasStartedWith(info rundir.Info, typed spec.Spec, system string) bool {
	var o runner.Options
	if len(info.Command) == 0 || json.Unmarshal(info.Options, &o) != nil {
		return false
	}
	isRaftnode := func(system string) bool { return system == "" || system == "raftnode" }
	if isRaftnode(o.System) != isRaftnode(system) {
		return false
	}
	stored := spec.Parse(info.Command[1:])
	return stored.Equal(typed) || stored.WithDefault("system", cmp.Or(o.System, "raftnode")).Equal(typed)
}
