// Package shard divides a sweep or batch among machines, and collects their results.
package shard

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// A Shard is part Number of Of parts. Numbers start at 1.
type Shard struct {
	Number int `json:"number"`
	Of     int `json:"of"`
}

func (s Shard) String() string { return fmt.Sprintf("%d/%d", s.Number, s.Of) }

// maxShards is the maximum number of shards.
const maxShards = 100_000

// automatic selects the shard from the job's environment variables.
const automatic = "auto"

// Parse parses a shard such as 3/8, auto, or auto/8. The last form is for environments that do not provide the total.
// getenv is normally os.Getenv.
func Parse(text string, getenv func(string) string) (s Shard, err error) {
	number, of, hasOf := strings.Cut(text, "/")
	if hasOf {
		if s.Of, err = strconv.Atoi(of); err != nil || s.Of < 1 || s.Of > maxShards {
			return s, fmt.Errorf("%q: give the shard number and the shard count, such as 3/8", text)
		}
	}
	if number == automatic {
		return fromEnvironment(s.Of, getenv)
	}
	if s.Number, err = strconv.Atoi(number); err != nil || !hasOf || s.Number < 1 || s.Number > s.Of {
		return s, fmt.Errorf("%q: give the shard number and the shard count, such as 3/8, or auto", text)
	}
	return s, nil
}

// A source is a job scheduler that passes each job its index in environment variables.
type source struct {
	name         string
	index, total string // variable names; total is empty if the scheduler has none
	// first, last and step name the variables that describe the range of indexes. If they are empty, indexes count from
	// base.
	first, last, step string
	base              int
}

// sources lists the supported schedulers, innermost first: a CI job may submit a Slurm array, whose tasks inherit its
// environment.
var sources = []source{
	{name: "Slurm's array", index: "SLURM_ARRAY_TASK_ID", total: "SLURM_ARRAY_TASK_COUNT", first: "SLURM_ARRAY_TASK_MIN",
		last: "SLURM_ARRAY_TASK_MAX", step: "SLURM_ARRAY_TASK_STEP"},
	{name: "the Indexed Job", index: "JOB_COMPLETION_INDEX"},
	{name: "GitLab's parallel job", index: "CI_NODE_INDEX", total: "CI_NODE_TOTAL", base: 1},
}

// fromEnvironment returns this job's shard. of is the total number of shards, or 0 if the environment must provide it.
func fromEnvironment(of int, getenv func(string) string) (s Shard, err error) {
	for _, from := range sources {
		if getenv(from.index) == "" {
			continue
		}
		number := func(variable string, otherwise int) int {
			text := getenv(variable)
			if variable == "" || text == "" {
				return otherwise
			}
			n, failure := strconv.Atoi(text)
			if failure != nil {
				err = errors.Join(err, fmt.Errorf("%s=%q is not a number", variable, text))
			}
			return n
		}
		index, total := number(from.index, 0), number(from.total, 0)
		first, step := number(from.first, from.base), max(1, number(from.step, 1))
		last := number(from.last, first+(max(total, of, 1)-1)*step)
		s = Shard{Number: (index-first)/step + 1, Of: total}
		switch {
		case err != nil:
			return Shard{}, err
		case total == 0 && of == 0:
			return Shard{}, fmt.Errorf("%s does not provide the shard count: give it, as in auto/8", from.name)
		case of > 0 && total > 0 && total != of, total > 0 && last-first != (total-1)*step:
			return Shard{}, fmt.Errorf("%s has %d jobs and covers only some of the shards: name this shard, such as 3/8", from.name,
				total)
		}
		s.Of = max(total, of)
		if s.Number < 1 || s.Number > s.Of {
			return Shard{}, fmt.Errorf("%s=%d is out of range for %d shards", from.index, index, s.Of)
		}
		return s, nil
	}
	return Shard{}, errors.New("auto: coup is not running in a Slurm array, Indexed Job or parallel CI job: name the shard, such as 3/8")
}

// Range returns the shard's half-open range of the indexes from 0 to things. The ranges of all shards cover every index
// exactly once.
func (s Shard) Range(things int) (from, to int) {
	return cut(things, s.Number-1, s.Of), cut(things, s.Number, s.Of)
}

// cut returns things*k/n without overflowing.
func cut(things, k, n int) int { return things/n*k + things%n*k/n }
