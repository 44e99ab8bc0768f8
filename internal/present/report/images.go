package report

import (
	"fmt"
	"slices"

	"coup/checker"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/internal/judge/imagetrial"
	"coup/nemesis"
)

// An ImageFailure is a failure that a run found with crash images. Its cluster had a history of its own, so it cannot
// be derived from the run's history. Events describe the simulated crash like an injected fault.
type ImageFailure struct {
	checker.Failure
	Events []nemesis.Event `json:"events"`
	// Trials holds the facts of the trials that showed it. Earlier releases stored none.
	Trials []imagetrial.Record `json:"trials,omitempty"`
}

// Reason returns the finding that stands for the failure.
func (f ImageFailure) Reason() checker.Reason {
	return checker.Reason{Verdict: f.Verdict, Checker: checker.NameCrashPoints, Text: f.Proof[0], Details: f.Proof[1:],
		At: f.At}
}

func (f ImageFailure) hasReason(r checker.Reason) bool {
	return r.Checker == checker.NameCrashPoints && r.Verdict == f.Verdict && r.At == f.At
}

// judgeImages replaces the stored failures of crash images, and their findings, with the judgment of their incidents.
// Wrong data keeps its stored result, because the history of a trial is not recorded.
func (i *Info) judgeImages() {
	stored := slices.Clone(i.Findings)
	for n := range i.ImageFailures {
		image := &i.ImageFailures[n]
		at := slices.IndexFunc(stored, image.hasReason)
		if at < 0 {
			continue
		}
		stored[at] = checker.Reason{} // several failures may have the same time
		if len(image.Trials) == 0 || len(image.Trials[0].Incidents) == 0 {
			continue
		}
		var found []checker.Failure
		for _, trial := range image.Trials {
			if reasons := trial.Reasons(i.Check.Processes); len(reasons) > 0 && len(trial.Events) > 0 {
				found = append(found, trial.Failure(reasons, nil, i.Known))
			}
		}
		if len(found) == 0 { // the search has skipped similar images, so this is no pass
			image.Proof, i.Findings[at].Verdict = nil, checker.Inconclusive
			i.Findings[at].Text += " By the current rules, the record of this crash image proves no failure."
			continue
		}
		found[0].Data = image.Data
		image.Failure = found[0]
		for _, other := range found[1:] {
			failure.Absorb(&image.Failure, other)
		}
		i.Findings[at] = image.Reason()
	}
}

// ImageFailureOf returns the record of a failure, if the run found it with crash images.
func (i Info) ImageFailureOf(f checker.Failure) (ImageFailure, bool) {
	for _, image := range i.ImageFailures {
		if len(f.Suspects) > 0 && len(image.Events) > 0 && f.Suspects[0].ID == image.Events[0].ID {
			return image, true
		}
	}
	return ImageFailure{}, false
}

// groupFailures is like failure.Group, but takes the failures of crash images from the run's record.
func (i Info) groupFailures(reasons []checker.Reason, run failure.Run) []checker.Failure {
	var images []checker.Failure
	others := slices.Clone(reasons)
	for _, image := range i.ImageFailures {
		if j := slices.IndexFunc(others, image.hasReason); j >= 0 && len(image.Proof) > 0 {
			image.Reasons, image.Suspects, others[j].Verdict = []int{j}, slices.Clone(image.Suspects), checker.Pass
			images = append(images, image.Failure)
		}
	}
	failures := failure.Group(others, run)
	failure.Label(images, run.Known)
	for _, image := range images {
		same := func(f checker.Failure) bool { return f.Signature == image.Signature && f.Known == image.Known }
		if j := slices.IndexFunc(failures, same); j >= 0 {
			failure.Absorb(&failures[j], image)
		} else {
			failures = append(failures, image)
		}
	}
	slices.SortStableFunc(failures, func(a, b checker.Failure) int { return checker.Compare(a.Verdict, b.Verdict) })
	return failures
}

// imageLines describes the crash images of a run.
func imageLines(c *checker.CrashImages, brief bool) []ScopeLine {
	if c == nil {
		return nil
	}
	text := fmt.Sprintf("%s checked (%s with data)", format.Count(c.Checked), format.Count(c.WithData))
	for _, part := range []struct {
		count int
		what  string
	}{
		{c.PartlyChecked, "partly checked"}, {c.Failed, "failed"}, {c.Unconfirmed, "unconfirmed"},
		{c.Skipped, "skipped as equal"},
	} {
		if part.count > 0 {
			text += fmt.Sprintf(", %s %s", format.Count(part.count), part.what)
		}
	}
	text += fmt.Sprintf("; %d of %d classes checked", c.CheckedClasses, c.Classes)
	if c.PartlyCheckedClasses > 0 {
		text += fmt.Sprintf(", and %d partly", c.PartlyCheckedClasses)
	}
	lines := []ScopeLine{{"images", text}}
	for i, suspect := range c.Suspects {
		if !brief || i < 2 {
			lines = append(lines, ScopeLine{"unconfirmed", suspect})
		}
	}
	return lines
}
