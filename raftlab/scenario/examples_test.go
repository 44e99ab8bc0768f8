package scenario

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a verb that has no example, or an example that does not work.
func TestExamplesPlay(t *testing.T) {
	for _, v := range verbs() {
		t.Run(v.name, func(t *testing.T) {
			lines := examples[v.name]
			require.NotEmpty(t, lines)
			require.NotEmpty(t, v.usage)
			if v.name != "cluster" {
				lines = append([]string{"cluster of 3", "tick until cluster.hasLeader", "tick 2"}, lines...)
			}
			s, err := Parse(v.name, strings.Join(lines, "\n"))
			require.NoError(t, err)
			if v.name == "expect" {
				return
			}
			r := s.Run(Options{})
			require.True(t, r.Passed, "%s\n%s", r.Error, r.State)
		})
	}
}

// Catches an undocumented name, message kind or setting.
func TestAllIsDescribed(t *testing.T) {
	for o := ownerNode; o <= ownerSettings; o++ {
		for _, f := range fields(o) {
			require.NotEmpty(t, f.doc, f.name)
		}
	}
	for _, g := range groups {
		require.NotEmpty(t, g.doc, g.name)
	}
	for _, k := range messageKinds {
		require.NotEmpty(t, k.doc, k.name)
	}
	for _, s := range clusterSettings {
		require.NotEmpty(t, s.doc, s.name)
	}
}
