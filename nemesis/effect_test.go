package nemesis_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/crashfault"
)

func TestEffectOfAnEventThatStoresNone(t *testing.T) {
	failed := &nemesis.CrashPoint{Hit: &crashpoint.Hit{Mode: crashpoint.Fail}}
	for want, events := range map[faultspec.FileEffect][]nemesis.Event{
		faultspec.FilesIntact:     {{Fault: "rolling-upgrade"}, {Fault: "rolling-restart"}, {Fault: "split"}},
		faultspec.FilesUnsynced:   {{Fault: "torn-write"}, {Fault: "power-off"}, {Fault: crashfault.SearchName}},
		faultspec.FilesRefused:    {{Fault: "fail-write"}, {Fault: "no-space", Shown: &nemesis.Shown{}}},
		faultspec.FilesFailedCall: {{Fault: "fail-fsync"}, {Fault: crashfault.SearchName, CrashPoint: failed}},
		faultspec.FilesModified:   {{Fault: "flip-bits"}},
		"": {{Fault: "split", Kind: &nemesis.Kind{Class: nemesis.ClassOperator},
			Shown: &nemesis.Shown{}}, {Fault: "mine", Kind: &nemesis.Kind{Class: nemesis.ClassOther}}},
	} {
		for _, e := range events {
			assert.Equal(t, want, catalogue.EffectOf(e).Files, e.Fault)
		}
	}
}

func TestCustomFaultDeclaresItsEffect(t *testing.T) {
	command := func(cluster.Launch) []string { return []string{"true"} }
	own := nemesis.Own{Name: "mine", Begin: command, Proof: command}
	f, err := own.Fault()
	require.NoError(t, err)
	assert.Empty(t, f.Declared().Files)

	own.Effect = nemesis.Effect{Files: faultspec.FilesIntact, Quorum: faultspec.QuorumKept}
	f, err = own.Fault()
	require.NoError(t, err)
	assert.True(t, f.KeepsQuorum)
	stored := nemesis.Event{Fault: f.Name, Kind: catalogue.KindOf(f), Effect: f.Declared(),
		Shown: &nemesis.Shown{}}
	assert.Equal(t, nemesis.Effect{Files: faultspec.FilesIntact, Process: faultspec.ProcessUntouched,
		Network: faultspec.NetworkIntact, Quorum: faultspec.QuorumKept}, catalogue.EffectOf(stored))

	own.Effect.Files = "intakt"
	_, err = own.Fault()
	assert.ErrorContains(t, err, "effect.files")
}

func TestKillsIncludesFaultsOutsideTheGroup(t *testing.T) {
	for name, want := range map[string]bool{"kill-leader": true, "kill-node": true, "pause-leader": false} {
		f, known := catalogue.Find(name)
		assert.True(t, known, name)
		assert.Equal(t, want, f.Kills(), name)
	}
}
