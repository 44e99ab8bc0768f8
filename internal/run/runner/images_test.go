package runner

import (
	"cmp"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/disktrace"
	"coup/internal/run/imageplan"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/crashfault"
)

func imageSetupFor(t *testing.T, duration time.Duration, value string, others ...nemesis.Fault) Setup {
	search, _ := catalogue.Find(crashfault.SearchName)
	if value != "" {
		var err error
		search, err = search.Value.With(value)
		require.NoError(t, err)
	}
	s := Setup{Options: Defaults(), Faults: append(others, search), Observer: Silent{}}
	s.Options.Environment, s.Options.Adaptive, s.Options.Duration = "netns", true, duration
	return s
}

func TestWhichRunsUseCrashImages(t *testing.T) {
	other, _ := catalogue.Find("kill-all")
	require.True(t, imageSetupFor(t, time.Minute, "").planImages().Records)
	require.False(t, imageSetupFor(t, time.Minute, "running").planImages().FirstStart)
	require.NotNil(t, imageSetupFor(t, 2*time.Minute, "", other).planImages().recording)
	require.Nil(t, imageSetupFor(t, time.Minute, "", other).planImages().recording)
	require.Nil(t, imageSetupFor(t, time.Hour, "live").planImages().recording)
	replay := imageSetupFor(t, time.Hour, "")
	replay.Options.Schedule = []nemesis.Planned{}
	require.Nil(t, replay.planImages().recording)
}

type recorded = disktrace.Environment

type recordedCluster struct {
	cluster.Cluster
	recorded
}

func TestAFullTraceLeavesMoreTimeToLiveCrashes(t *testing.T) {
	s := imageSetupFor(t, 3*time.Minute, "")
	r := &running{Setup: s, images: s.planImages(), cluster: recordedCluster{}, clock: time.Now().Add(-time.Minute)}
	require.Equal(t, 3*time.Minute, r.liveDuration(new(loop)), "nothing is recorded")
	trace := r.images.recording.NewTrace("n1", filepath.Join(t.TempDir(), "trace"))
	defer trace.Remove()
	require.Equal(t, time.Minute, r.liveDuration(new(loop)))
	require.Equal(t, 3*time.Minute, r.liveDuration(&loop{live: liveCheck{found: "a write was lost"}}))
	r.images.recording.Limit = 1 << 20
	trace.Append(disktrace.Entry{Kind: disktrace.Write, Data: make([]byte, 2<<20)})
	require.GreaterOrEqual(t, r.liveDuration(new(loop)), 2*time.Minute)
	r.announceEndOfRecording()
	require.Contains(t, r.info.Scope.Notes[0], "limit of 1 MiB")
}

func TestAFailedSearchChecksTheImagesBeforeItsFirstFault(t *testing.T) {
	other, _ := catalogue.Find("kill-all")
	sole, stopping := imageSetupFor(t, time.Hour, ""), imageSetupFor(t, time.Hour, "")
	stopping.Options.StopAtViolation = true
	ended, outage := record.Timeline{Final: time.Minute}, []string{"Reads fail."}
	for name, c := range map[string]struct {
		setup Setup
		loop  *loop
		until time.Duration
		ok    bool
	}{
		"passed":             {sole, &loop{timeline: ended}, 0, true},
		"unavailable":        {sole, &loop{timeline: ended, missed: outage}, 9 * time.Second, true},
		"ended early":        {sole, &loop{exits: exitTracker{dead: true}}, 0, false},
		"stops at a failure": {stopping, &loop{timeline: ended, missed: outage}, 0, false},
		"has other faults":   {imageSetupFor(t, time.Hour, "", other), &loop{timeline: ended, missed: outage}, 0, false},
	} {
		r := &running{Setup: c.setup, images: c.setup.planImages()}
		r.images.events = []nemesis.Event{{Start: time.Second, FirstStart: true}, {Start: 9 * time.Second},
			{Start: 20 * time.Second}}
		window, ok := r.images.Window(r.ending(t.Context(), c.loop))
		require.Equal(t, c.ok, ok, name)
		require.Equal(t, imageplan.Window{Until: c.until}, window, name)
	}
}

// Catches a known bug that hides all bugs that images would find.
func TestImagesAfterAFailureThatMustHideNoOther(t *testing.T) {
	const firstFault, suspect = 9 * time.Second, 20 * time.Second
	other, _ := catalogue.Find("kill-all")
	fresh := checker.Failure{At: time.Minute, Suspects: []checker.Suspect{{At: 50 * time.Second}, {At: suspect}}}
	known := fresh
	known.Known = "https://example.org/1"
	const always = imageplan.AnyFailure
	upTo := func(until, intact time.Duration) imageplan.Window {
		return imageplan.Window{Until: until, Intact: intact}
	}
	crashed, usual := loop{exits: exitTracker{dead: true}}, upTo(suspect, firstFault)
	type failures = []checker.Failure
	for name, c := range map[string]struct {
		after    imageplan.After
		stops    bool
		failures failures
		loop     *loop
		unhealed string
		want     imageplan.Window
	}{
		"known":                 {failures: failures{known}, want: usual},
		"new":                   {failures: failures{known, fresh}},
		"none that is proven":   {},
		"stops at a failure":    {stops: true, failures: failures{known}},
		"keeps going":           {after: always, stops: true, failures: failures{fresh}, want: usual},
		"has had its images":    {after: imageplan.NoFailure, failures: failures{known}},
		"at an unknown time":    {after: always, failures: failures{known, {}}, want: upTo(firstFault, firstFault)},
		"before any fault":      {after: always, failures: failures{{At: 5}}, want: upTo(5, 5)},
		"unnoticed by the loop": {failures: failures{known}, loop: &loop{timeline: record.Timeline{Final: 1}}, want: usual},
		"harmless": {after: always, failures: failures{{Kind: record.AnomalyWatchGap, At: 5}, known},
			want: usual},
		"harness error":     {failures: failures{known}, loop: &loop{problems: []string{"The client exited."}}},
		"a node stays down": {failures: failures{known}, unhealed: "kill-all", want: usual},
		"a partition stays": {failures: failures{known}, unhealed: "split"},
	} {
		s := imageSetupFor(t, time.Hour, "", other)
		s.Images.After, s.Options.StopAtViolation, s.Known = c.after, c.stops, make([]checker.KnownFailure, 1)
		r := &running{Setup: s, images: s.planImages()}
		r.images.events = []nemesis.Event{{Start: firstFault}}
		if c.unhealed != "" {
			r.images.events = append(r.images.events, nemesis.Event{ID: 2, Fault: c.unhealed, Phase: nemesis.Install})
		}
		ending := r.ending(t.Context(), cmp.Or(c.loop, &crashed))
		ending.Diagnose = func() failures { return c.failures }
		window, ok := r.images.Window(ending)
		require.Equal(t, c.want, window, name)
		require.Equal(t, c.want.Until > 0, ok, name)
	}
}

// Catches an outage that is reported because the removed spare node of the trial does not serve on an image.
func TestTheTrialOfMembershipRequestsHasNoImages(t *testing.T) {
	images := crashImages{Plan: imageplan.Plan{FirstStart: true}, formed: 1, tried: 3}
	timeline := record.Timeline{Formed: 2, Load: 5}
	require.Equal(t, []record.Span{{From: 1, To: 2}, {From: 3, To: 5}}, images.excluded(timeline, false))
	images.tried = 0
	require.Equal(t, []record.Span{{From: 1, To: 2}}, images.excluded(timeline, false))
}

// Catches a run that takes a quarter longer than its duration.
func TestTheFirstStartAndTheImagesArePartOfTheDuration(t *testing.T) {
	other, _ := catalogue.Find("kill-all")
	s := imageSetupFor(t, 4*time.Minute, "", other)
	r := &running{Setup: s, images: s.planImages(), cluster: recordedCluster{}, clock: time.Now()}
	defer r.images.recording.NewTrace("n1", filepath.Join(t.TempDir(), "trace")).Remove()
	r.images.formed = time.Second
	l := &loop{timeline: record.Timeline{Formed: 11 * time.Second}}
	l.reserved = r.reservedTime(l)
	require.Equal(t, 185*time.Second, r.liveDuration(l))
	require.Equal(t, 30*time.Second, r.images.Budget(r.liveDuration(l)+l.reserved, imageplan.Window{}))

	r.Options.Adaptive = false
	require.Zero(t, r.reservedTime(l), "a fixed schedule needs its whole duration")
}
