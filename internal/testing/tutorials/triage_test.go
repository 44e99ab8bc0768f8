//go:build linux

package tutorials

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// history creates a repository whose store, from the commit "bug" on, cannot restart after a power loss. The commit
// "broken" does not start at all. The nodes start through a launcher that finds the store beside itself.
const history = `
git init -q . && git config user.name test && git config user.email test@example.com
cat >client.py <<'END'
import json, coup
class Client(coup.Connection):
    def request(self, *words):
        self.send(json.dumps(words).encode() + b"\n")
        return json.loads(self.line())
    def read(self, key): return self.request(key)
    def write(self, key, value): self.request(key, value)
coup.serve(Client)
END
cat >server.py <<'END'
import json, os, socketserver, sys, threading
os.chdir(sys.argv[2])
if not os.path.exists("identity"):
    with open("identity", "w") as f:
        f.write("7"); f.flush()
        os.fsync(f)
int(open("identity").read())
log, lock = open("log", "a"), threading.Lock()
values = dict(json.loads(line) for line in open("log"))
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            key, *value = json.loads(line)
            with lock:
                if value:
                    print(json.dumps([key, value[0]]), file=log, flush=True); os.fsync(log)
                    values[key] = value[0]
                self.wfile.write(json.dumps(values.get(key)).encode() + b"\n")
class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address, request_queue_size = True, 100
Server(("", int(sys.argv[1])), Handler).serve_forever()
END
printf '#!/bin/sh\nexec python3 "$(dirname "$0")/server.py" "$@"\n' >launch && chmod +x launch
printf 'start = ["./launch", "{port}", "{data}"]\nclient = ["python3", "client.py"]\nnodes = 1\n' >store.toml
git add server.py && git commit -qm first && git tag first
sed -i '1i (' server.py && git commit -qam broken && git tag broken
sed -i 1d server.py && git commit -qam repaired
sed -i '/^ *os.fsync(f)$/d' server.py && git commit -qam bug
`

// This test follows docs/guides/reproduce.md from a failed run to the commit that caused it.
func TestFromAFailureToItsCommitInNamespaces(t *testing.T) {
	t.Parallel()
	requireNamespaces(t)
	bin, root := t.TempDir(), t.TempDir()
	out, err := exec.Command("go", "build", "-C", "../../..", "-o", bin, "./cmd/coup").CombinedOutput()
	require.NoError(t, err, "%s", out)
	dir := filepath.Join(root, "ci")
	require.NoError(t, os.Mkdir(dir, 0o755))
	sh := func(code int, script string) string {
		t.Helper()
		shell := exec.CommandContext(t.Context(), "sh", "-ec", script)
		shell.Dir, shell.Env = dir, append(os.Environ(), "PATH="+bin+":/usr/bin:"+os.Getenv("PATH"))
		out, _ := shell.CombinedOutput()
		require.Equal(t, code, shell.ProcessState.ExitCode(), "%s\n%s", script, out)
		return string(out)
	}
	sh(0, history)
	output := sh(1, `coup run --system "$PWD/store.toml" --env netns --seed 1 --rate 100 --concurrency 3 --warm-up 1s `+
		`--duration 8s --interval 2s --window 500ms --faults kill-all,jump-clock --minimize`)
	require.Contains(t, output, "which failed in 3 of 3 runs")
	require.Contains(t, output, "--lose-unsynced=true", "a plain kill does not cause this failure")
	var minimized struct {
		Faults        []struct{ Text string }
		Failed, Tries int
	}
	require.NoError(t, json.Unmarshal([]byte(sh(0, "cat results/runs/latest/minimized.json")), &minimized))
	require.Equal(t, []struct{ Text string }{{"crash all"}}, minimized.Faults)
	require.Equal(t, []int{3, 3}, []int{minimized.Failed, minimized.Tries})

	moved := filepath.Join(root, "laptop")
	require.NoError(t, os.Rename(dir, moved))
	dir = moved
	sh(0, "coup report --bug-report bug")
	text := sh(0, "cat bug/README.md")
	for _, part := range []string{"## Version", "## Configuration", "crash all", "## Expected behavior", "ValueError",
		"failed in 3 of 3 runs", "start-node.sh", "From the log of n1"} {
		require.Contains(t, text, part)
	}
	require.Contains(t, sh(1, `timeout 60 sh bug/start-node.sh`), "ValueError")
	require.Contains(t, sh(254, "coup report --bug-report bug"), "not an empty directory")

	sh(0, `cp -RL results/runs/latest ../failed-run && rm -r results`)
	const replay = "coup replay ../failed-run --git-bisect --budget 2s"
	require.Contains(t, sh(1, replay), "Reproduced: crash")
	sh(125, "git checkout -q broken && "+replay)
	output = sh(0, "git checkout -q - && git bisect start HEAD first && git bisect run "+replay)
	require.Contains(t, output, "PASS")
	require.Equal(t, "bug\n", sh(0, "git log -1 --format=%s refs/bisect/bad"))
	require.Contains(t, output, "is the first bad commit")
	sh(0, "coup report --bug-report again") // the latest run is a replay that did not fail
}
