package batch

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
)

func TestAnExpectationMatchesOnlyTheSpecificFailure(t *testing.T) {
	for output, want := range map[string]string{
		`{"stats":{"ok":9},"coverage":{"rows":[{"windows":1},{"windows":0}]}}`:  "",
		`{"stats":{"ok":9},"coverage":{"rows":[]}}`:                             "",
		`{"stats":{"ok":0},"coverage":{"rows":[{"windows":0}]}}`:                "no operation succeeded",
		`{"stats":{"ok":9},"coverage":{"rows":[{"windows":0}]}}`:                "no fault was injected",
		`{"ok":9,"windows":[{}],"coverage":[{"windows":2}]}`:                    "",
		`{"ok":0,"windows":[{}],"coverage":[]}`:                                 "no operation succeeded",
		`{"ok":9,"windows":[{}],"coverage":[{"windows":0}]}`:                    "no fault was injected",
		`{"verdict":"unavailable","runs":[{"seed":3,"verdict":"unavailable"}]}`: "no operation succeeded with seed 3",
	} {
		command := "run"
		if strings.HasPrefix(output, `{"ok"`) {
			command = "soak"
		} else if strings.Contains(output, `"runs"`) {
			command = "sweep"
		}
		summary, err := decodeOutcome(command, []byte(output))
		require.NoError(t, err)
		r := Result{Expect: record.Unavailable, Verdict: record.Unavailable,
			Untested: summary.Untested()}
		require.Equal(t, want, r.Untested, output)
		require.Equal(t, want == "", r.AsExpected(), output)
	}

	known, err := readKnown(map[string]any{"expect": "violation", "link": "https://example.org/7", "says": "assert.*log"})
	require.NoError(t, err)
	r := Result{Known: known, Verdict: record.Violation, Reasons: []string{"n1 died: out of range"}}
	require.False(t, r.AsExpected())
	r.Reasons = []string{"n1 died: assertion in log.c"}
	require.True(t, r.AsExpected())
	_, err = readKnown(map[string]any{"expect": "violation", "link": "https://example.org/7", "says": "("})
	require.ErrorContains(t, err, "says")
}

func TestAnExpectationThatMatchesAnyFailureGetsAWarning(t *testing.T) {
	const cell = "[[cells]]\ncommand = 'run'\nexpect = 'violation'\nlink = 'https://example.org/7'\n"
	p, err := Read("mine", []byte("budget = '1h'\n[[cells]]\ncommand = 'run'\n"+
		cell+"says = 'assert'\n"+cell+"checkers = ['votes']\n"+cell+"system = 'etcd'\n"))
	require.NoError(t, err)
	require.Len(t, p.Warnings(), 1)
	require.Contains(t, p.Warnings()[0], `cell "run system=etcd"`)

	for _, name := range Names() {
		text, err := Text(name)
		require.NoError(t, err)
		p, err := Read(name, text)
		require.NoError(t, err)
		require.Empty(t, p.Warnings(), name)
	}
}

func TestAnExpectedFailureHidesNoOther(t *testing.T) {
	known, expected := Known{ReasonPattern: "has a gap"}, checker.Failure{Proof: []string{"the index has a gap"}}
	both := violation("", expected, checker.Failure{Signature: "lost write"})
	require.Contains(t, known.unexpected(both), "lost write")
	known.Entries = []checker.KnownFailure{{Signature: "lost write", Link: "1"}}
	require.Empty(t, known.unexpected(both))
}

func TestNoKeyOfACellIsDroppedSilently(t *testing.T) {
	p, err := Read("mine", []byte(`budget = "1h"
disk = "2 gb"
cells = [{command = "sweep", env = "Sim", keep_going = false}, {command = "run", keep_going = true},
  {command = "run", program = ["a", "b"], Duration = "5s"}]`))
	require.NoError(t, err)
	require.True(t, p.Cells[0].simulated())
	require.NotContains(t, p.Cells[0].arguments(time.Minute), "--keep-going=true")
	require.True(t, p.Cells[1].searches())
	require.True(t, p.Cells[1].same(Cell{Command: []string{"run", "--keep_going=true"}}), "as stored batches have it")
	require.Contains(t, p.Cells[2].arguments(time.Minute), "--duration="+p.Cells[2].duration(time.Minute).String())
	require.Len(t, p.Warnings(), 2)
	require.Contains(t, p.Warnings()[0], "cell 3: Duration is ignored")
	require.Contains(t, p.Warnings()[1], "cell 3: program is ignored")

	_, err = Read("mine", []byte("[[cells]]\ncommand = 'run'\nbudget = '1h'"))
	require.ErrorContains(t, err, "move it above")
}

func TestADiskLimitMayHaveABinaryUnit(t *testing.T) {
	p, err := Read("mine", []byte("budget = '1h'\ndisk = '2 GiB'\ncells = [{command = 'run'}]"))
	require.NoError(t, err)
	require.Equal(t, int64(2<<30), p.Disk)
}

func TestCellsAreComparedByMeaning(t *testing.T) {
	plain := Cell{Command: []string{"run", "--warm-up=60s"}}
	spelled := Cell{Command: []string{"run", "--consistency=linearizable", "--warm_up=1m"}}
	require.True(t, plain.same(spelled))
	require.False(t, plain.same(Cell{Command: []string{"soak", "--warm-up=60s"}}))
	spelled.Subject.Declared = []string{"--consistency=stale-reads"}
	require.False(t, plain.same(spelled), "it is not the default of this system")
}
