package judge

import (
	"context"
	"slices"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge/failure"
	"coup/internal/judge/imagetrial"
	"coup/internal/results/rundir"
)

// judgeImages replaces the stored failures of crash images, and their findings, with the judgment of their incidents
// and histories. A failure that lacks both keeps its stored result. It adds a finding for each suspect that stays
// open.
func judgeImages(ctx context.Context, r *rundir.Record) {
	i := &r.Info
	i.Findings = slices.Concat(i.Findings, imagetrial.Doubts(i.ImageSuspects))
	i.ImageFailures = slices.Clone(i.ImageFailures)
	lacksRecord := func(t imagetrial.Record) bool {
		return len(t.Incidents) == 0 && (t.Data == nil || r.ImageHistories[t.Data.File] == nil)
	}
	stored := slices.Clone(i.Findings)
	for n := range i.ImageFailures {
		image := &i.ImageFailures[n]
		at := slices.IndexFunc(stored, image.HasReason)
		if at < 0 {
			continue
		}
		stored[at] = record.Reason{} // several failures may have the same time
		if len(image.Trials) == 0 || slices.ContainsFunc(image.Trials, lacksRecord) {
			continue
		}
		var found []checker.Failure
		var symptoms []record.Reason
		for _, trial := range image.Trials {
			reasons, ops := trial.Reasons(i.Check.Processes), []history.Op(nil)
			if trial.Data != nil {
				ops = r.ImageHistories[trial.Data.File]
				reasons, _ = trial.Data.Judge(ctx, ops)
			}
			if len(reasons) > 0 && len(trial.Events) > 0 {
				found, symptoms = append(found, trial.Failure(reasons, ops, i.Known)), append(symptoms, reasons...)
			}
		}
		if len(found) == 0 { // the search has skipped similar images, so this is no pass
			image.Proof, i.Findings[at].Verdict = nil, record.Inconclusive
			i.Findings[at].Doubt = doubt.UnconfirmedImage
			i.Findings[at].Text += " By the current rules, the record of this crash image proves no failure."
			continue
		}
		found[0].Data = image.Data
		image.Failure = found[0]
		for _, other := range found[1:] {
			failure.Absorb(&image.Failure, other)
		}
		proof := slices.IndexFunc(symptoms, func(r record.Reason) bool { return r.Text == image.Proof[0] })
		i.Findings[at] = image.Reason()
		i.Findings[at].Anomaly = symptoms[max(proof, 0)].Anomaly
	}
}

// groupFailures is like failure.Group, but takes the failures of crash images from the run's record.
func groupFailures(i rundir.Info, reasons []record.Reason, run failure.Run) []checker.Failure {
	var images []checker.Failure
	others := slices.Clone(reasons)
	for _, image := range i.ImageFailures {
		if j := slices.IndexFunc(others, image.HasReason); j >= 0 && len(image.Proof) > 0 {
			image.Reasons, image.Suspects, others[j].Verdict = []int{j}, slices.Clone(image.Suspects), record.Pass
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
	slices.SortStableFunc(failures, func(a, b checker.Failure) int { return record.Compare(a.Verdict, b.Verdict) })
	return failures
}
