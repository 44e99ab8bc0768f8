package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"flag"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
)

var (
	clusterFlag = flag.String("cluster", "",
		"`new` starts a cluster for the tests, and a directory names one of `kubetest up` (default: skip the tests)")
	duration = flag.Duration("duration", 5*time.Minute, "length of a default run")
	times    = flag.Int("times", 3, "number of default runs for each correct system")
	results  = flag.String("results", "results/kubernetes", "directory for the runs, relative to the repository")
)

// kube is the cluster that all tests share.
var kube cluster

// helperImage is the image of the helpers that coup adds to pods.
const helperImage = "coup/coup:acceptance"

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "dns" { // node.sh calls this program
		main()
	}
	flag.Parse()
	if *clusterFlag == "" {
		m.Run()
		return
	}
	kube.dir = *clusterFlag
	err := os.Chdir("../../..")
	if err == nil && kube.dir == "new" {
		kube, err = startCluster(context.Background(), filepath.Join(os.TempDir(), "kubetest-"+rand.Text()[:8]))
	}
	if err == nil {
		err = kube.load(programImage(helperImage, "/coup", "bin/coup"))
	}
	if err != nil {
		log.Fatal(err) // the cluster ends with this process
	}
	m.Run()
	if kube.stop != nil {
		if err := kube.stop(); err != nil {
			log.Fatal("stop the cluster: ", err)
		}
	}
}

func needCluster(t *testing.T) {
	t.Helper()
	if *clusterFlag == "" {
		t.Skip("`make kubernetes-tests` runs it")
	}
}

// A namespace belongs to one test.
type namespace struct {
	*testing.T
	name string
}

// newNamespace creates a namespace for the rest of the test.
func newNamespace(t *testing.T, name string) namespace {
	t.Helper()
	needCluster(t)
	n := namespace{t, name}
	n.kubectl("create", "namespace", name)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(n.kubectl("get", "pods,events"))
		}
		n.kubectl("delete", "namespace", name, "--timeout=10m")
	})
	return n
}

// allowFaults opts the namespace in, and gives the user the rights of the shipped Role and no others.
func (n namespace) allowFaults() namespace {
	n.Helper()
	n.kubectl("label", "namespace", n.name, "coup.test/faults=allowed")
	n.apply(n.read("deploy/kubernetes/role.yaml"))
	n.kubectl("create", "rolebinding", "coup", "--role=coup", "--user=user")
	return n
}

// admin returns a command that runs on the node's network with all rights.
func admin(arguments ...string) *exec.Cmd { return exec.Command(kube.path("admin"), arguments...) }

func (n namespace) output(c *exec.Cmd) string {
	n.Helper()
	text, err := output(c)
	require.NoError(n, err)
	return strings.TrimSpace(text)
}

func (n namespace) kubectl(arguments ...string) string {
	n.Helper()
	return n.output(admin(append([]string{"kubectl", "--namespace=" + n.name}, arguments...)...))
}

// apply creates objects. The API server rejects unknown fields.
func (n namespace) apply(manifest string) {
	n.Helper()
	c := admin("kubectl", "apply", "--namespace="+n.name, "--server-side", "--validate=strict", "--filename=-")
	c.Stdin = strings.NewReader(manifest)
	n.output(c)
}

// read returns a file with pairs of old and new text replaced. Each old text must occur.
func (n namespace) read(path string, replacements ...string) string {
	n.Helper()
	text, err := os.ReadFile(path)
	require.NoError(n, err)
	for i := 0; i < len(replacements); i += 2 {
		require.Contains(n, string(text), replacements[i], path)
	}
	return strings.NewReplacer(replacements...).Replace(string(text))
}

// await polls until done returns true.
func (n namespace) await(what string, limit time.Duration, done func() bool) {
	n.Helper()
	for deadline := time.Now().Add(limit); !done(); time.Sleep(time.Second) {
		require.True(n, time.Now().Before(deadline), "waited %v for %s", limit, what)
	}
}

// deploy starts the StatefulSet of a manifest, whose image contains only a program.
func (n namespace) deploy(name, program, manifest string) {
	n.Helper()
	require.NoError(n, kube.load(programImage("coup/"+name+":test", "/"+name, program)))
	n.apply(manifest)
	n.kubectl("rollout", "status", "statefulset/"+name, "--timeout=5m")
}

// command returns the user's command that runs a build of coup on the pods of the namespace.
func (n namespace) command(program string, arguments ...string) *exec.Cmd {
	c := exec.Command(kube.path("user"), append([]string{program, "run", "--env=kubernetes", "--namespace=" + n.name,
		"--helper-image=" + helperImage, "--ptrace", "--json", "--results=" + filepath.Join(*results, n.Name())},
		arguments...)...)
	c.Stderr = n.Output()
	return c
}

// verdict runs a command of coup.
func (n namespace) verdict(c *exec.Cmd) (r checker.Report) {
	n.Helper()
	text, err := c.Output()
	require.NoError(n, json.Unmarshal(text, &r), "%s: %v", c, err)
	require.Equal(n, r.Verdict.ExitCode(), c.ProcessState.ExitCode())
	return r
}

// expect runs a command of coup that must reach a verdict.
func (n namespace) expect(want record.Verdict, c *exec.Cmd) checker.Report {
	n.Helper()
	r := n.verdict(c)
	require.Equal(n, want, r.Verdict, "%+v", r.Reasons)
	return r
}

// A pod has the fields of a pod that the tests inspect.
type pod struct {
	Metadata struct {
		Name       string
		Finalizers []string
	}
	Status struct {
		PodIP                                         string
		ContainerStatuses, EphemeralContainerStatuses []containerStatus
	}
}

type containerStatus struct {
	Ready bool
	State struct{ Running *struct{} }
}

func (n namespace) pods(selector string) []pod {
	n.Helper()
	var list struct{ Items []pod }
	require.NoError(n, json.Unmarshal([]byte(n.kubectl("get", "pods", "--selector="+selector, "--output=json")), &list))
	return list.Items
}
