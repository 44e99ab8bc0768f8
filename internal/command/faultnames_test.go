package command

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/command/launch"
	"coup/internal/results/report"
	"coup/nemesis"
)

func TestRenamedFaultsArePrintedByTheirNewNamesAndStoredByTheirOldOnes(t *testing.T) {
	for old, name := range map[string]string{"administrators": "joint-reconfig", "island": "isolated-removal",
		"rehang": "switch-upstream", "strangers": "unknown-members"} {
		for _, word := range []string{old, name} {
			faults, err := nemesis.Parse(word + ":2")
			require.NoError(t, err)
			require.Equal(t, old+":2", nemesis.Spell(faults[0]), "as in run.json")
			require.Equal(t, name+":2", launch.Spell(faults, nil))
		}
		evidence := record.Evidence{Plan: []record.Plan{{Fault: old, Count: 1}},
			Faults:   []record.Fault{{Name: old, Attempt: record.Installed, Healing: record.NotHealed, Breach: "it voted"}},
			Timeline: record.Timeline{Load: 1, Quiet: 2, Final: 3, End: 4}}
		verdict := checker.Judge(t.Context(), evidence, checker.Options{})
		require.Equal(t, []string{old}, verdict.Scope.Injected, "as in verdict.json")

		printed := []string{evidence.Faults[0].Title(), report.ScopeLines(verdict.Scope, true)[0].Text,
			report.Faults(verdict)[1][0]}
		for _, reason := range verdict.Reasons {
			printed = append(printed, reason.Text)
		}
		text := strings.Join(printed, "\n")
		require.Contains(t, text, name)
		require.NotContains(t, text, old)
	}
	for old, name := range map[string]string{"rest": "corruption", "concurrent-reconfiguration": "joint-reconfig"} {
		want, _ := nemesis.Parse(name)
		got, err := nemesis.Parse(old)
		require.NoError(t, err)
		require.Equal(t, nemesis.Names(want), nemesis.Names(got))
	}
	require.NotContains(t, nemesis.Groups(), "rest")
	for _, word := range []string{"concurrent-reconfiguration", "joint-reconfig"} {
		_, err := nemesis.FindRecipe(word)
		require.NoError(t, err)
	}
}
