package command

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/html"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/command/terminal"
	"coup/internal/judge"
	"coup/internal/results/archive"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/results/web"
	"coup/nemesis"
)

// hostile is malicious text: markup, an escape sequence, bidirectional control characters, and invalid UTF-8.
const hostile = "</td></pre></script><script>alert(1)</script><img src=x onerror=alert(2)>`|\x00\x1b]0;title\x07\x1b[2J\u202e\u2066\xff\xfe\n# heading\r\n"

// hostileRun records a failing run in which every externally controlled string is hostile, and some are long.
func hostileRun(t *testing.T, results string) (dir string, judged checker.Report) {
	t.Helper()
	long := hostile + strings.Repeat("x", 1<<20)
	options, err := json.Marshal(map[string]any{"system": hostile, "workload": hostile, "faults": []string{hostile},
		"repeat": hostile})
	require.NoError(t, err)
	began := time.Now().Add(-time.Hour)
	info := rundir.Info{
		Name: "run", Environment: "netns", Command: []string{"coup", hostile}, Started: began, Clock: began, Options: options,
		Versions: map[string]string{hostile: hostile}, Plan: []record.Plan{{Fault: hostile, Count: 1}},
		Problems: []string{hostile},
		Findings: []record.Reason{{Verdict: record.Violation, Checker: hostile, Text: long, Details: []string{long},
			At: 2 * time.Second}},
	}
	run, err := rundir.Create(filepath.Join(results, "runs"), info)
	require.NoError(t, err)
	at := time.Second
	op := func(f history.F, key string, in, out history.Value) {
		e := history.Event{Time: at, Process: 1, Type: history.Invoke, F: f, Key: key, Value: in, Node: hostile}
		require.NoError(t, run.History(&e))
		e.Time, e.Type, e.Value = at+time.Millisecond, history.OK, out
		require.NoError(t, run.History(&e))
		at += 10 * time.Millisecond
	}
	for _, key := range []string{hostile, long} {
		old, next := history.Text(hostile), history.Text(long)
		op(history.Write, key, old, old)
		op(history.Write, key, next, next)
		op(history.Read, key, nil, old)
	}
	e := history.Event{Time: at, Process: 1, Type: history.Invoke, F: history.Read, Key: hostile, Node: hostile}
	require.NoError(t, run.History(&e))
	e.Time, e.Type, e.Error = at+time.Millisecond, history.Fail, long
	require.NoError(t, run.History(&e))
	fault := nemesis.Event{ID: 1, Fault: hostile, Phase: nemesis.Install, Start: at, End: at}
	fault.Result, fault.Targets, fault.Reason = nemesis.ResultSkipped, []string{hostile}, long
	require.NoError(t, run.Fault(fault))
	require.NoError(t, run.Observation(record.Observation{Asked: at, Time: at, Node: hostile, Role: "leader", Term: 1}))
	log := filepath.Join(run.Dir(), "nodes", "<script>n1", "node.log")
	require.NoError(t, os.MkdirAll(filepath.Dir(log), 0o755))
	require.NoError(t, os.WriteFile(log, []byte(began.Add(time.Second).Format(time.RFC3339Nano)+" "+long), 0o644))
	ended := began.Add(3 * time.Second)
	info.Ended, info.Timeline = &ended, record.Timeline{Load: time.Second, End: 3 * time.Second}
	require.NoError(t, run.Close())
	_, err = run.Seal(info)
	require.NoError(t, err)
	judged, err = report.Check(t.Context(), run.Dir())
	require.NoError(t, err)
	require.Equal(t, record.Violation, judged.Verdict)
	return run.Dir(), judged
}

// Catches user-supplied text that becomes markup, moves the cursor or changes the writing direction, in any output.
func TestTextOfUsersStaysText(t *testing.T) {
	results := t.TempDir()
	dir, judged := hostileRun(t, results)
	other := filepath.Join(results, "runs", "run", "20200102T030405Z") // a run that differs in everything
	require.NoError(t, os.Mkdir(other, 0o755))
	require.NoError(t, rundir.WriteJSON(filepath.Join(other, "run.json"), rundir.Info{Schema: 1}))
	require.NoError(t, rundir.WriteJSON(filepath.Join(other, "verdict.json"), rundir.Verdict{Schema: 1}))
	outputs := map[string]string{}
	for _, name := range []string{"report.html", "summary.md", "junit.xml", "verdict.json", "run.json"} {
		text, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		outputs[name] = string(text)
	}

	var screen bytes.Buffer
	shown := &terminal.Terminal{Program: "coup", Out: &screen, Width: func() int { return 80 }}
	shown.Report(dir, judged)
	shown.Locations(dir, judged)
	runs, err := archive.List(results)
	require.NoError(t, err)
	printRuns(shown, runs)
	info, evidence, err := judge.Load(dir)
	require.NoError(t, err)
	lines, _, err := rundir.Logs(dir, info, 0, time.Minute)
	require.NoError(t, err)
	require.NotEmpty(t, lines)
	printLogs(shown, slices.Values(append(lines, report.EventLines(evidence, 0, time.Minute, true)...)), nil, false)
	rows, err := archive.Compare(runs[:1], runs[1:])
	require.NoError(t, err)
	printComparisonTable(shown, [2][]archive.Run{runs[:1], runs[1:]}, [2][]archive.Run{}, rows)
	outputs["terminal"] = screen.String()

	require.NoError(t, web.WriteIndex(results))
	index, err := os.ReadFile(filepath.Join(results, "index.html"))
	require.NoError(t, err)
	outputs["index.html"] = string(index)
	server, err := web.New(results, "")
	require.NoError(t, err)
	for _, path := range []string{"/", "/compare?a=" + runs[0].Name + "&b=" + runs[1].Name} {
		request := httptest.NewRequest(http.MethodGet, path, nil)
		request.Host = "127.0.0.1"
		answer := httptest.NewRecorder()
		server.ServeHTTP(answer, request)
		require.Equal(t, http.StatusOK, answer.Code)
		outputs["page "+path+".html"] = answer.Body.String()
	}

	for name, text := range outputs {
		require.Contains(t, text, "alert(1)", "%s: the text is there", name)
		if filepath.Ext(name) != ".json" && name != "terminal" { // these contain the full text
			require.Less(t, len(text), 1<<20, name)
		}
		require.True(t, utf8.ValidString(text), name)
		at := strings.IndexFunc(text, func(r rune) bool {
			return unicode.IsControl(r) && !strings.ContainsRune("\n\t", r) || unicode.Is(unicode.Bidi_Control, r)
		})
		require.Negative(t, at, "%s: %q", name, text[max(at-80, 0):min(max(at, 0)+40, len(text))])
		if name == "terminal" {
			require.NotContains(t, text, "\n# heading", "a text looks like a line of its own")
		}
		switch filepath.Ext(name) {
		case ".json":
			require.True(t, json.Valid([]byte(text)), name)
		case ".xml":
			for parts := xml.NewDecoder(strings.NewReader(text)); ; {
				part, err := parts.Token()
				if errors.Is(err, io.EOF) {
					break
				}
				require.NoError(t, err)
				if begin, ok := part.(xml.StartElement); ok {
					require.Contains(t, []string{"testsuite", "testcase", "failure", "error", "skipped",
						"properties", "property"}, begin.Name.Local)
				}
			}
		case ".html":
			require.Empty(t, foreign(t, text), name)
		case ".md":
			// Remove escaped characters and code spans, which Markdown shows literally.
			text = regexp.MustCompile("\\\\.|`` .*? ``|`[^`\n]*`").ReplaceAllString(text, "")
			require.NotContains(t, text, "<script>", name)
			require.NotContains(t, text, "<img", name)
			require.NotContains(t, text, "\n# heading", name)
		}
	}
	require.NoError(t, filepath.WalkDir(filepath.Join(dir, "linearizability"),
		func(path string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() {
				text, err := os.ReadFile(path)
				require.NoError(t, err)
				require.NotContains(t, string(text), "<script>alert", path)
			}
			return err
		}))
}

// foreign returns the elements of a page that do not come from coup's templates.
func foreign(t *testing.T, page string) (all []string) {
	t.Helper()
	root, err := html.Parse(strings.NewReader(page))
	require.NoError(t, err)
	for node := range root.Descendants() {
		if node.Type != html.ElementNode {
			continue
		}
		content := ""
		if node.FirstChild != nil {
			content = node.FirstChild.Data
		}
		if node.Data == "script" && strings.HasPrefix(strings.TrimSpace(content), "alert") {
			all = append(all, "script")
		}
		for _, a := range node.Attr {
			if strings.HasPrefix(a.Key, "on") && strings.Contains(a.Val, "alert") {
				all = append(all, fmt.Sprint(node.Data, " ", a))
			}
		}
	}
	return all
}
