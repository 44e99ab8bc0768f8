package script

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

func mustParse(t *testing.T, text string) Script {
	t.Helper()
	s, err := Parse(text)
	require.NoError(t, err)
	return s
}

func TestParse(t *testing.T) {
	s := mustParse(t, "# title\n\ncut leader+follower from others as old # why\n"+
		"Wait until leader other than old within 1500ms as new; heal\n")
	require.Equal(t, []Step{
		{Form: Cut, Nodes: Selector{Leader, Follower}, Others: Selector{Others}, Name: "old"},
		{Form: AwaitLeader, Nodes: Selector{"old"}, Within: 1500 * time.Millisecond, Name: "new"},
		{Form: HealAll},
	}, s.Steps)
}

// A stored run has its script only as an item of --faults, which ends at a comma and takes a weight after a colon.
func TestEveryFormSurvivesPrinting(t *testing.T) {
	example := strings.NewReplacer("NODES", "n1+follower", "NODE", "n2", "OTHERS", "others", "OTHER", "n2", "TIME", "1m30.5s",
		"LATEST", "2m0s", "OFFSET", "-3s", "DELAY", "50ms", "RATE", "0.5",
		"COUNT", "7", "LOAD", "burst", "OPERATION", "compact", "POINT", `"log Saved #\x2c \"a\x3ab\"; done"`)
	for _, form := range Forms {
		line := example.Replace(string(form))
		if form.selects() && !form.elects() {
			line += " except n3"
		}
		if form.crashesAtPoint() {
			line += " mode torn skip 3"
		}
		if form.awaitsEvent() {
			line += " within 2s"
		}
		if form.selects() || form.makesNode() {
			line += " as victim"
		}
		if slices.Contains(Preparations, form) {
			line = "wait 1s; " + line
		} else {
			line = "crash n3 at rare; " + line
		}
		s := mustParse(t, line)
		assert.Equal(t, form, s.Steps[1].Form)
		assert.Equal(t, line, s.String())
		assert.False(t, strings.ContainsAny(s.String(), ",:"), line)
	}
}

func TestAMistakeNamesItsLine(t *testing.T) {
	for text, want := range map[string]string{
		"":                                       "the script has no steps",
		"heal\nkill leader":                      `line 2: there is no step "kill": use choose, isolate`,
		"crash n1, n2":                           `line 1: cannot read "crash n1, n2": write "crash NODES" or "crash NODE at POINT" or "crash NODES after fsync" or "crash NODE during fsync"; join nodes with +`,
		"heal; wait 1s; wait 5":                  `line 1, step 3: "5" is not a time`,
		"wait 2s to 1s":                          "1s must be longer than 2s",
		"wait 1s except n1":                      `takes no "except"`,
		"\n\nstart victim":                       `line 3: "victim" selects no nodes`,
		"shift clock of n1 by 1ms":               `"1ms" is not a duration from 200ms`,
		"scale clock of n1 by NaN":               `"nan" is not a rate`,
		"wait 5":                                 `line 1: "5" is not a time`,
		"wait -1s":                               `"-1s" is not a time`,
		"wait until 0 writes":                    `"0" is not a number`,
		"after soon: heal":                       `"soon" is not a time`,
		"crash n1 at wal":                        "wal is not a crash point",
		"crash n1 at any mode stall":             `"stall" is not a mode`,
		"heal n1 skip 2":                         `only a crash point takes "skip"`,
		"crash n1\nthen crash at any":            `line 2: "then crash at POINT" must directly follow`,
		"load heavy":                             `"heavy" is not a load`,
		"remove followers":                       "remove needs one node",
		"choose n1+n2 as pair\nflood pair":       "line 2: flood needs one node",
		"choose leader":                          "choose needs a name",
		"crash n1 as a\ncrash n2 as a":           "line 2: the name a is already taken",
		"crash n1 as clients":                    `"clients" cannot be a name`,
		"crash n1 as n2":                         `"n2" cannot be a name`,
		"wait 1s as a":                           `takes no "as"`,
		"crash n1 within 1s":                     `only "wait until" takes "within"`,
		"hold leader\nremove follower":           "line 2: a script cannot both hold messages and change a member",
		"crash n1\nadd spare voter":              `line 2: "add spare voter" needs a cluster without faults: put it before "crash n1"`,
		"expel n1\nadd n1":                       `line 2: a script with "expel" can neither send other membership requests`,
		"replace n1 with all":                    "replace needs one node",
		strings.Repeat("start spare node\n", 5):  "line 5: a script has at most 4 spare nodes",
		"wait 6m\nwait until 1 writes within 5m": "line 2: a script waits for at most 10m0s",
		strings.Repeat("heal\n", 1_000_000):      "line 201: a script has at most 200 steps",
	} {
		_, err := Parse(text)
		assert.ErrorContains(t, err, want)
	}
}

func TestLoadReadsFilesAsWindowsSavesThem(t *testing.T) {
	const text = "# A title\r\nisolate leader\r\nwait 1s\r\n"
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	require.NoError(t, err)
	for _, content := range []string{text, "\ufeff" + text, wide} {
		path := filepath.Join(t.TempDir(), "my test.script")
		require.NoError(t, os.WriteFile(path, []byte(content), 0o644))
		s, err := Load(path)
		require.NoError(t, err)
		require.Equal(t, "isolate leader; wait 1s", s.String())
	}
	_, err = Load("missing.script")
	require.ErrorIs(t, err, os.ErrNotExist)
	s, err := Load("heal; wait 1s")
	require.NoError(t, err)
	require.Len(t, s.Steps, 2)
}

func TestWithoutKeepsTheNamesInUse(t *testing.T) {
	s := mustParse(t, "isolate leader as old; wait until leader other than old as new; crash new; heal")
	assert.Equal(t, "choose leader as old; wait until leader other than old as new; crash new; heal",
		s.Without(0, 1).String())
	assert.Equal(t, "isolate leader; choose leader as new; crash new; heal", s.Without(1, 2).String())
	assert.Equal(t, "heal", s.Without(0, 3).String())
	assert.Equal(t, "choose leader as old; choose any except old as next; start next",
		mustParse(t, "pause leader as old; crash any except old as next; start next").Without(0, 2).String())
	for from := range s.Steps {
		fewer := s.Without(from, from+1)
		assert.Equal(t, s.Size()-1, fewer.Size())
		assert.Equal(t, fewer, mustParse(t, fewer.String()))
	}
}

func TestWithoutKeepsTheTimesOfTheOtherSteps(t *testing.T) {
	s := mustParse(t, "pause n1; after 1s: crash n2 at rare; then crash at any; after 200ms: resume n1")
	assert.Equal(t, "pause n1; after 1.2s: resume n1", s.Without(1, 2).String())
}

func TestCompact(t *testing.T) {
	s := mustParse(t, "choose leader as a; choose any as unused; after 1s: choose follower as b; crash b; "+
		"choose leader as c; wait until leader other than c; start b; pause a")
	assert.Equal(t, "choose leader as a; after 1s: crash follower as b; choose leader as c; "+
		"wait until leader other than c; start b; pause a", s.Compact().String())
}

func FuzzParse(f *testing.F) {
	f.Add("isolate leader as old\nwait until old caught up within 2s; cut old+n2 from others")
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := Parse(text); err == nil {
			require.Equal(t, s, mustParse(t, s.String()))
		}
	})
}

type fiveNodes struct {
	*rand.Rand
	leader string
}

func (fiveNodes) Nodes() []string { return []string{"n1", "n2", "n3", "n4", "n5"} }

func (c fiveNodes) Leader() (string, error) {
	if c.leader == "" {
		return "", errors.New("no leader")
	}
	return c.leader, nil
}

func (c fiveNodes) LatestLeader() string { return c.leader }

func (c fiveNodes) Dispensable(down []string) ([]string, int) { return c.Nodes(), 2 - len(down) }

func TestResolve(t *testing.T) {
	for seed := range uint64(20) {
		r := NewResolver(fiveNodes{rand.New(rand.NewPCG(seed, 0)), "n3"})
		resolve := func(selector string, taken ...string) []string {
			nodes, err := r.Resolve(strings.Split(selector, "+"), taken)
			require.NoError(t, err)
			return nodes
		}
		require.Equal(t, []string{"n1", "n2", "n4", "n5"}, resolve("followers"))
		require.Equal(t, []string{"n2", "n3", "n5"}, resolve("others", "n1", "n4"))
		require.Len(t, resolve("follower+follower+any"), 3)
		require.Len(t, resolve("majority"), 3)
		require.Len(t, resolve("half"), 2)
		require.NotContains(t, resolve("majority"), "n3")

		r.Name("named", []string{"n1", "n2", "n4"})
		require.Equal(t, []string{"n5"}, resolve("follower"))
		require.Equal(t, []string{"n3", "n5"}, resolve("leader+minority"))

		_, err := r.Resolve(Selector{Leader}, []string{"n3"})
		require.EqualError(t, err, "leader selects no node")
		_, err = r.Resolve(Selector{Followers, Follower}, nil)
		require.EqualError(t, err, "a cluster of 5 has too few followers")
	}
}
