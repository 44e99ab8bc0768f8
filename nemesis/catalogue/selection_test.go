package catalogue_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/fakecluster"
	"coup/internal/testing/faulttest"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/faultlist"
)

func spelled(faults []nemesis.Fault) string {
	var all []string
	for _, f := range faults {
		all = append(all, catalogue.Spell(f))
	}
	return strings.Join(all, ",")
}

// Catches an invalid list that is accepted, and a valid one that is misinterpreted.
func TestChoose(t *testing.T) {
	for list, want := range map[string]string{
		"loss=5%":                    "loss=5%",
		"loss=0.05":                  "loss=5%",
		"loss=20%":                   "loss", // the default value
		"rate=200/s:3":               "rate=200/s:3",
		"delay=120ms":                "delay=120ms",
		"half-open=refuse":           "half-open=refuse",
		"kill=minority":              "kill=minority",
		"kill=any:2,kill":            "kill-leader,kill-all,kill-starting,kill=any:2",
		"pause,isolate=break-quorum": "pause,isolate=break-quorum",
		"clock-rate=0.50":            "clock-rate=0.5",
		"jump-clock=-2s":             "jump-clock=-2s",
		"stretch-lease=1.05":         "stretch-lease=1.05",
		"stretch-lease=10":           "stretch-lease", // the default value
		"split:2, kill-leader":       "kill-leader,split:2",
		"link,-delay,-reorder":       "loss,duplicate,corrupt,rate,slow,half-open",
		"kill:2,kill-all":            "kill-leader:2,kill-all,kill-starting:2",
		"kill-all,kill:2":            "kill-leader:2,kill-all,kill-starting:2",
		"leader,kill-leader":         "kill-leader,isolate-leader,pause-leader,stop-leader,remove-leader",
		"none":                       "",
		"split,split":                "split",
		"messages,-messages":         "",
		"partition,-split:":          "",
		"one-way,loss = 30% : 2 ":    "one-way,loss=30%:2",
	} {
		s, err := catalogue.Choose(list)
		if want == "" && list != "none" {
			require.Error(t, err, list)
			continue
		}
		require.NoError(t, err, list)
		require.Equal(t, want, spelled(s.Faults()), list)
	}
	for list, problem := range map[string]string{
		"bridge=2":            "bridge takes no value: remove =2",
		"split=2":             `split: "2" is not a list of nodes: use node names such as n1+n4`,
		"network=20%":         "network is a group and takes no value",
		"loss=120%":           `loss: "120%" is not a fraction from 1% to 90%`,
		"loss=":               "a value is missing",
		"rate=5":              `rate: "5" is not a packet rate from 1/s to 500/s`,
		"delay=1h":            `delay: "1h" is not a duration from 20ms to 500ms`,
		"kill=nobody":         `kill: "nobody" does not select any nodes: use one of any, one, minority`,
		"clock-rate=1":        "clock-rate: \"1\" is not a rate from 0.01 to 100",
		"clock-rate=-2":       "is not a rate from",
		"jump-clock=5ms":      "is not a duration from 200ms to 1m0s",
		"stretch-lease=NaN":   "is not a slowdown factor from",
		"strobe-clock=1s":     "strobe-clock takes no value",
		"half-open=shut":      `half-open: "shut" is neither silence nor refuse`,
		"split:0":             "a weight is a number from 1 to 9",
		"split:many":          "a weight is a number from 1 to 9",
		"none,split":          "none cannot be combined",
		"-none":               "none takes no dash",
		"loss=5%,loss=6%":     "loss is selected twice, as loss=5% and as loss=6%: remove one of the two",
		"split,-split":        "split is both selected and excluded",
		"-split,split":        "split is both excluded and selected",
		"-split":              "every selected fault is also excluded",
		"all,-loss=5%":        "neither value nor weight",
		"netwrok":             `there is no fault "netwrok"; did you mean "network"?`,
		"kill-leader split":   `separate faults with commas: kill-leader,split`,
		"split,,loss":         `there is no fault ""`,
		"process,-processs:3": "neither value nor weight",
	} {
		_, err := catalogue.Choose(list)
		require.ErrorContains(t, err, problem, list)
		require.NotContains(t, err.Error(), "\n")
	}
}

// Catches a weight without effect.
func TestWeightsShapeThePlan(t *testing.T) {
	s, err := catalogue.Choose("kill-leader,split:3")
	require.NoError(t, err)
	count := map[string]int{}
	for _, p := range nemesis.Plan(faulttest.Rand(1), s.Faults(), nemesis.Timing{End: 1000 * time.Second,
		Interval: time.Second}) {
		count[p.Fault]++
	}
	require.InDelta(t, 3*count["kill-leader"], count["split"], 4)
	require.Greater(t, count["kill-leader"], 200)
}

// lacking is a cluster that cannot delay packets.
type lacking struct{ *fakecluster.Cluster }

func (lacking) Degrades(_ context.Context, d cluster.Disturbance) error {
	if d == cluster.Delay || d == cluster.Reorder {
		return errors.New("this kernel lacks sch_netem")
	}
	return nil
}

// Catches a group that fails because of one of its faults, and a fault that is dropped silently
// although it was named.
func TestGroupsOmitUnsupportedFaults(t *testing.T) {
	on := func(list string, c cluster.Cluster) ([]nemesis.Fault, []catalogue.LeftOut, error) {
		s, err := catalogue.Choose(list)
		require.NoError(t, err)
		return s.On(c)
	}
	faults, left, err := on("link", lacking{fakecluster.New(5)})
	require.NoError(t, err)
	require.Equal(t, "loss,duplicate,corrupt,rate,slow,half-open", spelled(faults))
	require.Len(t, left, 2)
	require.Equal(t, "delay", left[0].Fault.Name)
	require.EqualError(t, left[0].Reason, "delay does not work in fake: this kernel lacks sch_netem")

	_, _, err = on("link,delay", lacking{fakecluster.New(5)})
	require.ErrorContains(t, err, "this kernel lacks sch_netem")
	_, _, err = on("all,-network,-process,-membership,-operator", fakecluster.New(5))
	require.ErrorIs(t, err, faultlist.ErrNothingLeft, "what simulated nodes suffer by themselves does not happen here")
	_, _, err = on("crashes", fakecluster.New(5))
	require.EqualError(t, err, "crashes needs the simulator: use --env sim")
	_, _, err = on("partition", fakecluster.New(2))
	require.ErrorContains(t, err, "needs at least 3 nodes")
	faults, left, err = on("partition", fakecluster.New(3))
	require.NoError(t, err)
	require.True(t, slices.ContainsFunc(left, func(l catalogue.LeftOut) bool { return l.Fault.Name == "majorities-ring" }))
	require.NotEmpty(t, faults)
	faults, left, err = on("none", fakecluster.New(3))
	require.NoError(t, err)
	require.Empty(t, faults)
	require.Empty(t, left)
}

// Catches a value that cannot be parsed in the form in which it is printed.
func TestSettingsAreSpelledAsTheyAreRead(t *testing.T) {
	for _, f := range catalogue.All() {
		if f.Value.With == nil {
			continue
		}
		require.NotEmpty(t, f.Value.Meaning, f.Name)
		if f.Value.Now == "" {
			continue
		}
		again, err := f.Value.With(f.Value.Now)
		require.NoError(t, err, f.Name)
		require.Equal(t, f.Value.Now, again.Value.Now)
	}
}

// Every list is either rejected with a one-line error, or keeps its meaning when it is printed and parsed again.
func FuzzChoose(f *testing.F) {
	for _, seed := range []string{"all", "none", "network,-loss", "loss=20%:2", "split:2", "rate=7/s", "delay=50ms",
		"half-open=silence", "loss=1e-2", "loss=NaN", " , ", "-", "=", ":"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, list string) {
		s, err := catalogue.Choose(list)
		if err != nil {
			require.Empty(t, s.Faults())
			require.NotContains(t, err.Error(), "\n")
			return
		}
		if len(s.Faults()) == 0 {
			return
		}
		again, err := catalogue.Choose(spelled(s.Faults()))
		require.NoError(t, err, spelled(s.Faults()))
		require.Equal(t, spelled(s.Faults()), spelled(again.Faults()))
	})
}

// Catches a built-in group that shadows a system's custom fault.
func TestASystemsOwnNameComesBeforeAGroup(t *testing.T) {
	mine := nemesis.Fault{Name: "corruption", Summary: "mine"}
	faults, err := catalogue.Parse("corruption", mine)
	require.NoError(t, err)
	require.Equal(t, "mine", faults[0].Summary)
	require.Len(t, faults, 1)
}
