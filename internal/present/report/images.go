package report

import (
	"fmt"
	"slices"

	"coup/checker"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/nemesis"
)

// An ImageFailure is a failure that a run found with crash images. Its cluster had a history of its own, so it cannot
// be derived from the run's records. Events describe the simulated crash like an injected fault.
type ImageFailure struct {
	checker.Failure
	Events []nemesis.Event `json:"events"`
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
		if j := slices.IndexFunc(others, func(r checker.Reason) bool {
			return r.Checker == checker.NameCrashPoints && r.Verdict == image.Verdict && r.At == image.At
		}); j >= 0 && len(image.Proof) > 0 {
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
