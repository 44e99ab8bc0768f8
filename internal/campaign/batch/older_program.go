package batch

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"coup/checker"
	"coup/internal/campaign"
	"coup/internal/campaign/replay"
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
		return word == "--"+CurrentBuildFlag || strings.HasPrefix(word, "--known=")
	})
	return child
}

// replayWithOlderProgram tests the current build with --git-bisect, whose exit code says whether the failure is gone.
func replayWithOlderProgram(stopCtx, killCtx context.Context, child process.Child, t *runSummary) campaign.Ending {
	child = forOlderProgram(child)
	child.Arguments = append(child.Arguments, "--git-bisect")
	return campaign.Run(stopCtx, killCtx, child, func(r process.Result) (checker.Verdict, error) {
		_, err := campaign.JSON(t)(r)
		t.Gone = r.ExitCode == replay.GitGood && t.Verdict == checker.Pass
		return "", err
	})
}
