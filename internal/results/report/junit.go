package report

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/internal/format"
	"coup/internal/results/rundir"
)

// The elements of a JUnit report, as CI systems read them.
type junitSuite struct {
	XMLName    xml.Name         `xml:"testsuite"`
	Name       string           `xml:"name,attr"`
	Tests      int              `xml:"tests,attr"`
	Failures   int              `xml:"failures,attr"`
	Errors     int              `xml:"errors,attr"`
	Skipped    int              `xml:"skipped,attr"`
	Time       string           `xml:"time,attr"`
	Timestamp  string           `xml:"timestamp,attr"`
	Properties *junitProperties `xml:"properties,omitempty"`
	Cases      []junitCase      `xml:"testcase"`
}

type junitProperties struct {
	All []junitProperty `xml:"property"`
}

type junitProperty struct {
	Name  string `xml:"name,attr"`
	Value string `xml:"value,attr"`
}

type junitSkipped struct {
	Message string `xml:"message,attr"`
}

type junitCase struct {
	Class   string        `xml:"classname,attr"`
	Name    string        `xml:"name,attr"`
	Time    string        `xml:"time,attr,omitempty"`
	Failure *junitMessage `xml:"failure,omitempty"`
	Error   *junitMessage `xml:"error,omitempty"`
	Skipped *junitSkipped `xml:"skipped,omitempty"`
	Out     string        `xml:"system-out,omitempty"`
}

type junitMessage struct {
	Type    string `xml:"type,attr"`
	Message string `xml:"message,attr"`
	Text    string `xml:",chardata"`
}

// writeJUnit writes one test case for each checker and each fault type that was due. A problem in the system under
// test is a JUnit failure. A harness error or an inconclusive result is a JUnit error, so that it does not show as
// green either. growth describes the trends of a soak.
func writeJUnit(w io.Writer, info rundir.Info, report checker.Report, growth ...ScopeLine) error {
	info = format.Texts(info, format.Readable)
	name := "coup." + info.Name + "." + info.Environment
	if system := info.System(); system != "" && system != "raftnode" { // keeps raftnode's test case names stable
		name += "." + system
	}
	suite := newSuite(name, info)
	results := slices.Clone(report.Checkers)
	for _, reason := range report.Reasons { // most severe first; some, such as an interrupted soak, come from no checker
		if !slices.ContainsFunc(results, func(r checker.Result) bool { return r.Name == reason.Checker }) {
			results = append(results, checker.Result{Name: reason.Checker, Verdict: reason.Verdict, Summary: reason.Text})
		}
	}
	for _, result := range results {
		var texts []string
		for _, reason := range report.Reasons {
			if reason.Checker == result.Name {
				texts = append(append(texts, reason.Text), reason.Details...)
			}
		}
		if result.Skipped {
			suite.skip("checker", result.Name, result.Summary)
			continue
		}
		suite.add("checker", result.Name, result.Verdict, messageOf(result, report), texts)
	}
	for _, fault := range report.Faults {
		message := fmt.Sprintf("%d of %d injected, %d healed", fault.Installed, attempts(fault), fault.Healed)
		if fault.Planned == 0 && fault.Installed == 0 && fault.Verdict == record.Pass {
			if attempts(fault) > 0 { // otherwise the run had no time for it, which only the scope says
				suite.skip("fault", fault.Fault, "optional, and not injected")
			}
			continue
		}
		suite.add("fault", fault.Fault, fault.Verdict, message, fault.Reasons)
		if i := slices.IndexFunc(report.Recovery, func(r stats.Recovery) bool { return r.Fault == fault.Fault }); i >= 0 {
			took := report.Recovery[i]
			suite.Cases[len(suite.Cases)-1].Out = fmt.Sprintf("recovery: %s; from healing: %s", seenAfter(took.Median),
				seenAfter(took.Healed))
		}
	}
	if len(growth) > 0 { // a trend above its limit is among the reasons
		suite.add("soak", "trends", record.Pass, "", nil)
		for _, line := range format.Texts(growth, format.Readable) {
			suite.Cases[len(suite.Cases)-1].Out += line.Label + ": " + line.Text + "\n"
		}
	}
	suite.addScope(report)
	return suite.write(w)
}

// withoutTitles makes the messages of a series come from its reasons, which say which run failed.
func withoutTitles(series checker.Report) checker.Report {
	series.DistinctFailures = nil
	return series
}

// messageOf returns what went wrong in a checker. Its summary would mostly count what went right.
func messageOf(result checker.Result, report checker.Report) string {
	for _, f := range report.DistinctFailures {
		if f.Checker == result.Name && f.Verdict == result.Verdict {
			return f.Title
		}
	}
	for _, reason := range report.Reasons {
		if reason.Checker == result.Name && reason.Verdict == result.Verdict {
			return reason.Text
		}
	}
	return result.Summary
}

// writeCases writes the given test cases. It numbers those that have the same name, which CI systems would merge.
func writeCases(w io.Writer, info rundir.Info, cases []Case) error {
	suite, seen := newSuite("coup."+info.Name, info), map[[2]string]int{}
	for i, c := range cases {
		key := [2]string{c.Class, c.Name}
		if seen[key]++; seen[key] > 1 {
			c.Name += fmt.Sprintf(" (%d)", seen[key])
		}
		suite.add(c.Class, c.Name, c.Verdict, cmp.Or(c.Reasons...), c.Reasons)
		suite.Cases[i].Time, suite.Cases[i].Out = fmt.Sprintf("%.3f", c.Took.Seconds()), c.Output
	}
	return suite.write(w)
}

func newSuite(name string, info rundir.Info) *junitSuite {
	return &junitSuite{Name: name, Timestamp: info.Started.UTC().Format("2006-01-02T15:04:05"),
		Time: fmt.Sprintf("%.3f", info.Timeline.End.Seconds())}
}

func (s *junitSuite) write(w io.Writer) error {
	if _, err := io.WriteString(w, xml.Header); err != nil {
		return err
	}
	encoder := xml.NewEncoder(w)
	encoder.Indent("", "  ")
	if err := encoder.Encode(s); err != nil {
		return err
	}
	_, err := io.WriteString(w, "\n")
	return err
}

func (s *junitSuite) add(class, name string, verdict record.Verdict, message string, texts []string) {
	c := junitCase{Class: s.Name + "." + class, Name: name}
	problem := &junitMessage{Type: string(verdict), Message: message, Text: strings.Join(texts, "\n")}
	switch verdict {
	case record.Pass:
	case record.Violation, record.Unavailable:
		c.Failure = problem
		s.Failures++
	default:
		c.Error = problem
		s.Errors++
	}
	s.Tests++
	s.Cases = append(s.Cases, c)
}

func (s *junitSuite) skip(class, name, reason string) {
	s.Tests++
	s.Skipped++
	s.Cases = append(s.Cases, junitCase{Class: s.Name + "." + class, Name: name, Skipped: &junitSkipped{reason}})
}

// addScope adds the scope as properties, and a skipped case for each fault that was selected but not planned.
func (s *junitSuite) addScope(report checker.Report) {
	if report.Scope == nil {
		return
	}
	s.Properties = new(junitProperties)
	for _, line := range ScopeLines(report.Scope, false) {
		name := "scope." + strings.ReplaceAll(line.Label, " ", "-")
		if last := len(s.Properties.All) - 1; last >= 0 && s.Properties.All[last].Name == name {
			s.Properties.All[last].Value += "\n" + line.Text
		} else {
			s.Properties.All = append(s.Properties.All, junitProperty{name, line.Text})
		}
	}
	for _, f := range report.Scope.Skipped {
		if !slices.ContainsFunc(report.Faults, func(c checker.FaultCount) bool { return c.Fault == f.Fault }) {
			s.skip("fault", f.Fault, f.Reason)
		}
	}
}

// inSeconds formats a time of the run for display.
func inSeconds(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }
