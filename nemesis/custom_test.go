package nemesis_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/faultspec"
	"coup/internal/testing/fakecluster"
	"coup/internal/testing/faulttest"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/primitive"
)

// commander is a cluster whose nodes share one light. The commands are on, off and look, and script specifies which of
// them fail or misreport.
type commander struct {
	*fakecluster.Cluster
	light  string
	looks  int
	script map[string]string
	ran    []string
}

func (c *commander) Command(ctx context.Context, node string, command func(cluster.Launch) []string) (string, error) {
	word := command(cluster.Launch{ID: node})[0]
	c.ran = append(c.ran, word+" "+node)
	if state, _ := c.Process(ctx, node); state.State == "dead" {
		return "", fmt.Errorf("%s is not running", node)
	}
	switch c.script[word] {
	case "fails":
		return "", &cluster.CommandError{Command: []string{word}, Exit: "exit status 1", Wrote: "no such switch"}
	case "fails afterwards":
		c.light = word
		return "", &cluster.CommandError{Command: []string{word}, Exit: "exit status 1"}
	case "hangs":
		<-ctx.Done()
		return "", ctx.Err()
	case "does nothing":
		return "", nil
	case "counts":
		c.looks++
		return fmt.Sprint(c.light, c.looks), nil
	}
	if word != "look" {
		c.light = word
	}
	return c.light + "\n", nil
}

func word(w string) nemesis.Command { return func(cluster.Launch) []string { return []string{w} } }

func lightSwitch() nemesis.Own {
	return nemesis.Own{Name: "light-on", Begin: word("on"), End: word("off"), Proof: word("look")}
}

// Catches a fault that counts as proven although its command failed, hung, did nothing or proved nothing, and one that
// is left active.
func TestCustomFaultsAreProven(t *testing.T) {
	for _, c := range []struct {
		word, does string
		install    nemesis.Result
		heal       nemesis.Result
		reason     string
	}{
		{"", "", nemesis.ResultInstalled, nemesis.ResultHealed, ""},
		{"on", "fails", nemesis.ResultSkipped, "", "no such switch"},
		{"on", "fails afterwards", nemesis.ResultIndeterminate, nemesis.ResultHealed, "exit status 1"},
		{"on", "hangs", nemesis.ResultIndeterminate, nemesis.ResultHealed, "deadline"},
		{"on", "does nothing", nemesis.ResultIndeterminate, nemesis.ResultHealed, `prints "off" as before`},
		{"look", "fails", nemesis.ResultSkipped, "", "proof of light-on"},
		{"look", "hangs", nemesis.ResultSkipped, "", "deadline"},
		{"look", "counts", nemesis.ResultSkipped, "", "would prove nothing"},
		{"off", "fails", nemesis.ResultInstalled, nemesis.ResultNotHealed, "no such switch"},
		{"off", "hangs", nemesis.ResultInstalled, nemesis.ResultNotHealed, `prints "on" after healing, but printed "off"`},
		{"off", "fails afterwards", nemesis.ResultInstalled, nemesis.ResultHealed, ""},
	} {
		t.Run(c.word+" "+c.does, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, err := lightSwitch().Fault()
				require.NoError(t, err)
				nodes := &commander{Cluster: fakecluster.New(3), light: "off", script: map[string]string{c.word: c.does}}
				installed, outcome := f.Install(t.Context(), nodes, faulttest.Leaders{"n1"}, faulttest.Rand(1))
				require.Equal(t, c.install, outcome.Result, outcome.Reason)
				if c.install == nemesis.ResultSkipped {
					require.Nil(t, installed)
					require.Contains(t, outcome.Reason, c.reason)
					require.Equal(t, "off", nodes.light)
					return
				}
				require.Equal(t, outcome.Targets, []string{outcome.Shown.Node})
				healed := installed.Heal(t.Context())
				require.Equal(t, c.heal, healed.Result, healed.Reason)
				require.Contains(t, outcome.Reason+healed.Reason, c.reason)
				require.Equal(t, c.heal == nemesis.ResultHealed, nodes.light == "off")
				if c.heal == nemesis.ResultHealed {
					require.Equal(t, nemesis.ResultHealed, installed.Heal(t.Context()).Result, "healing twice")
				}
			})
		})
	}
}

// Catches a command that is undone although no undo command is defined, one that runs on the wrong node, and a role
// that cannot be determined.
func TestCustomFaultsHitTheirTargets(t *testing.T) {
	for on, wanted := range map[string][]string{"leader": {"n2"}, "follower": {"n1", "n3"}, "": {"n1", "n2", "n3"}} {
		hit := map[string]bool{}
		for seed := range uint64(30) {
			o := lightSwitch()
			o.On, o.End = on, nil
			f, err := o.Fault()
			require.NoError(t, err)
			require.NoError(t, f.Check(&commander{Cluster: fakecluster.New(3)}))
			nodes := &commander{Cluster: fakecluster.New(3), light: "off"}
			installed, outcome := f.Install(t.Context(), nodes, faulttest.Leaders{"n2"}, faulttest.Rand(seed))
			require.Equal(t, nemesis.ResultInstalled, outcome.Result, outcome.Reason)
			hit[outcome.Targets[0]] = true
			before := len(nodes.ran)
			require.Equal(t, nemesis.ResultHealed, installed.Heal(t.Context()).Result)
			require.Len(t, nodes.ran, before)
		}
		require.Len(t, hit, len(wanted))
		for _, node := range wanted {
			require.True(t, hit[node], "%s %s", on, node)
		}
	}
	f, err := lightSwitch().Fault()
	require.NoError(t, err)
	require.ErrorContains(t, f.Check(fakecluster.New(3)), "to run commands in nodes")
}

// Catches a custom fault that cannot be selected, or that shadows another fault.
func TestCustomFaultsAreSelectedLikeOthers(t *testing.T) {
	own, err := lightSwitch().Fault()
	require.NoError(t, err)
	for list, has := range map[string]bool{"all": true, "operator": true, "light-on:3": true,
		"all,-light-on": false, "network": false} {
		faults, err := catalogue.Parse(list, own)
		require.NoError(t, err)
		found := false
		for _, f := range faults {
			found = found || f.Name == "light-on"
		}
		require.Equal(t, has, found, list)
	}
	_, err = catalogue.Parse("light-off", own)
	require.ErrorContains(t, err, "light-on")
	_, err = catalogue.Parse("light-on=3", own)
	require.ErrorContains(t, err, "takes no value")
	for change, wrong := range map[string]func(o *nemesis.Own){
		"none means":       func(o *nemesis.Own) { o.Name = "none" },
		"valid fault name": func(o *nemesis.Own) { o.Name = "a,b" },
		"begin is missing": func(o *nemesis.Own) { o.Begin = nil },
		"proof is missing": func(o *nemesis.Own) { o.Proof = nil },
		"neither leader":   func(o *nemesis.Own) { o.On = "primary" },
	} {
		o := lightSwitch()
		wrong(&o)
		_, err := o.Fault()
		require.ErrorContains(t, err, change)
	}
	require.Equal(t, nemesis.ClassOperator, catalogue.Recorded(nemesis.Event{Fault: "light-on",
		Shown: &nemesis.Shown{}}).Class)
}

// Catches a service that is hit without being named, and one that stays dead, paused or partitioned.
func TestServicesAreHitOnlyByName(t *testing.T) {
	serviceFaults, err := primitive.OfService("registry")
	require.NoError(t, err)
	all, err := catalogue.Parse("all", serviceFaults...)
	require.NoError(t, err)
	for _, f := range all {
		require.NotContains(t, f.Name, "registry")
	}
	chosen, err := catalogue.Parse("services", serviceFaults...)
	require.NoError(t, err)
	require.Len(t, chosen, 3)
	for _, f := range chosen {
		nodes := fakecluster.New(3)
		nodes.Processes["registry"] = cluster.ProcessState{State: "running", PID: 99}
		require.NoError(t, f.Check(nodes))
		installed, outcome := f.Install(t.Context(), nodes, faulttest.Leaders{}, faulttest.Rand(1))
		require.Equal(t, nemesis.ResultInstalled, outcome.Result, outcome.Reason)
		require.Equal(t, []string{"registry"}, outcome.Targets)
		e := nemesis.Event{Fault: f.Name, Outcome: outcome}
		require.Equal(t, f.Class, catalogue.Recorded(e).Class)
		require.Equal(t, f.Halts, catalogue.Recorded(e).Halts)
		switch f.Name {
		case "kill-registry":
			require.Equal(t, "dead", nodes.Processes["registry"].State)
		case "pause-registry":
			require.Equal(t, "paused", nodes.Processes["registry"].State)
		default:
			require.Len(t, nodes.Cuts, 6, "both directions, three nodes")
		}
		healed := installed.Heal(t.Context())
		require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
		require.Equal(t, "running", nodes.Processes["registry"].State)
		require.Empty(t, nodes.Cuts)
	}
}

// coordinated is a cluster whose nodes need a service.
type coordinated struct{ *fakecluster.Cluster }

func (coordinated) Software() cluster.Software { return withRegistry{} }

type withRegistry struct{ cluster.Software }

func (withRegistry) Traits() cluster.Traits { return cluster.Traits{Services: []string{"registry"}} }

// Catches an isolated leader that keeps leading because it can still reach the coordinator.
func TestPartitionedNodesLoseTheServices(t *testing.T) {
	for name, cut := range map[string]int{"isolate-leader": 2*2 + 2, "split": 2*2 + 2, "one-way": 2} {
		nodes := fakecluster.New(3)
		f, known := catalogue.Find(name)
		require.True(t, known)
		installed, outcome := f.Install(t.Context(), coordinated{nodes}, faulttest.Leaders{"n1"}, faulttest.Rand(1))
		require.Equal(t, nemesis.ResultInstalled, outcome.Result, outcome.Reason)
		if name == "one-way" {
			require.LessOrEqual(t, len(nodes.Cuts), cut)
		} else {
			require.Len(t, nodes.Cuts, cut, name)
		}
		require.Equal(t, name != "one-way", nodes.Cuts[cluster.Link{From: outcome.Targets[0], To: "registry"}], name)
		require.Equal(t, nemesis.ResultHealed, installed.Heal(t.Context()).Result)
		require.Empty(t, nodes.Cuts)
	}
}

// Catches an error that sends the user to another environment when a small change to the test would fix it.
func TestAutoRemovedContainersCannotBeKilled(t *testing.T) {
	require.EqualError(t, nemesis.ToKill(fleeting{fakecluster.New(3)}), "nodes that outlive their process")
	require.NoError(t, nemesis.ToKill(fakecluster.New(3)))
}

// fleeting is a cluster whose nodes cannot be restarted.
type fleeting struct{ cluster.Cluster }

func (fleeting) Fleeting() string { return "nodes that outlive their process" }

// Catches a partition of other nodes than the command named, one that is not proven or not healed, and output that is
// treated as a side although it names no node.
func TestCustomFaultsPartitionTheNamedSide(t *testing.T) {
	for output, reason := range map[string]string{
		"n4 n1": "", "n1+n4,n1\r\n": "", "": "named 0 of 5", "n1 n2 n3 n4 n5": "named 5 of 5", "n1 n9": `printed "n9"`,
	} {
		synctest.Test(t, func(t *testing.T) {
			f, err := nemesis.Own{Name: "cut-copies", On: nemesis.RoleLeader, Side: word("look")}.Fault()
			require.NoError(t, err)
			nodes := &commander{Cluster: fakecluster.New(5), light: output}
			require.NoError(t, f.Check(nodes))
			installed, outcome := f.Install(t.Context(), nodes, faulttest.Leaders{"n2"}, faulttest.Rand(1))
			require.Equal(t, []string{"look n2"}, nodes.ran)
			if reason != "" {
				require.Equal(t, nemesis.ResultSkipped, outcome.Result)
				require.Contains(t, outcome.Reason, reason)
				return
			}
			require.Equal(t, nemesis.ResultInstalled, outcome.Result, outcome.Reason)
			require.Equal(t, []string{"n1", "n4"}, outcome.Targets)
			require.ElementsMatch(t, nemesis.Between(outcome.Targets, []string{"n2", "n3", "n5"}), outcome.Links)
			require.NotEmpty(t, outcome.Probes)
			require.Equal(t, nemesis.ResultHealed, installed.Heal(t.Context()).Result)
		})
	}
}

// Catches an end command that is sent to a node that has exited as the fault declares.
func TestACustomFaultRestartsItsTargetBeforeItEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own := lightSwitch()
		own.Effect.Process = faultspec.ProcessMayExit
		f, err := own.Fault()
		require.NoError(t, err)
		nodes := &commander{Cluster: fakecluster.New(3), light: "off"}
		installed, outcome := f.Install(t.Context(), nodes, faulttest.Leaders{"n1"}, faulttest.Rand(1))
		require.NoError(t, nodes.Kill(t.Context(), outcome.Targets[0]))
		healed := installed.Heal(t.Context())
		require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
		require.Equal(t, "off", nodes.light)
	})
}
