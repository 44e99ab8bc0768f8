package batch

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/campaign"
	"coup/internal/campaign/replay"
	"coup/internal/campaign/search"
	"coup/internal/judge/outcome"
	"coup/internal/process"
)

// The program of a cell may have been built against coup 0.7.0, whose replay and bisect commands have fewer flags.

// lacksCurrentBuild reports whether a child has refused CurrentBuildFlag.
func lacksCurrentBuild(child process.Result) bool {
	return bytes.Contains(child.Stderr, []byte("unknown flag: --"+CurrentBuildFlag))
}

// forOlderProgram returns a replay or a minimization without the flags that such a program lacks.
func forOlderProgram(child process.Child) process.Child {
	child.Arguments = slices.DeleteFunc(slices.Clone(child.Arguments), func(word string) bool {
		return strings.HasPrefix(word, "--"+CurrentBuildFlag) || strings.HasPrefix(word, "--known=")
	})
	return child
}

// replayWithOlderProgram tests the current build with --git-bisect, whose exit code says whether the failure is gone.
func replayWithOlderProgram(stopCtx, killCtx context.Context, child process.Child, t *replayOutput) campaign.Ending {
	child = forOlderProgram(child)
	child.Arguments = append(child.Arguments, "--git-bisect")
	return campaign.Run(stopCtx, killCtx, child, func(r process.Result) (record.Verdict, error) {
		_, err := t.reader("replay")(r)
		t.Gone = r.ExitCode == replay.GitGood && t.Verdict == record.Pass
		return "", err
	})
}

// implyForOlderProgram returns the outcome that a search would have if its program knew search.ImpliedVariable.
func (c Cell) implyForOlderProgram(t outcome.Outcome) outcome.Outcome {
	inCluster := func(r record.Reason) bool { return r.Checker != checker.NameCoverage || r.In != "" }
	if c.Program == "" || !c.KeepGoing || t.Verdict != record.Inconclusive || slices.ContainsFunc(t.Reasons, inCluster) {
		return t
	}
	result, err := search.Imply(t.Dir)
	if err != nil { // it had only one cluster, or stays inconclusive for lack of a record
		return t
	}
	return result.Outcome()
}
