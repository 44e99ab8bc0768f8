package terminal

import (
	"fmt"
	"math"
	"path/filepath"
	"strings"

	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/results/answers"
)

// labelWidth is the width of the labels of answers and of a scope.
const labelWidth = 12

// Answers prints a verdict with its headline and its answers. dir is the directory of its report.
func (t *Terminal) Answers(dir string, a answers.Answers) {
	t.Printf("%s", fit(t.answerPassages(dir, a), math.MaxInt))
}

func (t *Terminal) answerPassages(dir string, a answers.Answers) []passage {
	a = format.Texts(a, format.Readable)
	all := []passage{t.heading(a)}
	for _, line := range a.Lines {
		switch {
		case line.Command != "":
			all = append(all, whole(t.unwrapped(line.Label, t.Program.Command(line.Command))))
		case len(line.Block) > 0:
			indent := "\n" + strings.Repeat(" ", labelWidth+5)
			all = append(all, whole(t.labeled(line.Label, line.Text)+indent+strings.Join(line.Block, indent)))
		case line.Label == answers.Evidence: // the command names the same run
		case line.Label == answers.Porcupine:
			path := RelativePath(filepath.Join(dir, filepath.FromSlash(line.Page)))
			all = append(all, whole(t.unwrapped("Porcupine", path)))
		case line.Label == answers.Waive: // its code must survive being copied
			all = append(all, whole(t.unwrapped(line.Label, line.Text)))
		case line.Label == answers.Commits: // its command gets a line of its own, so that it can be copied
			all = append(all, whole(t.labeled(line.Label, strings.Replace(line.Text, ": `", ":\n`", 1))))
		default:
			all = append(all, answerPassage(t.labeled(line.Label, line.Text), line.Label, a.Failure != nil))
		}
	}
	return all
}

// heading formats the verdict and the headline, which may be the long title of a failure.
func (t *Terminal) heading(a answers.Answers) passage {
	if a.Failure == nil {
		return whole(t.Headline(a.Verdict, a.Headline))
	}
	indent := len(a.Verdict) + 2
	lines := strings.Split(t.Hanging(a.Headline, indent), "\n")
	for i, line := range lines {
		lines[i] = strings.Repeat(" ", min(i, 1)*indent) + t.Paint(Bold, strings.TrimSpace(line))
	}
	return prose(t.Headline(a.Verdict, strings.Join(lines, "\n")), 2, essential)
}

// answerPassage decides how much of an answer is shown if space is short. Beside a failure, its proof matters more than
// what the run has covered.
func answerPassage(text, label string, failed bool) passage {
	switch label {
	case answers.Hint, record.NoteRegression:
		return whole(text)
	case answers.LikelyCause, answers.Cause:
		return prose(text, 3, essential)
	case answers.Observed:
		return prose(text, 5, essential)
	case answers.Stalled:
		return prose(text, 1, essential)
	case answers.History:
		return prose(text, 2, essential)
	case answers.Warning:
		return prose(text, 1, essential)
	case "note":
		return prose(text, 0, useful)
	}
	if failed {
		return prose(text, 0, optional)
	}
	return prose(text, 1, useful)
}

// labeled formats a line of the answers or of a scope.
func (t *Terminal) labeled(label, text string) string {
	return t.unwrapped(label, "") + t.Hanging(text, labelWidth+3)
}

// unwrapped is like labeled for a text that must survive being copied.
func (t *Terminal) unwrapped(label, text string) string {
	return fmt.Sprintf("  %s %s", t.Paint(Dim, fmt.Sprintf("%-*s", labelWidth, label)), format.OneLine(text))
}
