package command

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

func TestDoctorRefersOnlyToRemediesForFailedChecks(t *testing.T) {
	checks := []cluster.Capability{{Name: "crash"}, {Name: "membership", Optional: true, Remedy: "add the table"}}
	require.Empty(t, nextStep(checks))
	checks[0].Remedy = "change start"
	require.Contains(t, nextStep(checks), "apply the remedies")
}
