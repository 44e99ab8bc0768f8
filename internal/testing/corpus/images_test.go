package main

import (
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
	"coup/internal/judge"
	"coup/internal/results/rundir"
)

func TestImagesAreJudgedFromTheirFacts(t *testing.T) {
	for name, change := range map[string]func(*rundir.Record){
		"image-before-the-first-checkpoint": func(r *rundir.Record) {
			for file, ops := range r.ImageHistories {
				r.ImageHistories[file] = slices.DeleteFunc(ops, func(op history.Op) bool { return op.F != history.Write })
			}
		},
		"image-without-its-outside-snapshot": func(r *rundir.Record) { r.Info.ImageSuspects[0].Outside = nil },
	} {
		dir := t.TempDir()
		require.NoError(t, os.CopyFS(dir, open(t, "testdata/"+name+".zip")))
		r, err := rundir.Read(dir)
		require.NoError(t, err)
		change(&r)
		require.Equal(t, record.Inconclusive, judge.Verdict(t.Context(), r, judge.Options{Quick: true}).Report.Verdict, name)
	}
}
