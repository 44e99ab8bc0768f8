package failurerecord

import (
	"cmp"
	"context"
	"debug/buildinfo"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/history"
	"coup/internal/results/rundir"
	"coup/internal/spec"
)

// A Build identifies the code that a run tested. A field is empty if it is unknown.
type Build struct {
	Version string `json:"version,omitempty"`
	Digest  string `json:"build,omitempty"`  // of the program, scripts and image
	Commit  string `json:"commit,omitempty"` // see rundir.Info
}

// key returns the form in which an entry lists the build.
func (b Build) key() string { return strings.TrimSuffix(b.Digest+" "+b.Commit, " ") }

// mayBe reports whether the build may be the one with a key. An unknown commit is no evidence of a change.
func (b Build) mayBe(key string) bool {
	digest, commit, _ := strings.Cut(key, " ")
	return digest == b.Digest && (commit == b.Commit || commit == "" || b.Commit == "")
}

// addBuild records that a build has the bug.
func (e *Entry) addBuild(b Build) {
	others := slices.DeleteFunc(e.Builds, func(key string) bool { return key == b.key() || key == b.Digest })
	e.Builds = latest(append(others, b.key()), maxBuilds)
	if e.LastGood != nil && e.LastGood.mayBe(b.key()) { // its pass was luck
		e.LastGood = nil
	}
}

// A PassedBuild is a build that passed a test with certain settings.
type PassedBuild struct {
	Moment
	Settings spec.Key `json:"settings,omitempty"`
	Program  string   `json:"program,omitempty"`
	// Injected and Operations are those of all its passes.
	Injected   []string    `json:"injected,omitempty"`
	Operations []history.F `json:"operations,omitempty"`
}

func (p PassedBuild) fits(s Subject) bool {
	return Reproducer{Settings: p.Settings, Program: p.Program}.Fits(s)
}

// couldShow reports whether the passes had the workload of a test, and the fault that its failure seems to need.
func (p PassedBuild) couldShow(t *Test, f checker.Failure) bool {
	if slices.ContainsFunc(t.Operations, func(op history.F) bool { return !slices.Contains(p.Operations, op) }) {
		return false
	}
	return rundir.Pass{Injected: p.Injected}.CouldShow(f)
}

// maxStoredPasses is the number of earlier passes that a run stores.
const maxStoredPasses = 5

// Passes returns the latest passes of a subject whose commits are known, the oldest first. It also keeps the last good
// commit of each failure that is not fixed.
func (r *Record) Passes(s Subject) (passes []rundir.Pass) {
	s.System = r.Recognize(s)
	open := slices.DeleteFunc(r.configuredAs(s), func(e *Entry) bool { return e.Fixed != nil })
	all := slices.DeleteFunc(slices.Clone(r.History(s.System).Passed), func(p PassedBuild) bool {
		return p.Commit == "" || !p.fits(s)
	})
	for i, p := range all {
		pass, wanted := rundir.Pass{Commit: p.Commit, Injected: p.Injected}, i >= len(all)-maxStoredPasses
		for _, e := range open {
			wanted = wanted || e.LastGood != nil && e.LastGood.Build == p.Build
			if cmp.Or(e.Returned, &e.First).At.Before(p.At) || slices.ContainsFunc(e.Builds, p.mayBe) {
				pass.Unfixed = append(pass.Unfixed, e.Failure().Signature)
			}
		}
		if wanted {
			passes = append(passes, pass)
		}
	}
	return passes
}

func (h *History) addPass(t *Test) {
	if t.Passed.Digest == "" || t.Runs == 0 {
		return
	}
	var earlier PassedBuild
	same := func(p PassedBuild) bool { return p.Build == t.Passed && p.fits(t.Subject) }
	if i := slices.IndexFunc(h.Passed, same); i >= 0 {
		earlier = h.Passed[i]
	}
	pass := PassedBuild{At: t.At, Run: t.Run, Build: t.Passed, Settings: t.Settings, Program: t.Program,
		Injected: union(earlier.Injected, t.Injected), Operations: union(earlier.Operations, t.Operations)}
	h.Passed = latest(append(slices.DeleteFunc(h.Passed, same), pass), maxPassedBuilds)
}

func union[T cmp.Ordered](a, b []T) []T {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// lastGood returns the last other build that passed an earlier test which could have shown a failure, or nil.
func (r *Record) lastGood(t *Test, s Sighting) *Moment {
	for _, p := range slices.Backward(r.History(t.System).Passed) {
		if p.fits(t.Subject) && p.At.Before(t.At) && !p.mayBe(s.key()) && p.couldShow(t, s.Failure) {
			return &p.Moment
		}
	}
	return nil
}

// Identify returns the build that the run in dir has just tested.
func (s Subject) Identify(dir string) Build {
	info, err := rundir.LoadInfo(dir)
	if err != nil { // it may have had several clusters
		info, err = rundir.LoadSeries(dir)
	}
	if err != nil || dir == "" {
		return Build{}
	}
	b := Build{Version: info.Versions[info.System()], Digest: info.Build, Commit: info.Commit}
	switch {
	case info.Environment == "sim":
		simulator := s.SimulatorBuild()
		b.Digest, b.Commit = simulator.Digest, simulator.Commit
	case info.Build == "" && info.Program != nil: // the run has not recorded its build
		b.Digest = digest(info.Program.SHA256, b.Version)
	case info.Environment == "docker" && s.Image != "" && info.Build != "":
		b.Version = s.Image
		b.Digest = withImage(info.Build, s.Image)
	}
	return b
}

// withImage adds the ID of an image to the digest of a build, because a tag can move. The run cannot resolve the tag
// when it starts, because the image may not have been pulled yet.
func withImage(build, image string) string {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	id, err := exec.CommandContext(ctx, "docker", "image", "inspect", "--format={{.Id}}", "--", image).Output()
	if err != nil && !errors.Is(err, exec.ErrNotFound) {
		return ""
	}
	return digest(build, id)
}

// SimulatorBuild identifies the simulated nodes, which are a part of coup.
func (s Subject) SimulatorBuild() Build {
	path, err := os.Executable()
	if s.Program != "" {
		path, err = exec.LookPath(s.Program)
	}
	if p := rundir.ProgramAt(path); err == nil && p != nil {
		b := Build{Digest: digest(p.SHA256)}
		if built, err := buildinfo.ReadFile(path); err == nil {
			b.Commit = commitOf(built.Settings, b.Digest)
		}
		return b
	}
	return Build{}
}

// commitOf returns the commit that a program was built from, in the form of checkout.Commit, or "" if the program has
// not recorded it. The digest of the program stands for that of uncommitted changes.
func commitOf(settings []debug.BuildSetting, digest string) string {
	var commit, changes string
	for _, s := range settings {
		switch {
		case s.Key == "vcs.revision":
			commit = fmt.Sprintf("%.12s", s.Value)
		case s.Key == "vcs.modified" && s.Value == "true":
			changes = fmt.Sprintf("+%.8s", digest)
		}
	}
	if commit == "" {
		return ""
	}
	return commit + changes
}
