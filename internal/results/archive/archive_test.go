package archive

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func write(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
}

// Catches a run that is not listed because its directory lacks a file, a killed run that is listed as a pass, and a
// soak that is not listed as a run.
func TestListHasWhatThereIs(t *testing.T) {
	results := t.TempDir()
	at := func(name string) string { return filepath.Join(results, "runs", name) }
	write(t, at("run/20261220T010203Z/run.json"),
		`{"schema":1,"environment":"sim","seed":7,"options":{"faults":["split"],"nodes":5}}`)
	write(t, at("run/20261220T010203Z/verdict.json"),
		`{"schema":1,"verdict":"violation","reasons":[{"verdict":"inconclusive","text":"split never happened."},{"verdict":"violation","text":"k1 is broken. And more."}],"stats":{"invoked":12}}`)
	write(t, at("run/20261221T010203Z/run.json"), `{"schema":1,"environment":"docker"}`)
	write(t, at("soak/20261219T010203Z-2/soak.json"),
		`{"schema":1,"verdict":"pass","took_ns":3600000000000,"operations":5,"recovery":[{"fault":"all","count":3,"median_ns":7}]}`)
	write(t, at("run/20261222T010203Z/run.json"), `{"schema":1,`)
	write(t, at("run/notes/run.json"), `{}`)
	runs, err := List(results)
	require.NoError(t, err)
	require.Len(t, runs, 4)
	require.Equal(t, notChecked, runs[0].Verdict)
	require.Contains(t, runs[0].Why, "damaged")
	runs = runs[1:]
	require.Equal(t, []string{"run/20261221T010203Z", "run/20261220T010203Z", "soak/20261219T010203Z-2"},
		[]string{runs[0].Name, runs[1].Name, runs[2].Name})
	require.Equal(t, notChecked, runs[0].Verdict)
	require.True(t, runs[0].Failed() && runs[1].Failed() && !runs[2].Failed())
	require.Equal(t, []string{"split"}, runs[1].Faults)
	require.Equal(t, "k1 is broken. And more.", runs[1].Why, "what gave the verdict")
	require.Equal(t, time.Hour, runs[2].Length)
	require.EqualValues(t, 7, runs[2].Recovery)

	found, err := Find(results, "20T010203Z")
	require.NoError(t, err)
	require.Equal(t, runs[1].Name, found.Name)
	found, err = Find(results, "run")
	require.NoError(t, err)
	require.Equal(t, "run/20261222T010203Z", found.Name, "the newest of its name")
	_, err = Find(results, "010203Z")
	require.ErrorContains(t, err, "matches 3 runs")
	for _, name := range []string{"", "nothing", "../../etc/20261220T010203Z"} {
		_, err = Find(results, name)
		require.Error(t, err, name)
	}
	runs, err = List(t.TempDir())
	require.NoError(t, err)
	require.Empty(t, runs)
}

// Catches a listing that follows symbolic links, so that removing old runs would delete data stored elsewhere. It also
// catches one that shows nothing about a run because an irrelevant part of its file is corrupt.
func TestLinksLeadToNoRuns(t *testing.T) {
	results, kept := t.TempDir(), t.TempDir()
	write(t, filepath.Join(kept, "20261218T010203Z", "run.json"), `{"schema":1,"environment":"sim"}`)
	mine := filepath.Join(results, "runs", "run")
	write(t, filepath.Join(mine, "20261220T010203Z", "run.json"), `{"schema":1,"environment":"sim","problems":"many","seed":7}`)
	require.NoError(t, os.Symlink(kept, filepath.Join(results, "runs", "kept")))
	require.NoError(t, os.Symlink(filepath.Join(kept, "20261218T010203Z"), filepath.Join(mine, "20261218T010203Z")))
	require.NoError(t, os.Symlink("run/20261220T010203Z", filepath.Join(results, "runs", "latest")))
	runs, err := List(results)
	require.NoError(t, err)
	require.Len(t, runs, 1)
	require.EqualValues(t, 7, runs[0].Seed)
}

// Catches a change that is reported as a regression although it is within the variation between runs, and a reversed
// sign.
func TestAssessments(t *testing.T) {
	row := func(more bool, a, b []float64) Row { return Row{Figure{Name: "x", More: more}, a, b} }
	night := func(typical, outlier float64) []float64 { // 20 runs, one of which is an outlier
		all := []float64{outlier}
		for i := range 19 {
			all = append(all, typical+float64(i*7%19)/20)
		}
		return all
	}
	require.Equal(t, "worse", row(false, night(1, 9), night(1.7, 0.5)).Assessment(), "one slow run hides nothing")
	require.Equal(t, "within normal variation", row(false, night(1, 9), night(1.1, 0.5)).Assessment())
	for want, r := range map[string]Row{
		"worse":                   row(false, []float64{1, 1.1, 1.2}, []float64{2, 2.1}),
		"better":                  row(true, []float64{1, 1.1, 1.2}, []float64{2, 2.1}),
		"within normal variation": row(false, []float64{1, 3}, []float64{2, 4}),
		"":                        row(false, []float64{1}, []float64{2}),
	} {
		require.Equal(t, want, r.Assessment())
	}
	rows := []Row{{Figure{Name: "recovery", IsTime: true}, []float64{1}, []float64{1.3}},
		{Figure{Name: "gap", IsTime: true}, nil, []float64{6}}}
	for text, want := range map[string]bool{
		"recovery > +20%": true, "recovery > 40%": false, "recovery > 1.2s": true, "recovery < 2s": true,
		"gap > 5s": true, "gap>7s": false,
	} {
		c, err := ParseCondition(text)
		require.NoError(t, err, text)
		holds, _, err := c.Holds(rows)
		require.NoError(t, err, text)
		require.Equal(t, want, holds, text)
	}
	c, err := ParseCondition("gap > +20%")
	require.NoError(t, err)
	_, _, err = c.Holds(rows)
	require.ErrorContains(t, err, "only one side")
	for _, text := range []string{"", "recovery", "recovery > lots", "recovery >> 2s", "recovery > 20 apples"} {
		_, err := ParseCondition(text)
		require.Error(t, err, text)
	}
}

// Catches a comparison that omits options which explain its figures, and long lists whose difference is not visible.
func TestFactsTellWhatDiffers(t *testing.T) {
	results := t.TempDir()
	run := func(day, options, program, why string) Run {
		dir := filepath.Join(results, "runs", "run", "202612"+day+"T010203Z")
		write(t, filepath.Join(dir, "run.json"),
			`{"schema":1,"environment":"netns","seed":7,"versions":{"raftnode":"devel"},"program":{"sha256":"`+program+
				`"},"options":`+options+`}`)
		write(t, filepath.Join(dir, "verdict.json"),
			`{"schema":1,"verdict":"violation","reasons":[{"verdict":"violation","text":"`+why+`"}]}`)
		return At(dir)
	}
	a := run("20",
		`{"nodes":3,"faults":["split","kill-all","grow"],"rate":70,"op_timeout_ns":1500000000,"sessions":true,"repeat":"a"}`,
		"aaaaaaaaaaaaaaaaaaaa", "k1 is broken. And more.")
	b := run("21",
		`{"nodes":3,"faults":["split","kill-all","shrink"],"rate":200,"op_timeout_ns":500000000,"sessions":false,"repeat":"b"}`,
		"bbbbbbbbbbbbbbbbbbbb", "k2 is broken. And more.")
	require.Equal(t, []Fact{
		{"runs", "run/20261220T010203Z", "run/20261221T010203Z"}, {"verdict", "violation", "violation"},
		{"why", "k1 is broken.", "k2 is broken."},
		{"program", "aaaaaaaaaaaa", "bbbbbbbbbbbb"}, {"faults on one side only", "grow", "shrink"},
		{"op timeout", "1.5s", "500ms"}, {"rate", "70", "200"}, {"sessions", "true", "-"},
	}, Facts([]Run{a}, []Run{b}))
	require.Equal(t, []Fact{{"runs", "2 runs", a.Name}, {"verdict", "violation", "violation"}},
		Facts([]Run{a, a}, []Run{a}))
}

// Catches a comparison that omits the operations that succeeded during a fault, or separates the figures of one fault.
func TestFiguresOfFaults(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "runs", "run", "20261220T010203Z")
	write(t, filepath.Join(dir, "run.json"), `{"schema":1}`)
	write(t, filepath.Join(dir, "verdict.json"),
		`{"schema":1,"verdict":"pass","coverage":{"rows":[{"fault":"split","read":{"invoked":3,"ok":2},"write":{"invoked":1,"ok":1}}]},`+
			`"recovery":[{"fault":"all","count":1,"median_ns":5},{"fault":"grow","count":1,"median_ns":5},{"fault":"split","count":1,"median_ns":5}]}`)
	rows, err := Compare([]Run{At(dir)}, []Run{At(dir)})
	require.NoError(t, err)
	var names []string
	for _, row := range rows {
		names = append(names, row.Name)
	}
	require.Equal(t, []string{"recovery", "faults in force", "recovery from grow", "recovery from split",
		"ok under split"}, names)
	last := rows[len(rows)-1]
	require.Equal(t, []float64{0.75}, last.A)
	require.Equal(t, "75%", last.String(0.75))
}
