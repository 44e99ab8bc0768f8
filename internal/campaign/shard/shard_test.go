package shard

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Catches a job that runs another job's seeds, or all seeds, because it misread the environment.
func TestShardOfTheEnvironment(t *testing.T) {
	slurm := func(id, count, low, high string) map[string]string {
		return map[string]string{"SLURM_ARRAY_TASK_ID": id, "SLURM_ARRAY_TASK_COUNT": count, "SLURM_ARRAY_TASK_MIN": low,
			"SLURM_ARRAY_TASK_MAX": high, "SLURM_ARRAY_TASK_STEP": "1"}
	}
	for _, c := range []struct {
		text    string
		env     map[string]string
		want    Shard
		message string
	}{
		{"3/8", nil, Shard{3, 8}, ""},
		{"auto", slurm("0", "8", "0", "7"), Shard{1, 8}, ""},
		{"auto/8", slurm("8", "8", "1", "8"), Shard{8, 8}, ""},
		{"auto", slurm("7", "3", "1", "7"), Shard{}, "only some of the shards"},
		{"auto/8", slurm("3", "1", "3", "3"), Shard{}, "only some of the shards"},
		{"auto/8", map[string]string{"JOB_COMPLETION_INDEX": "0"}, Shard{1, 8}, ""},
		{"auto", map[string]string{"JOB_COMPLETION_INDEX": "0"}, Shard{}, "auto/8"},
		{"auto/8", map[string]string{"JOB_COMPLETION_INDEX": "8"}, Shard{}, "out of range"},
		{"auto", map[string]string{"CI_NODE_INDEX": "5", "CI_NODE_TOTAL": "5"}, Shard{5, 5}, ""},
		{"auto", map[string]string{"CI_NODE_TOTAL": "1"}, Shard{}, "3/8"},
		{"auto", map[string]string{"CI_NODE_INDEX": "x", "CI_NODE_TOTAL": "5"}, Shard{}, "not a number"},
		{"9/8", nil, Shard{}, "3/8"},
		{"0/8", nil, Shard{}, "3/8"},
		{"3", nil, Shard{}, "3/8"},
		{"", nil, Shard{}, "3/8"},
	} {
		s, err := Parse(c.text, func(name string) string { return c.env[name] })
		if c.message != "" {
			require.ErrorContains(t, err, c.message, "%s %v", c.text, c.env)
			continue
		}
		require.NoError(t, err, "%s %v", c.text, c.env)
		require.Equal(t, c.want, s)
	}
}

// Catches a seed that two shards run, or none.
func TestShardsCoverTheRange(t *testing.T) {
	for _, things := range []int{1, 7, 8, 100, 1<<62 + 3} {
		for _, of := range []int{1, 3, 8, 1000} {
			end := 0
			for n := 1; n <= of; n++ {
				from, to := Shard{n, of}.Range(things)
				require.Equal(t, end, from)
				require.GreaterOrEqual(t, to, from)
				end = to
			}
			require.Equal(t, things, end)
		}
	}
}

// Catches last night's shard standing in for one that never started tonight, and a killed shard that counts as
// complete.
func TestMissingShards(t *testing.T) {
	dir := t.TempDir()
	night := time.Now()
	write := func(directory string, number int, command string, began time.Time, ended bool) {
		r := Record{Shard: Shard{number, 3}, Command: []string{"sweep", command}, Began: began, Ended: ended}
		require.NoError(t, r.Write(dir+"/"+directory))
	}
	write("a", 1, "tonight", night, true)
	write("b", 2, "tonight", night, false)
	write("c", 3, "last night", night.Add(-24*time.Hour), true)
	all, left, err := Read([]string{dir})
	require.NoError(t, err)
	require.Len(t, left, 1)
	require.Contains(t, left[0], "1 shard from other sweeps")
	require.Len(t, all, 2)
	require.Equal(t, []Shard{{2, 3}, {3, 3}}, Missing(all))

	write("d", 2, "tonight", night.Add(time.Hour), true)
	write("d", 3, "tonight", night.Add(time.Hour), true)
	all, _, err = Read([]string{dir})
	require.NoError(t, err)
	require.Len(t, all, 3)
	require.Empty(t, Missing(all))
}
