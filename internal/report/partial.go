package report

import (
	"context"

	"coup/checker"
)

// CheckSoFar checks what the run in dir has recorded until now, and writes nothing. It uses one CPU, and skips the
// self-test and the cross-checks that the final verdict includes.
func CheckSoFar(ctx context.Context, dir string) (checker.Report, error) {
	info, evidence, err := Load(dir)
	if err != nil {
		return checker.Report{}, err
	}
	options := info.options()
	options.Workers, options.SkipCrossCheck = 1, true
	return checker.Judge(ctx, evidence, options), nil
}
