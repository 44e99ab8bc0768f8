package report

import (
	_ "embed"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"html/template"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"coup/checker"
	"coup/internal/format"
	"coup/internal/rules"
)

// Page is where the report of the run in dir is, for people.
func Page(dir string) string { return filepath.Join(dir, fileReport) }

//go:embed report.html
var reportText string

var reportPage = template.Must(template.New("report").Funcs(template.FuncMap{
	"count": format.Count, "seconds": format.Seconds, "time": format.Time, "upper": strings.ToUpper,
	"of": format.Of, "join": strings.Join, "precise": precise,
	// As a picture of its own it can do nothing to the page, whatever it says.
	"picture": func(svg string) template.URL {
		return template.URL("data:image/svg+xml;base64," + base64.StdEncoding.EncodeToString([]byte(svg)))
	},
	"rule": func(r checker.Reason) string {
		rule, _ := rules.Find(Explained(r))
		return rule.Says
	},
}).Parse(reportText))

// reported is what the page is made of.
type reported struct {
	Info     Info
	Report   checker.Report
	Faults   []checker.Fault
	Nodes    int
	Timeline template.HTML
	Files    []string // beside the page, that are there
	Repeat   string
	Told     []reasonView // the reasons that support the verdict
	Weaker   []reasonView // the other reasons
	Scope    []ScopeLine
	Tables   struct{ Operations, Failures, Faults, Impact, Recipe, Parts, Membership [][]string }
	Joint    []string // what came of administrators who were at odds
	Ops      string   // see packed
}

// writeReport writes the run as one page that needs nothing beside it, with a drawing of its timeline. Parts is the
// table of what it consists of; nil for a single run.
func writeReport(w io.Writer, dir string, info Info, evidence checker.Evidence, report checker.Report,
	drawing template.HTML, parts [][]string) error {
	again := format.Readable(info.Repeat())
	where := info
	info = format.Texts(info, format.Readable)
	r := reported{
		Info: info, Report: report, Faults: evidence.Faults, Nodes: max(len(nodesOf(evidence.Observations)),
			len(info.Check.Members)),
		Timeline: drawing, Repeat: again, Scope: ScopeLines(report.Scope, false),
	}
	for _, reason := range tell(dir, where, report, parts != nil) {
		if reason.R.Verdict == report.Verdict {
			r.Told = append(r.Told, reason)
		} else {
			r.Weaker = append(r.Weaker, reason)
		}
	}
	if r.Tables.Impact = Impact(report.Impact); parts != nil {
		r.Tables.Impact = Recovery(report.Recovery)
	}
	r.Tables.Operations, r.Tables.Failures, r.Tables.Faults = Operations(report.Stats),
		Failures(report.Stats), Faults(report)
	r.Tables.Membership = membershipTable(evidence.Faults)
	r.Tables.Parts, r.Ops = parts, packed(evidence.Ops, report)
	if report.Recipe != nil {
		r.Tables.Recipe = report.Recipe.Table()
	}
	for _, row := range report.Coverage.Rows {
		if row.Joint != nil {
			r.Joint = append(r.Joint, fmt.Sprintf("%s: %s", row.Fault, row.Joint))
		}
	}
	for _, name := range []string{fileInfo, fileHistory, fileFaults, fileObservations, fileLooks, fileVerdict, fileJUnit,
		FileSoak} {
		// which are written along with it
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil || name == fileJUnit || name == fileVerdict {
			r.Files = append(r.Files, name)
		}
	}
	return reportPage.Execute(w, r)
}

// recordedRepeat is the command line that does the run again, as the run itself wrote it down; empty where it did not.
func (i Info) recordedRepeat() string {
	var options struct {
		Repeat string `json:"repeat"`
	}
	_ = json.Unmarshal(i.Options, &options) // of what cannot be read there is none
	return options.Repeat
}

// Repeat is the command line that does the run again.
func (i Info) Repeat() string {
	if again := i.recordedRepeat(); again != "" {
		return again
	}
	var words []string
	for _, word := range i.Command {
		words = append(words, Quote(word))
	}
	if !slices.Contains(words, "--seed") {
		words = append(words, "--seed", fmt.Sprint(i.Seed))
	}
	return strings.Join(words, " ")
}
