package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/campaign/batch"
	"coup/internal/campaign/shard"
)

// nightlyBatch applies the shipped manifest, with an image that holds a user's system. Only the Jobs that a test
// creates run.
func nightlyBatch(t *testing.T, replacements ...string) namespace {
	n := newNamespace(t, "batch")
	require.NoError(t, kube.load(image{name: "mystore-test:1", files: append(
		n.installed("/usr/bin/python3", "/usr/lib/python3.*"),
		imageFile{path: "/usr/local/bin/coup", source: "bin/coup"},
		imageFile{path: "/usr/local/bin/raftnode", source: "bin/raftnode"},
		imageFile{path: "/work/bin/single", source: "bin/single"},
		imageFile{path: "/work/single.toml", source: "examples/stores/single.toml"},
		imageFile{path: "/work/client.py", source: "examples/stores/client.py"},
		imageFile{path: "/work/nightly.toml", source: "internal/testing/kubetest/testdata/nightly.toml"})}))
	n.apply(n.read("deploy/kubernetes/batch.yaml", append(replacements, `cpu: "2"`, "cpu: 100m", "memory: 3Gi",
		"memory: 100Mi", "  timeZone:", "  suspend: true\n  timeZone:")...))
	return n
}

func (n namespace) allowFUSE() {
	n.kubectl("patch", "cronjob", "coup-batch", "--patch-file=deploy/kubernetes/batch-fuse.yaml")
}

// finish waits for a Job, and returns the output of its pods and whether it succeeded.
func (n namespace) finish(job string) (logs string, ok bool) {
	n.Helper()
	var conditions string
	n.await("the Job "+job, 20*time.Minute, func() bool {
		conditions = n.kubectl("get", "job", job, "--output=jsonpath={.status.conditions[*].type}")
		return strings.Contains(conditions, "Complete") || strings.Contains(conditions, "Failed")
	})
	logs = n.kubectl("logs", "--selector=job-name="+job, "--tail=-1")
	n.Log(logs)
	return logs, strings.Contains(conditions, "Complete")
}

func TestEvictedShardResumesInKubernetes(t *testing.T) {
	n := nightlyBatch(t)
	n.allowFUSE()
	n.kubectl("wait", "persistentvolumeclaim/coup-batch", "--for=jsonpath={.status.phase}=Bound", "--timeout=2m")
	volume := kube.path("volumes", n.kubectl("get", "persistentvolumeclaim/coup-batch", "--output=jsonpath={.spec.volumeName}"))
	n.kubectl("create", "job", "--from=cronjob/coup-batch", "tonight")

	// Evict the first shard in the middle of its second cell.
	var before shard.Record
	n.await("the second cell", 10*time.Minute, func() bool {
		text, err := os.ReadFile(filepath.Join(volume, shard.Dir, "batch-1-of-4.json"))
		return err == nil && json.Unmarshal(text, &before) == nil && before.Cells != nil && len(before.Cells.Cells) > 0
	})
	time.Sleep(10 * time.Second)
	evicted := n.pods("batch.kubernetes.io/job-completion-index=0")[0].Metadata.Name
	evict := admin("kubectl", "create", "--raw=/api/v1/namespaces/"+n.name+"/pods/"+evicted+"/eviction", "--filename=-")
	evict.Stdin = strings.NewReader(`{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "` + evicted + `"}}`)
	n.output(evict)
	logs, ok := n.finish("tonight")
	require.True(t, ok)
	require.Contains(t, logs, "with 1 cell done")

	n.kubectl("create", "job", "--from=cronjob/coup-batch-report", "report")
	logs, ok = n.finish("report")
	require.True(t, ok)
	require.Equal(t, 1, strings.Count(logs, "resumed 1 time"))
	merged := filepath.Join(volume, "runs", "latest")
	r, err := batch.Load(merged)
	require.NoError(t, err)
	require.Equal(t, record.Pass, r.Verdict)
	profile, err := batch.Read("nightly", []byte(n.read("internal/testing/kubetest/testdata/nightly.toml")))
	require.NoError(t, err)
	require.Len(t, r.Cells, len(profile.Cells))
	for i, cell := range profile.Cells {
		require.Equal(t, cell.Command, r.Cells[i].Command)
	}
	require.Equal(t, before.Cells.Cells[0].Took, r.Cells[0].Took, "the finished cell is not repeated")
	t.Logf("crash points: %+v", r.CrashPoints)
	require.Len(t, r.CrashPoints, 1)
	require.Positive(t, r.CrashPoints[0].Hit)
	require.Contains(t, n.read(filepath.Join(merged, "summary.md")), "Crash point coverage")
}

// Catches a row in the guide's table of privileges that grants too little or too much.
func TestShardsNeedTheirPrivilegesInKubernetes(t *testing.T) {
	n := nightlyBatch(t, "completions: 4", "completions: 1", "backoffLimitPerIndex: 2", "backoffLimitPerIndex: 0")
	set := func(path, value string) {
		n.kubectl("patch", "cronjob", "coup-batch", "--type=json", `--patch=[{"op": "replace", "value": `+value+
			`, "path": "/spec/jobTemplate/spec/template/spec/`+path+`"}]`)
	}
	run := func(job string) (logs string, ok bool) {
		n.kubectl("create", "job", "--from=cronjob/coup-batch", job)
		return n.finish(job)
	}
	set("containers/0/command", `["coup", "run", "--env=netns", "--nodes=3", "--faults=isolate-leader,kill-leader",
		"--duration=20s", "--rate=50", "--results=/results"]`)
	_, ok := run("as-shipped")
	require.True(t, ok)

	set("containers/0/command", `["coup", "doctor"]`)
	doctor := func(job string, findings ...string) {
		logs, _ := run(job)
		for _, finding := range findings {
			require.Contains(t, logs, finding, job)
		}
	}
	doctor("without-fuse", "✓ namespaces", "- power")
	set("containers/0/securityContext/seccompProfile/type", `"RuntimeDefault"`)
	doctor("with-seccomp", "✗ namespaces")
	set("containers/0/securityContext/seccompProfile/type", `"Unconfined"`)
	n.allowFUSE()
	doctor("with-fuse", "✓ power", "- users")
	set("securityContext/runAsUser", "0")
	set("securityContext/runAsNonRoot", "false")
	doctor("as-root", "✓ power", "✓ users")
}
