package shard

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"
)

// Round is the environment variable that names a shard's round explicitly, for use outside CI jobs.
const Round = "COUP_ROUND"

// jobs lists the environment variables whose value is shared by all shards of one round and unique to it.
var jobs = []string{Round, "GITHUB_RUN_ID", "CI_PIPELINE_ID", "SLURM_ARRAY_JOB_ID"}

// longestRound is the longest gap between the starts of two shards of one round, if no job ID identifies the round.
const longestRound = 12 * time.Hour

// Begin assigns the shard to a round and writes its initial record. The round is the ID of the job that started it.
// Without a job ID, rounds are numbered, and a shard starts a new round if the latest round has already completed it or
// is older than longestRound.
func (r *Record) Begin(results string, getenv func(string) string) error {
	return r.begin(results, getenv, false)
}

// Resume is like Begin, but if the same program has started the shard with the same command in this round, the record
// takes over the batch of that attempt.
func (r *Record) Resume(results string, getenv func(string) string) error {
	return r.begin(results, getenv, true)
}

func (r *Record) begin(results string, getenv func(string) string, resume bool) error {
	for _, name := range jobs {
		if r.Round = getenv(name); r.Round != "" {
			break
		}
	}
	if r.Round == "" {
		r.Round = r.next(results)
	}
	// A shard may be retried within its round. Keep the record of an earlier failure.
	path := r.path(results)
	before, err := read(path)
	retried := err == nil && before.Round == r.Round
	if retried && resume && before.Batch != "" && r.sameTest(before) {
		r.Batch, r.Cells, r.Resumed = before.Batch, before.Cells, before.Resumed+1
	}
	if retried && before.failed() {
		dir := filepath.Join(filepath.Dir(path), "before-"+before.Began.UTC().Format("20060102T150405.000"))
		if err := errors.Join(os.MkdirAll(dir, 0o755), os.Rename(path, filepath.Join(dir, filepath.Base(path)))); err != nil {
			return err
		}
	}
	return r.Write(results)
}

// next returns the shard's round number, based on the records of all shards.
func (r *Record) next(results string) string {
	// The pattern is well formed, and a damaged record belongs to no round.
	files, _ := filepath.Glob(filepath.Join(results, Dir, fmt.Sprintf("%s-*-of-%d.json", r.Command[0], r.Shard.Of)))
	latest, began, done := 0, time.Time{}, false
	for _, file := range files {
		other, err := read(file)
		if err != nil {
			continue
		}
		round, _ := strconv.Atoi(other.Round) // 0 if it has no number
		if round > latest {
			latest, began, done = round, time.Time{}, false
		}
		if round == latest {
			done = done || other.Shard == r.Shard && other.Ended
			if other.Began.After(began) {
				began = other.Began
			}
		}
	}
	if latest == 0 || done || r.Began.Sub(began) > longestRound {
		latest++
	}
	return strconv.Itoa(latest)
}

// FailedToStart marks the earlier record of a shard as incomplete, so that a merge does not take its pass for the
// result of a command that began later.
func FailedToStart(results, command string, s Shard, began time.Time) {
	r, err := read(Record{Command: []string{command}, Shard: s}.path(results))
	if err == nil && r.Began.Before(began) && !r.failed() {
		r.Ended = false
		_ = r.Write(results) // the command has already failed
	}
}
