package judge

import (
	"regexp"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/record"
	"coup/internal/judge/failure"
)

// crossDevice matches the error of a rename or a hard link from one file system to another.
var crossDevice = regexp.MustCompile(`(?i)cross-device link|\bEXDEV\b|CrossesDevices`)

// doubtAddedVolumes makes a failure inconclusive if it comes from the border of a volume that the image does not have,
// and with it the outages that it may have caused. Wrong responses remain violations.
func doubtAddedVolumes(volumes []string, report *checker.Report) {
	crosses := func(r record.Reason) bool {
		return failure.IsSymptom(r) &&
			(crossDevice.MatchString(r.Text) || slices.ContainsFunc(r.Details, crossDevice.MatchString))
	}
	if len(volumes) == 0 || !slices.ContainsFunc(report.Reasons, crosses) {
		return
	}
	follows := func(r record.Reason) bool { return crosses(r) || r.Verdict == record.Unavailable }
	castDoubt(report, follows, doubt.AddedVolume, "coup added a volume at "+strings.Join(volumes, " and ")+
		", and a node could not move a file across its border. Keep all data in {data}, or in one VOLUME of the image.")
}
