package soak

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/model"
	"coup/checker/record"
	"coup/systems"
)

type queueSystem struct {
	systems.System
	delivery string
}

func (s queueSystem) QueueGuarantee() model.QueueGuarantee {
	return model.QueueGuarantee{Delivery: s.delivery}
}

func TestTheScopeMentionsUncheckedRedeliveries(t *testing.T) {
	for _, c := range []struct {
		workload, delivery string
		want               bool
	}{{"queue", model.AtLeastOnce, true}, {"queue", "", false}, {"set", model.AtLeastOnce, false}} {
		k := new(soaking)
		k.System, k.Options.Workload = queueSystem{delivery: c.delivery}, c.workload
		r := checker.Report{Scope: new(record.Scope)}
		k.noteLimits(2, r)
		require.Equal(t, c.want, strings.Contains(fmt.Sprintf("%#v", *r.Scope), "any element was accepted"), c)
	}
}

func TestTheScopeMentionsLogsThatAKilledSoakLost(t *testing.T) {
	for environment, want := range map[string]int{"docker": 1, "hosts": 1, "netns": 0} {
		k, r := new(soaking), checker.Report{Scope: new(record.Scope)}
		k.info.Environment = environment
		k.noteLimits(1, r)
		require.Empty(t, r.Scope.Notes)
		k.killed = true
		k.noteLimits(1, r)
		require.Len(t, r.Scope.Notes, want, environment)
	}
}
