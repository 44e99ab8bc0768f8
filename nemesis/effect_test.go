package nemesis

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/internal/faultspec"
)

func TestEffectOfAnEventThatStoresNone(t *testing.T) {
	failed := &CrashPoint{Hit: &crashpoint.Hit{Mode: crashpoint.Fail}}
	for want, events := range map[faultspec.FileEffect][]Event{
		faultspec.FilesIntact:     {{Fault: "rolling-upgrade"}, {Fault: "rolling-restart"}, {Fault: "split"}},
		faultspec.FilesUnsynced:   {{Fault: "torn-write"}, {Fault: "power-off"}, {Fault: CrashPointSearch}},
		faultspec.FilesRefused:    {{Fault: "fail-write"}, {Fault: "no-space", Outcome: Outcome{Shown: &Shown{}}}},
		faultspec.FilesFailedCall: {{Fault: "fail-fsync"}, {Fault: CrashPointSearch, Outcome: Outcome{CrashPoint: failed}}},
		faultspec.FilesModified:   {{Fault: "flip-bits"}},
		"": {{Fault: "split", Kind: &Kind{Class: ClassOperator},
			Outcome: Outcome{Shown: &Shown{}}}, {Fault: "mine", Kind: &Kind{Class: ClassOther}}},
	} {
		for _, e := range events {
			assert.Equal(t, want, EffectOf(e).Files, e.Fault)
		}
	}
}

func TestCustomFaultDeclaresItsEffect(t *testing.T) {
	command := func(cluster.Launch) []string { return []string{"true"} }
	own := Own{Name: "mine", Begin: command, Proof: command}
	f, err := own.Fault()
	require.NoError(t, err)
	assert.Empty(t, f.Declared().Files)

	own.Effect = Effect{Files: faultspec.FilesIntact, Quorum: faultspec.QuorumKept}
	f, err = own.Fault()
	require.NoError(t, err)
	assert.True(t, f.KeepsQuorum)
	stored := Event{Fault: f.Name, Kind: KindOf(f), Effect: f.Declared(), Outcome: Outcome{Shown: &Shown{}}}
	assert.Equal(t, Effect{Files: faultspec.FilesIntact, Process: faultspec.ProcessUntouched,
		Network: faultspec.NetworkIntact, Quorum: faultspec.QuorumKept}, EffectOf(stored))

	own.Effect.Files = "intakt"
	_, err = own.Fault()
	assert.ErrorContains(t, err, "effect.files")
}

func TestKillsIncludesFaultsOutsideTheGroup(t *testing.T) {
	for name, want := range map[string]bool{"kill-leader": true, "kill-node": true, "pause-leader": false} {
		f, known := Find(name)
		assert.True(t, known, name)
		assert.Equal(t, want, f.Kills(), name)
	}
}
