package replay

import "coup/internal/results/rundir"

const (
	missedText    = "The failure did not appear, but this is the build that had it, so its bug is still there."
	changedWaiver = "add `--changed` if you have fixed something that coup cannot see, such as a library or the client"
)

// SameBuild reports whether the run in dir has tested the code that the recorded run did. With byCommit, another git
// commit counts as other code. Otherwise it does not, because the user may not have built that commit.
func (r *Recording) SameBuild(dir string, byCommit bool) bool {
	now, err := rundir.LoadInfo(dir)
	if err != nil {
		return false
	}
	before := r.Info
	if byCommit && before.Commit != "" && now.Commit != "" && before.Commit != now.Commit {
		return false
	}
	switch simulated := now.Environment == "sim"; {
	case simulated && before.Environment == "sim" && before.Seed == now.Seed:
		return false // the same code would have repeated the failure exactly
	case simulated || before.Environment == "sim": // simulated nodes are a part of coup
		return before.Versions["coup"] == now.Versions["coup"] && before.Versions["raftnode"] == now.Versions["raftnode"]
	case before.Build == "": // it was not recorded
		return before.Program != nil && now.Program != nil && before.Program.SHA256 == now.Program.SHA256
	}
	return before.Build == now.Build
}
