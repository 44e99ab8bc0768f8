package judge

import (
	"regexp"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/record"
	"coup/internal/judge/failure"
	"coup/internal/results/rundir"
)

// crossDevice matches the error of a rename or a hard link from one file system to another.
var crossDevice = regexp.MustCompile(`(?i)cross-device link|\bEXDEV\b|CrossesDevices`)

// doubtRefusedRenames makes a failure inconclusive if it comes from the border of one of coup's mounts, and with it the
// outages that it may have caused. Wrong responses remain violations.
func doubtRefusedRenames(info rundir.Info, report *checker.Report) {
	crosses := func(r record.Reason) bool {
		return failure.IsSymptom(r) &&
			(crossDevice.MatchString(r.Text) || slices.ContainsFunc(r.Details, crossDevice.MatchString))
	}
	if !slices.ContainsFunc(report.Reasons, crosses) {
		return
	}
	follows := func(r record.Reason) bool { return crosses(r) || r.Verdict == record.Unavailable }
	if len(info.AddedVolumes) > 0 {
		castDoubt(report, follows, doubt.AddedVolume, "coup added a volume at "+strings.Join(info.AddedVolumes, " and ")+
			", and a node could not move a file across its border. Keep all data in {data}, or in one VOLUME of the image.")
	} else if info.OwnMounts {
		castDoubt(report, follows, doubt.RefusedRename, "A node could not rename a file across one of coup's mounts, or a "+
			"directory that existed before the run. Keep both paths in {data}, or use `mv`, which copies instead.")
	}
}
