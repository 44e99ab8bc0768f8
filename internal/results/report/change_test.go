package report

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge"
	"coup/internal/results/rundir"
	"coup/internal/testing/stored"
)

// An object is one line of a record, or the whole of run.json.
type object = map[string]any

// A change is one edit to a run directory. Its do function reports whether there was anything to edit.
type change struct {
	inside bool // a simulation settles and compares its nodes itself, so there only the seal reveals the change
	name   string
	do     func(t *testing.T, f directory) bool
	// seal means that only the seal on the run's files reveals the change.
	seal bool
}

// A folder is a run directory that is being edited.
type directory struct{ dir string }

func (f directory) read(t *testing.T, name string) []byte {
	text, err := os.ReadFile(filepath.Join(f.dir, name))
	require.NoError(t, err)
	return text
}

func (f directory) write(t *testing.T, name string, text []byte) {
	require.NoError(t, os.WriteFile(filepath.Join(f.dir, name), text, 0o600))
}

func decoded(t *testing.T, text []byte) (o object) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	require.NoError(t, decoder.Decode(&o))
	return o
}

// lines edits all lines of a file at once.
func lines(name string, edit func([]string) []string) func(*testing.T, directory) bool {
	return func(t *testing.T, f directory) bool {
		was := strings.SplitAfter(string(f.read(t, name)), "\n")
		now := edit(slices.Clone(was[:len(was)-1]))
		f.write(t, name, []byte(strings.Join(now, "")))
		return !slices.Equal(now, was[:len(was)-1])
	}
}

// each applies edit to every line of a file.
func each(name string, edit func(object) bool) func(*testing.T, directory) bool {
	return some(name, -1, edit)
}

// one applies edit to the first line that it changes.
func one(name string, edit func(object) bool) func(*testing.T, directory) bool {
	return some(name, 1, edit)
}

func some(name string, most int, edit func(object) bool) func(*testing.T, directory) bool {
	return func(t *testing.T, f directory) bool {
		var all bytes.Buffer
		count := 0
		for _, line := range bytes.SplitAfter(f.read(t, name), []byte("\n")) {
			if len(line) == 0 || count == most {
				all.Write(line)
				continue
			}
			o := decoded(t, line)
			if !edit(o) {
				all.Write(line)
				continue
			}
			count++
			text, err := json.Marshal(o)
			require.NoError(t, err)
			all.Write(append(text, '\n'))
		}
		f.write(t, name, all.Bytes())
		return count > 0
	}
}

// inInfo edits run.json.
func inInfo(edit func(object) bool) func(*testing.T, directory) bool {
	return func(t *testing.T, f directory) bool {
		o := decoded(t, f.read(t, rundir.FileInfo))
		done := edit(o)
		text, err := json.Marshal(o)
		require.NoError(t, err)
		f.write(t, rundir.FileInfo, text)
		return done
	}
}

// of restricts edit to the events of one phase that have the given field.
func of(phase, field string, edit func(object) bool) func(object) bool {
	return func(o object) bool { return o["phase"] == phase && o[field] != nil && edit(o) }
}

func without(field string) func(object) bool {
	return func(o object) bool {
		_, had := o[field]
		delete(o, field)
		return had
	}
}

func set(field string, value any) func(object) bool {
	return func(o object) bool {
		_, had := o[field]
		o[field] = value
		return had
	}
}

// every applies edit to each object in the list or map in a field.
func every(field string, edit func(object) bool) func(object) bool {
	return func(o object) (done bool) {
		switch all := o[field].(type) {
		case []any:
			for _, v := range all {
				done = edit(v.(object)) || done
			}
		case object:
			for _, v := range all {
				done = edit(v.(object)) || done
			}
		}
		return done
	}
}

func number(v any) int64 {
	n, _ := v.(json.Number)
	i, _ := n.Int64()
	return i
}

func plus(field string, n int64) func(object) bool {
	return func(o object) bool {
		_, had := o[field]
		o[field] = number(o[field]) + n
		return had
	}
}

func remove(name string) func(*testing.T, directory) bool {
	return func(t *testing.T, f directory) bool {
		paths, err := filepath.Glob(filepath.Join(f.dir, name))
		require.NoError(t, err)
		for _, path := range paths {
			require.NoError(t, os.Remove(path))
		}
		return len(paths) > 0
	}
}

func half(all []string) []string   { return all[:len(all)/2] }
func second(all []string) []string { return all[len(all)/2:] }
func ok(o object) bool             { return o["type"] == "ok" }
func responded(o object) bool      { return o["error"] == nil }

func where(has func(object) bool, edit func(object) bool) func(object) bool {
	return func(o object) bool { return has(o) && edit(o) }
}

const actionsOfN1 = "nodes/n1/actions.ndjson"

// contradicting lists changes that remove evidence or make it inconsistent. No run may pass after one of them.
var contradicting = []change{
	{name: "faults: every probe got through, and the cut is installed", do: one(rundir.FileFaults,
		of("install", "probes", every("probes", func(o object) bool { o["received"] = o["sent"]; return true })))},
	{name: "faults: no probe got through, and the cut is healed",
		do: one(rundir.FileFaults, of("heal", "probes", every("probes", set("received", 0))))},
	{name: "faults: no probes at all", do: each(rundir.FileFaults, without("probes"))},
	{name: "faults: no probes of the cut", do: one(rundir.FileFaults, of("install", "probes", without("probes")))},
	{name: "faults: no probes of the healing", do: one(rundir.FileFaults, of("heal", "probes", without("probes")))},
	{name: "faults: probes were not sent",
		do: one(rundir.FileFaults, of("install", "probes", every("probes", func(o object) bool {
			o["sent"], o["received"] = 0, 0
			return true
		})))},
	{name: "faults: a cut link is left out", do: one(rundir.FileFaults, of("install", "probes", func(o object) bool {
		o["links"] = o["links"].([]any)[1:]
		return true
	}))},
	{name: "faults: no links", do: one(rundir.FileFaults, of("install", "probes", without("links")))},
	{name: "faults: a killed process ran",
		do: one(rundir.FileFaults, of("install", "processes", every("processes", func(o object) bool {
			o["state"], o["pid"] = "running", 3
			return true
		})))},
	{name: "faults: a killed process was not looked at",
		do: one(rundir.FileFaults, of("install", "processes", without("processes")))},
	{name: "faults: a restarted process is dead",
		do: one(rundir.FileFaults, of("heal", "processes", every("processes", func(o object) bool {
			o["state"], o["pid"] = "dead", 0
			return true
		})))},
	{name: "faults: a restarted process was not looked at",
		do: one(rundir.FileFaults, of("heal", "processes", without("processes")))},
	{name: "faults: it hit another node than was looked at",
		do: one(rundir.FileFaults, of("install", "processes", set("targets", []string{"n9"})))},
	{name: "faults: links lost nothing",
		do: one(rundir.FileFaults, of("install", "measurements", every("measurements", func(o object) bool {
			o["received"] = o["sent"]
			return true
		})))},
	{name: "faults: links still lose all",
		do: one(rundir.FileFaults, of("heal", "measurements", every("measurements", set("received", 0))))},
	{name: "faults: links were not measured", do: one(rundir.FileFaults,
		of("install", "measurements", without("measurements")))},
	{name: "faults: a clock is not wrong",
		do: one(rundir.FileFaults, of("install", "clocks",
			every("seams", func(o object) bool { o["clock"] = object{"faults": object{}}; return true })))},
	{name: "faults: no node reported its clock", do: one(rundir.FileFaults, of("install", "clocks", without("clocks")))},
	{name: "faults: no node reports its failpoints", do: one(rundir.FileFaults, of("install", "seams", without("seams")))},
	{name: "faults: nodes do not report that they are healed", do: one(rundir.FileFaults,
		of("heal", "seams", where(func(o object) bool { return o["fault"] != "lose-messages" }, without("seams"))))},
	{name: "faults: an order changed nothing",
		do: one(rundir.FileFaults, of("install", "orders", every("orders", func(o object) bool {
			o["after"] = o["before"]
			return true
		})))},
	{name: "faults: no order was carried out", do: one(rundir.FileFaults, of("install", "orders", without("orders")))},
	{name: "faults: no members were added",
		do: one(rundir.FileFaults, of("install", "members", set("members", object{"voters": []string{"n1", "n2", "n3"}})))},
	{name: "faults: members are not restored",
		do: one(rundir.FileFaults, of("heal", "members", set("members", object{"voters": []string{"n1", "n2"}})))},
	{name: "faults: no node reported the members",
		do: one(rundir.FileFaults, of("install", "members", without("members")))},
	{name: "faults: installed without any evidence", do: each(rundir.FileFaults, func(o object) bool {
		for _, field := range []string{"probes", "processes", "measurements", "seams", "orders", "members", "clocks"} {
			delete(o, field)
		}
		return true
	})},
	{name: "faults: all events are gone", do: lines(rundir.FileFaults, func([]string) []string { return nil })},
	{name: "faults: a healing is gone",
		do: lines(rundir.FileFaults, func(all []string) []string { return slices.Delete(all, 1, 2) })},
	{name: "faults: an installation is gone",
		do: lines(rundir.FileFaults, func(all []string) []string { return slices.Delete(all, 0, 1) })},
	{name: "faults: the second half is gone", do: lines(rundir.FileFaults, half)},
	{name: "faults: one comes twice", do: lines(rundir.FileFaults,
		func(all []string) []string { return append(all, all[0]) })},
	{name: "faults: a healing comes first",
		do: lines(rundir.FileFaults, func(all []string) []string { all[0], all[1] = all[1], all[0]; return all })},
	{name: "faults: one was healed before it was installed",
		do: one(rundir.FileFaults, of("heal", "start", set("start", 1)))},
	{name: "faults: one did not heal", do: one(rundir.FileFaults, of("heal", "result", set("result", "not-healed")))},
	{name: "faults: the file is gone", do: remove(rundir.FileFaults)},
	{name: "faults: it was told whom to hit, and hit another", do: each(rundir.FileFaults,
		where(func(o object) bool { return o["fault"] == "kill-leader" }, set("leaders", []string{"n9"})))},

	{name: "status: a commit index goes back", do: func(t *testing.T, f directory) bool {
		return lines(rundir.FileObservations, func(all []string) []string {
			o := decoded(t, []byte(all[len(all)-1]))
			o["commit"], o["applied"] = 1, 1
			text, err := json.Marshal(o)
			require.NoError(t, err)
			return append(all[:len(all)-1], string(text)+"\n")
		})(t, f)
	}},
	{name: "status: more is applied than committed",
		do: one(rundir.FileObservations, where(responded, plus("applied", 1000)))},
	{name: "status: more was committed than is at the end",
		do: one(rundir.FileObservations, where(responded, plus("commit", 100_000))), inside: true},
	{name: "status: no majority voted for a leader", do: each(rundir.FileObservations, where(responded, set("vote", "n9")))},
	{name: "status: nobody voted", do: each(rundir.FileObservations, without("vote"))},
	{name: "status: nobody named a term",
		do: each(rundir.FileObservations, func(o object) bool { delete(o, "reigns"); return without("term")(o) })},
	{name: "status: a term has two leaders", do: each(rundir.FileObservations, where(responded, set("role", "leader")))},
	{name: "status: states differ",
		do: each(rundir.FileObservations, where(func(o object) bool { return o["node"] == "n2" }, set("state", 7)))},
	{name: "status: no states", do: each(rundir.FileObservations, without("state"))},
	{name: "status: a node is not heard of", do: lines(rundir.FileObservations, func(all []string) []string {
		return slices.DeleteFunc(all, func(l string) bool { return strings.Contains(l, `"node":"n2"`) })
	})},
	{name: "status: the end is gone", do: lines(rundir.FileObservations, half)},
	{name: "status: the beginning is gone", do: lines(rundir.FileObservations, second)},
	{name: "status: the file is gone", do: remove(rundir.FileObservations)},
	{name: "status: a dead node answered", do: each(rundir.FileObservations, func(o object) bool {
		if o["error"] == nil {
			return false
		}
		delete(o, "error")
		o["role"], o["term"] = "follower", 1
		return true
	})},

	{name: "history: all revisions are gone", do: each(rundir.FileHistory, without("revision"))},
	{name: "history: one revision is gone",
		do: one(rundir.FileHistory, where(func(o object) bool { return ok(o) && o["f"] == "write" }, without("revision")))},
	{name: "history: two writes have one revision",
		do: each(rundir.FileHistory, where(func(o object) bool { return ok(o) && o["f"] == "write" }, set("revision", 5)))},
	{name: "history: all terms are gone", do: each(rundir.FileHistory, without("term"))},
	{name: "history: a read found another value", do: one(rundir.FileHistory, where(func(o object) bool {
		return ok(o) && o["f"] == "read" && o["value"] != nil
	}, set("value", 987654)))},
	{name: "history: a write was of another value",
		do: one(rundir.FileHistory, where(func(o object) bool { return o["f"] == "write" }, set("value", 987654)))},
	{name: "history: an answer is gone",
		do: lines(rundir.FileHistory, func(all []string) []string { return slices.Delete(all, 1, 2) })},
	{name: "history: two lines changed places",
		do: lines(rundir.FileHistory, func(all []string) []string { all[4], all[9] = all[9], all[4]; return all })},
	{name: "history: the end is gone", do: lines(rundir.FileHistory, half)},
	{name: "history: a line comes twice",
		do: lines(rundir.FileHistory, func(all []string) []string { return slices.Insert(all, 3, all[3]) })},
	{name: "history: time goes back", do: one(rundir.FileHistory, where(ok, plus("time", -1_000_000_000)))},
	{name: "history: no time", do: each(rundir.FileHistory, without("time"))},
	{name: "history: the file is gone", do: remove(rundir.FileHistory)},
	{name: "history: no final reads", do: lines(rundir.FileHistory,
		func(all []string) []string { return all[:len(all)-10] })},
	{name: "history: what failed did so for no reason", do: each(rundir.FileHistory, without("error")), seal: true},

	{name: "action log: the second half is gone", do: lines(actionsOfN1, half)},
	{name: "action log: the first half is gone", do: lines(actionsOfN1, second)},
	{name: "action log: every third line is gone", do: lines(actionsOfN1, func(all []string) []string {
		for i := len(all) - 1; i > 0; i -= 3 {
			all = slices.Delete(all, i, i+1)
		}
		return all
	})},
	{name: "action log: one is gone", do: remove(actionsOfN1)},
	{name: "action log: all are gone", do: remove("nodes/*/actions.ndjson")},
	{name: "action log: a line is damaged",
		do: lines(actionsOfN1, func(all []string) []string { all[5] = "{\n"; return all })},
	{name: "action log: votes are gone", do: each(actionsOfN1, where(func(o object) bool { return o["kind"] == "vote" },
		set("kind", "note"))), seal: true},

	{name: "run.json: nothing was planned", do: inInfo(set("plan", []any{}))},
	{name: "run.json: a fault was not planned",
		do: inInfo(func(o object) bool { o["plan"] = o["plan"].([]any)[1:]; return true }), seal: true},
	{name: "run.json: less is asked of a fault", do: inInfo(every("plan", set("keeps_quorum", false))), seal: true},
	{name: "run.json: it never ended", do: inInfo(without("ended"))},
	{name: "run.json: no final phase",
		do: inInfo(func(o object) bool { o["timeline"].(object)["final"] = 0; return true })},
	{name: "run.json: no members", do: inInfo(func(o object) bool { delete(o["check"].(object), "members"); return true }),
		seal: true},
	{name: "run.json: not a run of raftnode",
		do: inInfo(func(o object) bool { delete(o["versions"].(object), "raftnode"); return true }), seal: true},
	{name: "run.json: a problem",
		do: inInfo(func(o object) bool { o["problems"] = []string{"The disk is full."}; return true })},
}

// harmless lists changes that leave all evidence intact.
var harmless = []change{
	{name: "nothing", do: func(*testing.T, directory) bool { return true }},
	{name: "nothing but the action logs", do: func(*testing.T, directory) bool { return true }},
	{name: "reports are gone", do: remove("*.html")},
	{name: "the verdict is gone", do: remove(rundir.FileVerdict)},
	{name: "lines end as on Windows", do: lines(rundir.FileHistory, func(all []string) []string {
		for i := range all {
			all[i] = strings.TrimSuffix(all[i], "\n") + "\r\n"
		}
		return all
	})},
	{name: "run.json is laid out anew", do: inInfo(func(object) bool { return true })},
}

func checkWithoutPages(ctx context.Context, dir string) (checker.Report, error) {
	stored, err := rundir.Read(dir)
	if err != nil {
		return checker.Report{}, err
	}
	return judge.Verdict(ctx, stored, judge.Options{}).Report, stored.Info.CanCheck()
}

// Catches a pass that rests on missing or contradictory evidence, and a run that fails because of a harmless change.
func TestNoChangeOfEvidenceLeavesAPass(t *testing.T) {
	environments := []string{"netns", "sim", "docker"}
	if testing.Short() { // the other environments add nothing for the race detector
		environments = environments[:1]
	}
	for _, environment := range environments {
		original := t.TempDir()
		require.NoError(t, stored.Unpack("run-"+environment+".tar.gz", original))
		fresh := func(t *testing.T) directory {
			dir := t.TempDir()
			require.NoError(t, os.CopyFS(dir, os.DirFS(original)))
			return directory{dir}
		}
		verdictOf := checkWithoutPages
		if environment == "netns" { // the pages must survive each change too, and do not depend on the environment
			verdictOf = Check
		}
		check := func(t *testing.T, f directory) checker.Report {
			report, err := verdictOf(t.Context(), f.dir)
			if err != nil {
				return checker.Report{Verdict: record.Harness, Reasons: []record.Reason{{Text: fmt.Sprint(err)}}}
			}
			return report
		}
		for _, c := range contradicting {
			t.Run(environment+"/"+c.name, func(t *testing.T) {
				t.Parallel()
				f := fresh(t)
				if logged := strings.HasPrefix(c.name, "action log"); !logged {
					f.unlog(t)
				} else if !exists(f) {
					t.Skip("this run has no action logs")
				}
				if !c.do(t, f) {
					t.Skip("there is no such evidence in this run")
				}
				if !c.seal && !(c.inside && environment == "sim") { // a contradiction must show without the seal
					inInfo(without("seals"))(t, f)
				}
				report := check(t, f)
				require.NotEqual(t, record.Pass, report.Verdict)
				require.NotEmpty(t, report.Reasons[0].Text)
			})
		}
		for _, c := range harmless {
			t.Run(environment+"/harmless: "+c.name, func(t *testing.T) {
				t.Parallel()
				f := fresh(t)
				if c.name != "nothing" {
					f.unlog(t)
				}
				c.do(t, f)
				report := check(t, f)
				require.Equal(t, record.Pass, report.Verdict, "%v", report.Reasons)
			})
		}
	}
}

// exists reports whether the nodes of a run kept action logs.
func exists(f directory) bool {
	_, err := os.Stat(filepath.Join(f.dir, actionsOfN1))
	return err == nil
}

// unlog makes a run look as if its nodes kept no action logs, which are slow to check.
func (f directory) unlog(t *testing.T) {
	if !remove("nodes/*/actions.ndjson")(t, f) {
		return
	}
	_, err := rundir.Amend(f.dir, func(info *rundir.Info) {
		info.Check.ActionLogs = false
		maps.DeleteFunc(info.Seals, func(name string, _ rundir.Seal) bool { return strings.HasPrefix(name, "nodes/n") })
	})
	require.NoError(t, err)
}
